// Package filenames has the rules for names that all functions share: which are temporary, and how
// a name that is taken gets a number. It is part of each compiled function.
package filenames

import (
	"fmt"
	"path"
	"strings"
	"unicode/utf8"
)

// Numbered returns a path with a number: a.tar.gz for 1, and then "a (2).tar.gz". A name that does
// not fit is shortened. The number stands before all extensions, so a rule such as *.tar.gz still
// matches, and a.csv.sha256 stays the mate of a.csv.
func Numbered(p string, n int) string {
	const maxName, maxExtensions = 255, 100 // bytes

	dir, name := path.Split(p)
	stem, ending := name, ""
	from := max(1, len(name)-maxExtensions) // the dot of a hidden name begins no extension
	if dot := strings.IndexByte(name[from:], '.'); dot >= 0 {
		stem, ending = name[:from+dot], name[from+dot:]
	}
	if n > 1 {
		ending = fmt.Sprintf(" (%d)%s", n, ending)
	}

	for len(stem)+len(ending) > maxName {
		_, width := utf8.DecodeLastRuneInString(stem)
		stem = stem[:len(stem)-width]
	}
	return dir + stem + ending
}

// FreeNumber returns a number that check reports as free. It doubles and then bisects, so that
// the thousandth scan.pdf does not take a thousand lookups.
func FreeNumber(check func(n int) (bool, error)) (int, error) {
	taken, free := 0, 0
	for free != taken+1 {
		n := 2*taken + 1
		if free != 0 {
			n = (taken + free) / 2
		}

		isFree, err := check(n)
		switch {
		case err != nil:
			return 0, err
		case isFree:
			free = n
		default:
			taken = n
		}
	}
	return free, nil
}
