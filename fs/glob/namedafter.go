package glob

import (
	"path"
	"slices"
	"strings"
	"unicode"
)

// IsNamedAfter reports whether the path of a result has the words that a file's name has before its
// first dot. The top folder does not count, nor do the folders that contain both.
func IsNamedAfter(result, file string) bool {
	stem, _, _ := strings.Cut(strings.TrimLeft(path.Base(file), "."), ".")
	words := wordsOf(stem)

	names, above := strings.Split(result, "/"), strings.Split(path.Dir(file), "/")
	skip := 2
	for skip < len(above) && skip < len(names) && slices.Equal(names[:skip+1], above[:skip+1]) {
		skip++
	}
	return slices.ContainsFunc(names[min(skip, len(names)-1):], func(name string) bool {
		if strings.TrimSpace(words) == "" { // the stem has only signs
			return stem != "" && strings.Contains(name, stem)
		}
		return strings.Contains(wordsOf(name), words)
	})
}

// wordsOf returns the runs of letters and digits in a name, in lower case, between spaces.
func wordsOf(name string) string {
	isBreak := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsNumber(r) }
	return " " + strings.Join(strings.FieldsFunc(strings.ToLower(name), isBreak), " ") + " "
}
