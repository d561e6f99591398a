package wrap

import (
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/wakefs/wakefs/triggers/command/terminal"
)

// This file finds the names under which the command may keep files between its calls. A name that
// it misses fails the call which reads that file, with the flag to add.

const (
	// maxKeep limits the globs in the record, in bytes.
	maxKeep = 16 << 10
	// maxName is NAME_MAX.
	maxName = 255
)

var (
	// quotedOrComment matches a string, or else a comment outside of one.
	quotedOrComment = regexp.MustCompile(`(?m)"(?:\\.|[^"\\\n])*"|'[^'\n]*'|` + "`[^`\n]*`" + `|(?:^|\s)#.*$|^\s*//.*$`)
	// nameInText captures a slash or the sign of a computed part, and the name that follows.
	nameInText = regexp.MustCompile(`([$%*})/]?)([\pL\pN_.-]+)`)
	// wholeName captures a name with spaces or brackets, at the end of a string.
	wholeName = regexp.MustCompile(`["'/]([^"'/$%{}*\s)][^"'/$%{}*\n]*\.\w{1,7})["']`)
	hasEnding = regexp.MustCompile(`\.\pL\w{0,7}$`)
	// interpolated matches the code within a string of Python, JavaScript or Ruby.
	interpolated = regexp.MustCompile(`\{[^{}"'\n]*\}`)
)

// addKeep sets the globs of the record.
func (b *builder) addKeep() {
	var globs []string
	for _, local := range b.named {
		if isFolder(local) && b.labelOf(local) != "" {
			globs = append(globs, b.labelOf(local)+"/*")
		} else if b.labelOf(local) != "" {
			globs = append(globs, path.Base(local))
		}
	}

	code := inlineCode(b.Command)
	for i, word := range slices.Concat(b.Command, b.o.Env) {
		globs = append(globs, globsIn(word, code[i] != nil && code[i].programs != shells)...)
	}

	var ofSettings []string // these come last, since a table may have any number of words
	texts := b.texts()
	for _, name := range slices.Sorted(maps.Keys(texts)) {
		if text := texts[name]; isCode(name, text) {
			globs = append(globs, globsIn(text, !isShell(name, text))...)
		} else if terminal.IsCode(name) { // such as awk, which no interpreter is chosen for
			globs = append(globs, globsIn(text, false)...)
		} else {
			ofSettings = append(ofSettings, globsIn(text, false)...)
		}
	}

	text := strings.Join(slices.Concat(b.Command, slices.Collect(maps.Values(b.scripts()))), "\n")
	seen, size := map[string]bool{}, 0
	for i, glob := range slices.Concat(globs, ofSettings) {
		if seen[glob] || size > maxKeep {
			continue
		}
		seen[glob] = true
		size += len(glob) + len("listed \"\"\n")
		if i >= len(globs) {
			b.record.Listed = append(b.record.Listed, glob)
			continue
		}
		b.record.Keep = append(b.record.Keep, glob)

		isFileName := hasEnding.MatchString(glob) && !terminal.IsCode(glob) && !slices.Contains(globs, "*"+glob)
		isNoise := glob == b.o.Match || strings.Count(glob, " ") > 2 // the inputs, or a sentence
		if (isFileName && !isNoise && endsPath(text, glob)) || strings.HasSuffix(glob, "/*") {
			b.Keeps = append(b.Keeps, glob)
		}
	}
	b.size += size
}

// endsPath reports whether a glob stands in a text as the end of a path does. A field, a module or
// a mail address is not worth showing to the user.
func endsPath(text, glob string) bool {
	const end = `(?:$|[\s"'\x60;)|&<>])`
	name, isEnding := strings.CutPrefix(glob, "*")
	name = regexp.QuoteMeta(name)

	pattern := `(?:^|[^@\w])` + name + end
	if isEnding {
		pattern = `[\w})*]["']?` + name + end + `|["']` + name + `["']`
	}
	return regexp.MustCompile(pattern).MatchString(text)
}

// globsIn returns a glob for each word of a text that may name a file. Comments do not count.
func globsIn(text string, onlyStrings bool) (globs []string) {
	var quoted []string
	text = quotedOrComment.ReplaceAllStringFunc(text, func(found string) string {
		if !strings.ContainsAny(found[:1], "\"'`") {
			return "\n"
		}
		quoted = append(quoted, found)
		return found
	})
	if onlyStrings {
		text = interpolated.ReplaceAllString(strings.Join(quoted, "\n"), "{}")
	}

	for _, match := range nameInText.FindAllStringSubmatch(text, -1) {
		name := strings.TrimRight(strings.TrimLeft(match[2], "-"), ".-")
		if len(name) > maxName || !strings.ContainsFunc(name, unicode.IsLetter) {
			continue
		}

		isComputed := match[1] != "" && match[1] != "/"
		mayBeTheEnd := match[1] == "" && strings.ContainsAny(match[2][:1], "._-") // x + "_old.csv"
		if (isComputed || mayBeTheEnd) && hasEnding.MatchString(name) {
			globs = append(globs, "*"+path.Ext(name))
		}
		if !isComputed {
			globs = append(globs, name)
		}
	}

	for _, match := range wholeName.FindAllStringSubmatch(strings.Join(quoted, "\n"), -1) {
		if len(match[1]) <= maxName && isPrintable(match[1]) {
			globs = append(globs, match[1])
		}
	}
	return globs
}
