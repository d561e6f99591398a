package userfs

import (
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/script"
)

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
		if _, err := o.c.Lookup(o.ctx, dir, script.Numbered(name, n)); fs.KindOf(err) != fs.KindNotFound {
			return false, err
		}
	}
	return true, nil
}

// freeName returns a variant of a name that is free.
func (o *op) freeName(dir fs.Ino, wanted string) (string, error) {
	n, err := o.freeNumber(dir, wanted)
	return script.Numbered(wanted, n), err
}
