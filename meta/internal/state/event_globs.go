package state

import (
	"slices"
	"strings"
	"sync"

	"github.com/bmatcuk/doublestar/v4"

	pathglob "github.com/wakefs/wakefs/fs/glob"
)

// glob is a doublestar pattern and the directory prefix of all its matches, which rejects most
// paths with one comparison.
type glob struct {
	dir, pattern string
	name         bool // the pattern applies to the base name, in any directory
	compiled     pathglob.Set
}

// globs compiles patterns for matching. A long list of names, such as !temporary, becomes one glob
// per name. Otherwise doublestar would rebuild the whole pattern for each name at each level of a
// path. Callers must not modify the result.
func globs(patterns []string) []glob {
	if len(patterns) == 1 && len(patterns[0]) >= longPattern {
		return slices.Clip(compileLong(patterns[0]))
	}

	var list []glob
	for _, p := range patterns {
		if len(p) < longPattern {
			list = append(list, compile(p)...)
		} else {
			list = append(list, compileLong(p)...)
		}
	}
	return list
}

func compile(pattern string) (list []glob) {
	for _, p := range alternatives(pattern) {
		dir := p
		if meta := strings.IndexAny(p, `*?[{\`); meta >= 0 {
			dir = p[:strings.LastIndexByte(p[:meta], '/')+1]
		}
		g := glob{dir: strings.TrimSuffix(dir, "/"), pattern: p, compiled: pathglob.Compile(p)}
		if name, ok := strings.CutPrefix(p, "/**/"); ok && name != "" && name != "**" &&
			!strings.ContainsAny(name, `/{`) {
			g.pattern, g.name = name, true
		}
		list = append(list, g)
	}
	return list
}

// longPattern is the length from which a pattern is probably a list of temporary names. Most
// triggers have the same few, so recentLong keeps their globs.
const longPattern, maxRecentLong = 100, 16

var recentLong struct {
	sync.Mutex
	globs map[string][]glob
}

func compileLong(pattern string) []glob {
	recentLong.Lock()
	defer recentLong.Unlock()

	if list, ok := recentLong.globs[pattern]; ok {
		return list
	}
	if len(recentLong.globs) == maxRecentLong || recentLong.globs == nil {
		recentLong.globs = make(map[string][]glob)
	}
	recentLong.globs[pattern] = compile(pattern)
	return recentLong.globs[pattern]
}

func (g *glob) matches(path string) bool {
	return strings.HasPrefix(path, g.dir) && g.compiled.Matches(path)
}

// mayMatchIn reports whether the glob could match a name in a folder.
func (g *glob) mayMatchIn(dir string) bool {
	last := strings.LastIndexByte(g.pattern, '/')
	name := g.pattern[last+1:]
	crossesFolders := strings.Contains(name, "**") || strings.Count(name, "}") > strings.Count(name, "{")
	switch {
	case g.name || crossesFolders:
		return g.name || Within(dir, g.dir)
	case dir == "/":
		return last == 0 || g.pattern[:last] == "/**"
	}
	return doublestar.MatchUnvalidated(g.pattern[:last], dir)
}

// nameParts returns the alternatives for the last name of the glob, and what follows the last * in
// those that have one.
func (g *glob) nameParts() (names, endings []string) {
	for _, pattern := range pathglob.ExpandBraces(g.pattern) {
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

// alternatives expands the braces of a pattern that starts with "/**/{". It returns other patterns
// unchanged.
func alternatives(pattern string) []string {
	if !strings.HasPrefix(pattern, "/**/{") {
		return []string{pattern}
	}
	return pathglob.ExpandBraces(pattern)
}

// Within reports whether a clean, absolute path is dir or lies below it.
func Within(path, dir string) bool { return pathglob.Within(path, strings.TrimSuffix(dir, "/")) }
