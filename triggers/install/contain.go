package install

import (
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// The functions in this file prove that one right lies within another. False means that there is no
// proof, so they err towards asking for consent.

// rulesContain reports whether every event that inner selects is selected by one of outer.
func rulesContain(outer []script.Rule, inner *script.Rule) bool {
	covered := func(typ wake.EventType, glob string) bool {
		return slices.ContainsFunc(outer, func(r script.Rule) bool {
			coversFolders := r.Folder || !inner.Folder
			sameEvents := slices.Contains(r.Events, typ) && coversFolders
			admitsMore := slices.ContainsFunc(r.Exclude, func(not string) bool { return !globsContain(inner.Exclude, not) })
			return sameEvents && !admitsMore && globsContain(r.Globs, glob)
		})
	}
	for _, typ := range inner.Events {
		if slices.ContainsFunc(inner.Globs, func(glob string) bool { return !covered(typ, glob) }) {
			return false
		}
	}
	return true
}

// globsContain reports whether one of outer matches all paths that inner matches.
func globsContain(outer []string, inner string) bool {
	return slices.ContainsFunc(outer, func(glob string) bool { return namesContain(namesOf(glob), namesOf(inner)) })
}

// namesOf splits a glob at the slashes that are not quoted, in braces or in a class.
func namesOf(glob string) (names []string) {
	var start, depth int
	class := false
	for i := 0; i < len(glob); i++ {
		switch c := glob[i]; {
		case c == '\\':
			i++
		case class || c == '[':
			class = c != ']'
		case c == '{':
			depth++
		case c == '}':
			depth--
		case c == '/' && depth == 0:
			names = append(names, glob[start:i])
			start = i + 1
		}
	}
	return append(names, glob[start:])
}

// namesContain compares two globs name by name. It never backtracks, so no glob makes it slow.
func namesContain(outer, inner []string) bool {
	switch {
	case len(outer) == 0 || len(inner) == 0:
		return len(outer) == len(inner)
	case len(outer) == 1 && outer[0] == "**":
		return true
	case len(outer) == 2 && outer[0] == "**" && outer[1] != "**":
		return nameContains(outer[1], inner[len(inner)-1])
	}
	return nameContains(outer[0], inner[0]) && namesContain(outer[1:], inner[1:])
}

// nameContains compares the patterns for one name.
func nameContains(outer, inner string) bool {
	const special = `*?[]{}\`
	suffix, wild := strings.CutPrefix(outer, "*")
	switch {
	case outer == inner:
		return true
	case maySpanNames(inner) || maySpanNames(outer):
		return false
	case !strings.ContainsAny(inner, special):
		return doublestar.MatchUnvalidated(outer, inner)
	}
	return wild && !strings.ContainsAny(suffix, special) && strings.HasSuffix(inner, suffix)
}

// maySpanNames reports whether the pattern for one name may match a slash, as a class can.
func maySpanNames(name string) bool {
	joinsStars := strings.Contains(name, "{") && strings.Count(name, "*") > 1
	return strings.ContainsAny(name, "/[") || strings.Contains(name, "**") || joinsStars
}

// foldersContain reports whether a folder is one of outer, or below one.
func foldersContain(outer []string, inner string) bool {
	return slices.ContainsFunc(outer, func(folder string) bool { return script.Within(inner, folder) })
}

// PrefixesContain reports whether one of outer allows all URLs that the prefix inner allows.
func PrefixesContain(outer []string, inner string) bool {
	in, err := script.ParsePrefix(inner)
	if err != nil {
		return false
	}
	return slices.ContainsFunc(outer, func(prefix string) bool {
		out, err := script.ParsePrefix(prefix)
		if err != nil {
			return false
		}
		domain, wild := strings.CutPrefix(out.Host, "*")
		inDomain := wild && strings.HasSuffix(in.Host, domain)
		host := out.Host == in.Host || inDomain
		below := script.Within(in.Path, out.Path)
		return out.Scheme == in.Scheme && out.Port == in.Port && host && below
	})
}
