package wake

import (
	"path"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"
)

// Stem returns what {stem} stands for in //wake:needs and in a [Job]: a file's name without what
// follows the last * of a glob, or else without its extension. With *_R1.fq, a_R1.fq gives a.
func Stem(name string, globs ...string) string {
	stem := cutEnding(name, globs)
	if strings.Trim(stem, ".") == "" { // it would name a folder, perhaps the one above
		return name
	}
	return stem
}

// cutEnding returns name without the longest ending of globs that it has, or without its extension.
func cutEnding(name string, globs []string) string {
	var endings []string
	for _, glob := range globs {
		endings = append(endings, endingsOf(glob)...)
	}

	for i := range name {
		matches := func(ending string) bool { return doublestar.MatchUnvalidated(ending, name[i:]) }
		if slices.ContainsFunc(endings, matches) {
			return name[:i]
		}
	}
	return strings.TrimSuffix(name, path.Ext(name))
}

// endingsOf returns the pattern that follows the last * of a valid glob. There may be several if
// that * is within braces, as in {*.a,*.b}.
func endingsOf(glob string) (endings []string) {
	for i := 0; i < len(glob); i += elementLen(glob[i:]) {
		if glob[i] != '*' {
			continue
		}
		if ending, ok := afterStar(glob[i+1:]); ok {
			endings = append(endings, ending)
		}
	}
	return endings
}

// afterStar returns the rest of a glob as a pattern of its own: without the other alternatives of
// the braces in which it begins. ok is false if that pattern has a further *.
func afterStar(rest string) (pattern string, ok bool) {
	var out strings.Builder
	depth := 0
	skipping := false
	for rest != "" {
		element := rest[:elementLen(rest)]
		rest = rest[len(element):]
		switch {
		case element == "{":
			depth++
		case element == "}" && depth > 0:
			depth--
		case element == "}":
			skipping = false
			continue
		case element == "," && depth == 0 && strings.Count(rest, "}") > strings.Count(rest, "{"):
			skipping = true
		case element == "*" && !skipping:
			return "", false
		}
		if !skipping {
			out.WriteString(element)
		}
	}
	return out.String(), true
}

// elementLen returns the length of the byte, quoted byte or class with which a glob begins.
func elementLen(glob string) int {
	n := 1
	switch glob[0] {
	case '\\':
		n++
	case '[':
		for n < len(glob) && glob[n] != ']' {
			if glob[n] == '\\' {
				n++
			}
			n++
		}
		n++
	}
	return min(n, len(glob))
}
