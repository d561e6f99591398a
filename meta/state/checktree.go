package state

import (
	"bytes"
	"errors"
	"maps"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/kv"
)

// checked is an inode and what was counted of it.
type checked struct {
	inode
	subdirs, back, backNames uint32 // backNames: back links for which there is an entry
	entries, xattrs, extents uint64
	used, end                int64
	listedOrphan             bool
}

// window is a range of inode numbers and the inodes in it. All records of an inode have its number
// right after their tag, so those of a window are one range of keys for each tag.
type window struct {
	from, to fs.Ino // to 0: no end
	inodes   map[fs.Ino]*checked
}

func (w *window) keys(tag byte) (lo, hi []byte) {
	if w.to == 0 {
		return key1(nil, tag, w.from), tagEnd(tag)
	}
	return key1(nil, tag, w.from), key1(nil, tag, w.to)
}

// checkTree checks inodes and all that belongs to them, window by window.
func (c *checker) checkTree() error {
	for from := fs.Ino(0); ; {
		w := &window{from: from, inodes: map[fs.Ino]*checked{}}
		for _, step := range []func(*window) error{c.readInodes, c.readEntries, c.readLists, c.readExtents} {
			if err := step(w); err != nil {
				return err
			}
		}
		for _, ino := range slices.Sorted(maps.Keys(w.inodes)) {
			before := c.Count
			if c.checkInode(w.inodes[ino]); c.Count > before {
				note(&c.inodes, ino)
			}
		}
		if from = w.to; from == 0 || c.failed != nil {
			return nil
		}
	}
}

// readInodes fills a window and sets its end.
func (c *checker) readInodes(w *window) error {
	lo, hi := w.keys(tagInode)
	return scan(c.r, lo, hi, false, func(k, v []byte) (bool, error) {
		ino, n := fs.Ino(number(k)), new(checked)
		if len(w.inodes) == c.inodeWindow {
			w.to = ino
			return false, nil
		}
		c.found.Inodes++
		if err := parse(k, v, n.decode); err != nil {
			c.say("%v", err)
			return true, nil
		}
		if n.Ino != ino {
			c.say("inode %d is stored as %d", n.Ino, ino)
		}
		if ino >= c.counted.NextIno {
			c.say("inode %d was not allocated", ino)
		}
		w.inodes[ino] = n
		return true, nil
	})
}

// owner returns the inode that a record belongs to. If there is none, the record is a finding.
func (c *checker) owner(w *window, k []byte, what string) *checked {
	ino := fs.Ino(number(k))
	n := w.inodes[ino]
	if n == nil && !c.has(key1(nil, tagInode, ino)) { // a damaged inode is a finding already
		c.say("%s of inode %d, which is not there", what, ino)
		note(&c.strays, bytes.Clone(k))
	}
	return n
}

func (c *checker) readEntries(w *window) error {
	var e entry
	lo, hi := w.keys(tagEntry)
	return c.between(lo, hi, e.decode, func(k []byte) {
		at := nameIn{fs.Ino(number(k)), string(k[9:])}
		dir := w.inodes[at.dir]
		fault := "is not in a directory in use"
		if dir != nil && dir.inUse() {
			var err error
			fault, err = entryFault(c.r, at, e)
			c.ok(err)
		}
		if fault != "" {
			c.say("entry %q of directory %d %s", at.name, at.dir, fault)
			note(&c.entries, at)
			return
		}
		dir.entries++
		if e.Type == fs.ModeDir {
			dir.subdirs++
		}
	})
}

func (n *inode) inUse() bool { return n.IsDir() && n.Nlink > 0 }

// entryFault says what is wrong between an entry and the inode that it names; "" if nothing is.
func entryFault(r kv.Reader, at nameIn, e entry) (string, error) {
	n, err := getInode(r, e.Ino)
	switch {
	case err == fs.KindNotFound:
		return "names an inode that is not there", nil
	case err != nil:
		return "", err
	case n.Mode&fs.ModeType != e.Type:
		return "has another type than its inode", nil
	case n.Nlink > 0 && n.Ino != fs.RootIno && at == nameIn{n.Parent, n.Name}:
		return "", nil
	}
	if linked, err := exists(r, keyBack(nil, e.Ino, at.dir, at.name)); linked || err != nil {
		return "", err
	}
	return "names an inode that does not have this name", nil
}

// isNamed reports whether there is an entry at a place that names an inode.
func isNamed(r kv.Reader, n *inode, at nameIn) (bool, error) {
	var e entry
	ok, err := load(r, keyName(nil, tagEntry, at.dir, at.name), e.decode)
	return ok && e.Ino == n.Ino, err
}

