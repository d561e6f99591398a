// Package glob matches paths as doublestar does, but quickly for a long list of names in any
// folder, such as the temporary ones. The metadata and the functions both look at those for each
// file.
package glob

import (
	"math/bits"
	"strings"

	"github.com/bmatcuk/doublestar/v4"
)

// A Set is a compiled pattern. It is immutable.
type Set struct {
	alternatives []alternative
	sieves       []sieve // for 64 of them each, if there are several
}

type alternative struct {
	pattern string
	anyDir  bool    // it begins with /**/
	isName  bool    // the rest, which is then the pattern, is one name
	first   outline // of the name that follows /**/
}

// Compile compiles a valid doublestar pattern.
func Compile(pattern string) Set {
	list := []string{pattern}
	if strings.HasPrefix(pattern, "/**/{") {
		list = ExpandBraces(pattern)
	}

	var s Set
	for _, p := range list {
		a := alternative{pattern: p}
		if rest, ok := strings.CutPrefix(p, "/**/"); ok {
			name, _, hasMore := strings.Cut(rest, "/")
			a.anyDir, a.first = true, outlineOf(name)
			a.isName = !hasMore && name != "" && name != "**" && !strings.Contains(name, "{")
			if a.isName {
				a.pattern = name
			}
		}
		s.alternatives = append(s.alternatives, a)
	}

	if len(list) > 1 {
		s.sieves = make([]sieve, (len(list)+63)/64)
		for i := range s.alternatives {
			s.sieves[i/64].add(i%64, &s.alternatives[i].first)
		}
	}
	return s
}

// Matches reports whether the pattern matches a path. A class in a single name matches no slash.
func (s Set) Matches(path string) bool {
	if len(s.sieves) == 0 {
		return len(s.alternatives) > 0 && s.alternatives[0].matches(path)
	}

	for i := range s.sieves {
		var passed uint64
		for name := range strings.SplitSeq(strings.TrimPrefix(path, "/"), "/") {
			passed |= s.sieves[i].pass(name)
		}

		for ; passed != 0; passed &= passed - 1 {
			if at := 64*i + bits.TrailingZeros64(passed); at < len(s.alternatives) && s.alternatives[at].matches(path) {
				return true
			}
		}
	}
	return false
}

func (a *alternative) matches(path string) bool {
	if a.isName {
		name := path[strings.LastIndexByte(path, '/')+1:]
		return name != "" && a.first.admits(name) && doublestar.MatchUnvalidated(a.pattern, name)
	}

	mayMatch := !a.anyDir
	for rest, more := path, true; more && !mayMatch; {
		var name string
		name, rest, more = strings.Cut(rest, "/")
		mayMatch = a.first.admits(name)
	}
	return mayMatch && doublestar.MatchUnvalidated(a.pattern, path)
}
