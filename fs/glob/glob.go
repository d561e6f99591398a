// Package glob matches paths as doublestar does, but quickly for a long list of names in any folder,
// such as the temporary ones. The metadata and the functions both look at those for each file.
package glob

import (
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"
)

// A Set is a compiled pattern. It is immutable.
type Set struct{ alternatives []alternative }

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
			if a.isName = !hasMore && name != "" && name != "**" && !strings.Contains(name, "{"); a.isName {
				a.pattern = name
			}
		}
		s.alternatives = append(s.alternatives, a)
	}
	return s
}

// Matches reports whether the pattern matches a path. A class in a single name matches no slash.
func (s Set) Matches(path string) bool {
	for i := range s.alternatives {
		if s.alternatives[i].matches(path) {
			return true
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

// An outline rejects most names that a pattern does not match, by their first and last characters.
// The zero value rejects none.
type outline struct {
	head, tail []class // the characters before the first star and, backwards, those after the last
}

// A class has a bit for each ASCII character that it contains.
type class [2]uint64

func (c *class) add(from, to byte) {
	for b := from; b <= to; b++ {
		c[b/64] |= 1 << (b % 64)
	}
}

func (c *class) has(b byte) bool { return c[b/64]&(1<<(b%64)) != 0 }

const lastASCII = 0x7f

// outlineOf returns the outline of the pattern for a name. It has none for the rarer syntax.
func outlineOf(pattern string) (o outline) {
	if strings.ContainsAny(pattern, `{\`) || strings.ContainsFunc(pattern, func(r rune) bool { return r >= lastASCII }) {
		return outline{}
	}

	inHead := true
	for i := 0; i < len(pattern); i++ {
		var c class
		switch pattern[i] {
		case '*':
			inHead, o.tail = false, nil
			continue
		case '?':
			c.add(0, lastASCII)
		case '[':
			members, _, closed := strings.Cut(pattern[i+1:], "]")
			if !closed || !c.addMembers(members) {
				return outline{}
			}
			i += len(members) + 1
		default:
			c.add(pattern[i], pattern[i])
		}

		o.tail = append(o.tail, c)
		if inHead {
			o.head = append(o.head, c)
		}
	}

	slices.Reverse(o.tail)
	return o
}

// addMembers adds what stands between brackets, and reports whether that is a plain list.
func (c *class) addMembers(members string) bool {
	for i := 0; i < len(members); i++ {
		from, to := members[i], members[i]
		if i+2 < len(members) && members[i+1] == '-' {
			to = members[i+2]
			i += 2
		}
		if strings.ContainsAny(string([]byte{from, to}), "-!^") || from > to {
			return false
		}
		c.add(from, to)
	}
	return members != "" && !c.has('/')
}

// admits reports whether a name may match. It looks no further than to a character beyond ASCII.
func (o *outline) admits(name string) bool {
	if len(name) < max(len(o.head), len(o.tail)) {
		return false
	}

	for i := 0; i < len(o.tail) && name[len(name)-1-i] <= lastASCII; i++ {
		if !o.tail[i].has(name[len(name)-1-i]) {
			return false
		}
	}
	for i := 0; i < len(o.head) && name[i] <= lastASCII; i++ {
		if !o.head[i].has(name[i]) {
			return false
		}
	}
	return true
}
