package overlay

import (
	"maps"
	"slices"
	"strings"
	"unicode"

	"github.com/wakefs/wakefs/triggers/wake"
)

// releasedGlobs stands in for Record.Keep, which releases 0.7.0 and 0.8.0 did not write. Their
// functions keep each name and ending that their command or their own files have. The size of a
// version bounds the result.
func (l *Layers) releasedGlobs() []string {
	globs := map[string]bool{}
	addWords(globs, strings.Join(l.o.Terminal.line, "\n"))

	if l.o.State != "" { // otherwise it has no own files
		// What cannot be read vouches for nothing.
		_ = l.c.Walk(wake.FilesDir, func(p string, info wake.FileInfo) error {
			if !info.IsDir() && !slices.Contains(l.o.Terminal.files, p) {
				text, _ := l.c.ReadFile(p)
				addWords(globs, string(text))
			}
			return nil
		})
	}
	return slices.Collect(maps.Keys(globs))
}

func addWords(globs map[string]bool, text string) {
	isJoint := func(r rune) bool { return r == '.' || r == '-' }
	isSeparator := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) && r != '_' && !isJoint(r) }

	for word := range strings.FieldsFuncSeq(text, isSeparator) {
		globs[strings.TrimRight(strings.TrimLeft(word, "-"), ".-")] = true
		for piece := range strings.FieldsFuncSeq(word, isJoint) {
			globs[piece] = true
		}
		for _, piece := range strings.Split(word, ".")[1:] {
			ending, _, _ := strings.Cut(piece, "-")
			globs["."+ending] = true
			globs["*."+ending] = true
		}
	}
}
