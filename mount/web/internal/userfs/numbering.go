package userfs

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/wakefs/wakefs/fs"
)

// variant returns a name with a number: "scan.pdf" for 1, "scan (2).pdf" and so on, shortened if it
// does not fit. The number stands before all extensions, so a rule such as *.tar.gz still matches,
// and the variant of "a.csv.sha256" is that of "a.csv" with ".sha256". It is the twin of
// filenames.Numbered, which is internal to triggers.
func variant(name string, n int) string {
	if n == 1 && len(name) <= fs.MaxName {
		return name
	}

	const maxExtensions = 100 // bytes
	stem, suffix := name, ""
	from := max(1, len(name)-maxExtensions) // the dot of a hidden name begins none
	if dot := strings.IndexByte(name[from:], '.'); dot >= 0 {
		stem, suffix = name[:from+dot], name[from+dot:]
	}
	if n > 1 {
		suffix = fmt.Sprintf(" (%d)%s", n, suffix)
	}

	for len(stem)+len(suffix) > fs.MaxName {
		_, width := utf8.DecodeLastRuneInString(stem)
		stem = stem[:len(stem)-width]
	}
	return stem + suffix
}

// freeNumber returns a number with which all of some names are free in a directory. It depends only
// on the numbers that are taken, so files that are sent one by one stay in step.
func (o *op) freeNumber(dir fs.Ino, names ...string) (int, error) {
	// The steps grow, so that the thousandth scan.pdf does not take a thousand lookups.
	const inOrder, maxStep = 20, 1 << 20
	taken, free := 0, 1
	for {
		isFree, err := o.areFree(dir, names, free)
		if err != nil {
			return 0, err
		}
		if isFree {
			break
		}

		taken = free
		free++
		if taken >= inOrder {
			free = taken + min(taken, maxStep)
		}
	}

	for taken+1 < free {
		middle := (taken + free) / 2
		isFree, err := o.areFree(dir, names, middle)
		switch {
		case err != nil:
			return 0, err
		case isFree:
			free = middle
		default:
			taken = middle
		}
	}
	return free, nil
}

func (o *op) areFree(dir fs.Ino, names []string, n int) (bool, error) {
	for _, name := range names {
		if _, err := o.c.Lookup(o.ctx, dir, variant(name, n)); fs.KindOf(err) != fs.KindNotFound {
			return false, err
		}
	}
	return true, nil
}

// freeName returns a variant of a name that is free.
func (o *op) freeName(dir fs.Ino, wanted string) (string, error) {
	n, err := o.freeNumber(dir, wanted)
	return variant(wanted, n), err
}