// readLists counts back links and extended attributes, and reads the index of orphans.
func (c *checker) readLists(w *window) error {
	visit := func(tag byte, what string, fn func(n *checked, k []byte)) error {
		lo, hi := w.keys(tag)
		return c.between(lo, hi, nil, func(k []byte) {
			if n := c.owner(w, k, what); n != nil {
				fn(n, k)
			}
		})
	}
	return errors.Join(
		visit(tagBack, "a back link", func(n *checked, k []byte) {
			n.back++
			if named, err := isNamed(c.r, &n.inode, nameOfBack(k)); c.ok(err) && named {
				n.backNames++
			}
		}),
		visit(tagXattr, "an attribute", func(n *checked, _ []byte) { n.xattrs++ }),
		visit(tagOrphan, "an orphan record", func(n *checked, _ []byte) {
			n.listedOrphan = true
			c.found.Orphans++
		}),
	)
}

func (c *checker) readExtents(w *window) error {
	var e fs.Extent
	lo, hi := w.keys(tagExtent)
	return c.between(lo, hi, e.Decode, func(k []byte) {
		if e.Inline == nil {
			c.liveSum += uint64(e.Len) * weight(e.Stripe)
		}
		c.found.Used += uint64(e.Len)
		n := c.owner(w, k, "an extent")
		if n == nil {
			return
		}
		if !n.IsRegular() {
			c.say("an extent at %d is of inode %d, which is not a file", e.Off, n.Ino)
		}
		if number(k[8:]) != uint64(e.Off) || e.Len <= 0 || e.Inline != nil && int64(len(e.Inline)) != e.Len {
			c.say("inode %d has a damaged extent at %d", n.Ino, e.Off)
		}
		if e.Off < n.end {
			c.say("inode %d has overlapping extents at %d", n.Ino, e.Off)
		}
		n.addExtent(&e)
		if e.Inline == nil {
			c.checkWithin(n.Ino, &e)
		}
	})
}

func (n *checked) addExtent(e *fs.Extent) {
	n.extents++
	n.used += e.Len
	n.end = max(n.end, e.End())
}

func (c *checker) checkInode(n *checked) {
	named, err := isNamed(c.r, &n.inode, nameIn{n.Parent, n.Name})
	if c.ok(err); n.Nlink > 0 && n.Ino != fs.RootIno && !named {
		c.say("inode %d is not what %q in directory %d names", n.Ino, n.Name, n.Parent)
	}
	wantBack := uint32(0)
	if n.IsDir() {
		c.checkDir(n)
	} else if n.Nlink > 1 {
		wantBack = n.Nlink
		if named && !c.has(keyBack(nil, n.Ino, n.Parent, n.Name)) {
			c.say("entry %q of directory %d has no back link from inode %d", n.Name, n.Parent, n.Ino)
		}
	}
	if n.back != wantBack || n.backNames != wantBack {
		c.say("inode %d has Nlink %d and %d back links, %d of them with an entry", n.Ino, n.Nlink, n.back, n.backNames)
	}
	if (n.Nlink == 0) != n.listedOrphan {
		c.say("inode %d has Nlink %d; listed as an orphan: %v", n.Ino, n.Nlink, n.listedOrphan)
	}
	if n.Extents != n.extents || n.Used != n.used || n.ExtEnd < n.end || n.IsRegular() && n.end > n.Size {
		c.say("inode %d has %d extents of %d bytes up to %d, its record says %d, %d, %d, size %d",
			n.Ino, n.extents, n.used, n.end, n.Extents, n.Used, n.ExtEnd, n.Size)
	}
	if n.Xattrs != n.xattrs || n.HasXattr != (n.xattrs > 0) {
		c.say("inode %d has %d attributes, its record says %d", n.Ino, n.xattrs, n.Xattrs)
	}
}

func (c *checker) checkDir(n *checked) {
	if n.Entries != n.entries {
		c.say("directory %d has %d entries, its record says %d", n.Ino, n.entries, n.Entries)
	}
	if n.Nlink == 0 {
		return
	}
	if n.Nlink != 2+n.subdirs {
		c.say("inode %d has %d links, its Nlink is %d", n.Ino, 2+n.subdirs, n.Nlink)
	}
	cycle, err := inCycle(c.r, &n.inode, c.rooted)
	if c.ok(err); cycle {
		c.say("directory %d is not below the root", n.Ino)
		return
	}
	if len(c.rooted) >= 4*c.inodeWindow {
		clear(c.rooted)
	}
	c.rooted[n.Ino] = true
}

// inCycle reports whether a directory is its own ancestor. The walk ends at any of known, which are
// not. It uses Brent's method, so it also ends in a cycle that lies above the directory.
func inCycle(r kv.Reader, dir *inode, known map[fs.Ino]bool) (bool, error) {
	mark := dir.Ino
	for up, steps := dir, 1; up.Ino != fs.RootIno && up.Nlink > 0 && !known[up.Parent]; steps++ {
		if up.Parent == dir.Ino || up.Parent == mark {
			return up.Parent == dir.Ino, nil
		}
		if steps&(steps-1) == 0 {
			mark = up.Parent
		}
		var err error
		if up, err = getInode(r, up.Parent); err == fs.KindNotFound {
			break
		} else if err != nil {
			return false, err
		}
	}
	return false, nil
}
