package state

import (
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"
)

// glob is a doublestar pattern and the directory prefix of all its matches, which rejects most
// paths with one comparison.
type glob struct {
	dir, pattern string
	name         bool // the pattern applies to the base name, in any directory
}

// globs compiles patterns for matching. A long list of names, such as !temporary, becomes one glob
// per name. Otherwise doublestar would rebuild the whole pattern for each name at each level of a
// path.
func globs(patterns []string) []glob {
	var list []glob
	for _, p := range patterns {
		for _, p := range alternatives(p) {
			dir := p
			if meta := strings.IndexAny(p, `*?[{\`); meta >= 0 {
				dir = p[:strings.LastIndexByte(p[:meta], '/')+1]
			}
			g := glob{dir: strings.TrimSuffix(dir, "/"), pattern: p}
			if name, ok := strings.CutPrefix(p, "/**/"); ok && name != "" && name != "**" &&
				!strings.ContainsAny(name, `/{`) {
				g.pattern, g.name = name, true
			}
			list = append(list, g)
		}
	}
	return list
}

func (g *glob) matches(path string) bool {
	if g.name {
		path = path[strings.LastIndexByte(path, '/')+1:]
		return path != "" && doublestar.MatchUnvalidated(g.pattern, path)
	}
	return strings.HasPrefix(path, g.dir) && doublestar.MatchUnvalidated(g.pattern, path)
}

// mayMatchIn reports whether the glob could match a name in a folder.
func (g *glob) mayMatchIn(dir string) bool {
	last := strings.LastIndexByte(g.pattern, '/')
	name := g.pattern[last+1:]
	crossesFolders := strings.Contains(name, "**") || strings.Count(name, "}") > strings.Count(name, "{")
	switch {
	case g.name || crossesFolders:
		return g.name || isBelow(dir, g.dir)
	case dir == "/":
		return last == 0 || g.pattern[:last] == "/**"
	}
	return doublestar.MatchUnvalidated(g.pattern[:last], dir)
}

// nameParts returns the alternatives for the last name of the glob, and what follows the last * in
// those that have one.
func (g *glob) nameParts() (names, endings []string) {
	for _, pattern := range expandBraces(g.pattern) {
		name := pattern[strings.LastIndexByte(pattern, '/')+1:]
		names = append(names, name)
		if star := lastStar(name); star >= 0 && star+1 < len(name) {
			endings = append(endings, name[star+1:])
		}
	}
	return names, endings
}

// lastStar returns the index of the last wildcard * in a pattern, or -1.
func lastStar(pattern string) int {
	last := -1
	inClass := false
	for i := 0; i < len(pattern); i++ {
		switch c := pattern[i]; {
		case c == '\\':
			i++
		case c == '[' || c == ']':
			inClass = c == '['
		case c == '*' && !inClass:
			last = i
		}
	}
	return last
}

// literalPrefix returns the text with which all matches of a pattern begin.
func literalPrefix(pattern string) string {
	if meta := strings.IndexAny(pattern, `*?[{\`); meta >= 0 {
		return pattern[:meta]
	}
	return pattern
}

func anyMatches(list []glob, path string) bool {
	for i := range list {
		if list[i].matches(path) {
			return true
		}
	}
	return false
}

// maxAlternatives limits brace expansion, because {a,b}{c,d}… grows exponentially. The remaining
// braces are left to doublestar.
const maxAlternatives = 500

// alternatives expands the braces of a pattern that starts with "/**/{". It returns other patterns
// unchanged.
func alternatives(pattern string) []string {
	if !strings.HasPrefix(pattern, "/**/{") {
		return []string{pattern}
	}
	return expandBraces(pattern)
}

func expandBraces(pattern string) []string {
	list := []string{pattern}
	for i := 0; i < len(list) && len(list) < maxAlternatives; {
		if next := firstBraces(list[i]); next != nil {
			list = slices.Replace(list, i, i+1, next...)
		} else {
			i++
		}
	}
	return list
}

// firstBraces expands the first pair of braces in p. It returns nil if there are none, or if
// expansion would change the meaning.
func firstBraces(p string) (list []string) {
	var commas []int // positions of the opening brace and its commas
	depth := 0
	for i := 0; i < len(p); i++ {
		switch p[i] {
		case '\\':
			i++
		case '[':
			for i++; i < len(p) && p[i] != ']'; i++ {
				if p[i] == '\\' {
					i++
				}
			}
		case '{':
			depth++
			if depth == 1 {
				commas = append(commas, i)
			}
		case ',':
			if depth == 1 {
				commas = append(commas, i)
			}
		case '}':
			depth--
			if depth > 0 {
				continue
			}
			if depth < 0 {
				return nil
			}
			for k, from := range commas {
				to := i
				if k+1 < len(commas) {
					to = commas[k+1]
				}
				before, one, after := p[:commas[0]], p[from+1:to], p[i+1:]
				if strings.Count(before+one+after, "**") != strings.Count(before, "**")+strings.Count(one,
					"**")+strings.Count(after, "**") {
					return nil // two adjacent stars would form **
				}
				list = append(list, before+one+after)
			}
			return list
		}
	}
	return nil
}
