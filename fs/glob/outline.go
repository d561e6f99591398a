package glob

import (
	"slices"
	"strings"
)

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

// A sieve applies the ends of up to 64 outlines at once. It has a bit for each, by a place in the
// name and the character there.
type sieve struct {
	head [2][lastASCII + 1]uint64
	tail [7][lastASCII + 1]uint64
}

func (s *sieve) add(bit int, o *outline) {
	fill := func(places [][lastASCII + 1]uint64, classes []class) {
		for i := range places {
			for c := range places[i] {
				if i >= len(classes) || classes[i].has(byte(c)) {
					places[i][c] |= 1 << bit
				}
			}
		}
	}
	fill(s.head[:], o.head)
	fill(s.tail[:], o.tail)
}

// pass returns the bits of at least those outlines that admit a name.
func (s *sieve) pass(name string) uint64 {
	bits := ^uint64(0)
	for i := 0; i < min(len(name), len(s.tail)) && name[len(name)-1-i] <= lastASCII; i++ {
		bits &= s.tail[i][name[len(name)-1-i]]
	}
	for i := 0; i < min(len(name), len(s.head)) && name[i] <= lastASCII; i++ {
		bits &= s.head[i][name[i]]
	}
	return bits
}
