package state

import (
	"bytes"
	"errors"
	"maps"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// checked is an inode together with the counts of its records.
type checked struct {
	inode
	subdirs, back, backNames uint32 // backNames counts the back links that have a directory entry
	entries, xattrs, extents uint64
	used, end                int64
	listedOrphan             bool
}

// window is a range of inode numbers and the inodes in it. The keys of an inode's records have its
// number right after the tag, so a window is one key range per tag.
type window struct {
	from, to fs.Ino // to is exclusive; 0 means unbounded
	inodes   map[fs.Ino]*checked
}

func (w *window) keys(tag byte) (lo, hi []byte) {
	if w.to == 0 {
		return key1(nil, tag, w.from), tagEnd(tag)
	}
	return key1(nil, tag, w.from), key1(nil, tag, w.to)
}

// checkTree checks the inodes and their records, one window at a time.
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
			c.checkInode(w.inodes[ino])
			if c.Count > before {
				note(&c.inodes, ino)
			}
		}
		from = w.to
		if from == 0 || c.failed != nil {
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
			c.reportf("%v", err)
			return true, nil
		}
		if n.Ino != ino {
			c.reportf("inode %d is stored as %d", n.Ino, ino)
		}
		if ino >= c.counted.NextIno {
			c.reportf("inode %d was not allocated", ino)
		}
		w.inodes[ino] = n
		return true, nil
	})
}

// owner returns the inode that a record belongs to. If there is none, it reports the record.
func (c *checker) owner(w *window, k []byte, what string) *checked {
	ino := fs.Ino(number(k))
	n := w.inodes[ino]
	if n == nil && !c.has(key1(nil, tagInode, ino)) { // a corrupt inode has already been reported
		c.reportf("%s belongs to inode %d, which does not exist", what, ino)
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
		fault := "is not in a live directory"
		if dir != nil && dir.inUse() {
			var err error
			fault, err = entryFault(c.r, at, e)
			c.ok(err)
		}
		if fault != "" {
			c.reportf("entry %q of directory %d %s", at.name, at.dir, fault)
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

// entryFault describes a mismatch between a directory entry and its inode, or returns "".
func entryFault(r kv.Reader, at nameIn, e entry) (string, error) {
	n, err := getInode(r, e.Ino)
	switch {
	case err == fs.KindNotFound:
		return "refers to an inode that does not exist", nil
	case err != nil:
		return "", err
	case n.Mode&fs.ModeType != e.Type:
		return "has a different type than its inode", nil
	case n.Nlink > 0 && n.Ino != fs.RootIno && at == nameIn{n.Parent, n.Name}:
		return "", nil
	}
	if linked, err := exists(r, keyBack(nil, e.Ino, at.dir, at.name)); linked || err != nil {
		return "", err
	}
	return "refers to an inode that does not have this name", nil
}

// isNamed reports whether the directory entry at exists and refers to n.
func isNamed(r kv.Reader, n *inode, at nameIn) (bool, error) {
	var e entry
	ok, err := load(r, keyName(nil, tagEntry, at.dir, at.name), e.decode)
	return ok && e.Ino == n.Ino, err
}

// readLists counts back links and extended attributes, and reads the orphan index.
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
			c.sums.add(references{live: e.Len}, weight(e.Stripe))
		}
		c.found.Used += uint64(e.Len)
		n := c.owner(w, k, "an extent")
		if n == nil {
			return
		}
		if !n.IsRegular() {
			c.reportf("an extent at %d belongs to inode %d, which is not a regular file", e.Off, n.Ino)
		}
		if number(k[8:]) != uint64(e.Off) || e.Len <= 0 || e.Inline != nil && int64(len(e.Inline)) != e.Len {
			c.reportf("inode %d has a corrupt extent at %d", n.Ino, e.Off)
		}
		if e.Off < n.end {
			c.reportf("inode %d has overlapping extents at %d", n.Ino, e.Off)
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
	c.ok(err)
	if n.Nlink > 0 && n.Ino != fs.RootIno && !named {
		c.reportf("inode %d has no matching entry %q in directory %d", n.Ino, n.Name, n.Parent)
	}
	wantBack := uint32(0)
	if n.IsDir() {
		c.checkDir(n)
	} else if n.Nlink > 1 {
		wantBack = n.Nlink
		if named && !c.has(keyBack(nil, n.Ino, n.Parent, n.Name)) {
			c.reportf("entry %q of directory %d has no back link from inode %d", n.Name, n.Parent, n.Ino)
		}
	}
	if n.back != wantBack || n.backNames != wantBack {
		c.reportf("inode %d has Nlink %d and %d back links, %d of them with an entry", n.Ino, n.Nlink, n.back, n.backNames)
	}
	if (n.Nlink == 0) != n.listedOrphan {
		c.reportf("inode %d has Nlink %d; listed as an orphan: %v", n.Ino, n.Nlink, n.listedOrphan)
	}
	if n.Extents != n.extents || n.Used != n.used || n.ExtEnd < n.end || n.IsRegular() && n.end > n.Size {
		c.reportf("inode %d has %d extents of %d bytes up to %d, its record says %d, %d, %d, size %d",
			n.Ino, n.extents, n.used, n.end, n.Extents, n.Used, n.ExtEnd, n.Size)
	}
	if n.HasQuota && !c.has(key1(nil, tagQuota, n.Ino)) {
		c.reportf("the quota of directory %d is missing", n.Ino)
	}
	if n.Xattrs != n.xattrs || n.HasXattr != (n.xattrs > 0) {
		c.reportf("inode %d has %d attributes, its record says %d", n.Ino, n.xattrs, n.Xattrs)
	}
}

func (c *checker) checkDir(n *checked) {
	if n.Entries != n.entries {
		c.reportf("directory %d has %d entries, its record says %d", n.Ino, n.entries, n.Entries)
	}
	if n.Nlink == 0 {
		return
	}
	if n.Nlink != 2+n.subdirs {
		c.reportf("inode %d has %d links, its Nlink is %d", n.Ino, 2+n.subdirs, n.Nlink)
	}
	cycle, err := inCycle(c.r, &n.inode, c.rooted)
	c.ok(err)
	if cycle {
		c.reportf("directory %d is not reachable from the root", n.Ino)
		return
	}
	if len(c.rooted) >= 4*c.inodeWindow {
		clear(c.rooted)
	}
	c.rooted[n.Ino] = true
}

// inCycle reports whether a directory is its own ancestor. The walk stops at any directory in
// known, which are not in a cycle. It uses Brent's algorithm, so it also terminates if there is a
// cycle further up.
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
