package state

import (
	"bytes"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// The xattrs of one inode can take hundreds of MB. So an undo writes only those that differ, and
// those of a deleted inode go and return in steps, like its extents.

// bulkXattrs returns the range of an inode's keys for the namespaces trusted and user. The others,
// which sort before them, decide about access.
func bulkXattrs(ino fs.Ino) (lo, hi []byte) {
	return keyName(nil, tagXattr, ino, "trusted."), key1(nil, tagXattr, ino+1)
}

// reapXattrs deletes the last xattrs of an orphan if the Tx has no room for the before-images of
// all, and reports whether that is so.
func (t *txn) reapXattrs(n *inode) (more bool, err error) {
	if t.num == 0 || n.Xattrs == 0 {
		return false, nil
	}

	var names []string
	lo, hi := bulkXattrs(n.Ino)
	err = scan(t.v, lo, hi, true, func(k, v []byte) (bool, error) {
		more = t.reapedXattrs >= stepBytes
		if !more {
			names = append(names, string(k[9:]))
			t.reapedXattrs += len(k) + len(v)
		}
		return !more, nil
	})
	if err != nil || !more || !t.revised() {
		return false, err
	}

	for _, name := range names {
		t.dropXattr(n, name)
		n.Partial = true
	}
	return true, nil
}

// reviveXattrs gives a deleted inode the next of its former xattrs if more than a step of them is
// missing, and reports whether it has.
func (u *txUndo) reviveXattrs(v *reversal) (stepped bool, err error) {
	isReaped := v.n == nil || v.n.Partial
	if !isReaped || v.old.n.Xattrs == 0 {
		return false, nil
	}
	next, more, err := u.missingXattrs(&v.old)
	if err != nil || !more || !u.revised() {
		return false, err
	}

	n := v.n
	if n == nil {
		// A revived inode hides the last rights, which confineFormer needs if they differ.
		last, _, err := lastRights(u.v, v.old.n.Ino)
		former, other := rightsOf(v.old.view, v.old.n)
		if err = orElse(err, other); err != nil || last != former {
			return false, err
		}
		n = u.revive(v.old.n)
		n.orphaned = false // the reaper would race with the next steps
	}
	n.reverted = true
	n.Partial = true
	for _, x := range next {
		u.storeXattr(n, x.name, x.value, false)
	}
	return true, nil
}

// missingXattrs returns a step of the former xattrs that follow the last present one.
func (u *txUndo) missingXattrs(old *pastInode) (next []xattr, more bool, err error) {
	lo, hi := key1(nil, tagXattr, old.n.Ino), key1(nil, tagXattr, old.n.Ino+1)
	err = scan(u.v, lo, hi, true, func(k, _ []byte) (bool, error) {
		lo = append(bytes.Clone(k), 0)
		return false, nil
	})
	if err != nil {
		return nil, false, err
	}

	size := 0
	err = scan(old.view, lo, hi, false, func(k, v []byte) (bool, error) {
		more = size >= stepBytes
		if !more {
			next = append(next, xattr{string(k[9:]), bytes.Clone(v)})
			size += len(k) + len(v)
		}
		return !more, nil
	})
	return next, more, err
}

// restoreXattrs gives an inode its former xattrs.
func (u *txUndo) restoreXattrs(old *pastInode, n *inode) error {
	want, err := xattrNames(old.view, old.n)
	have, other := xattrNames(u.v, n)
	if err = orElse(err, other); err != nil {
		return err
	}

	bulk, _ := bulkXattrs(n.Ino)
	for _, name := range append(have, want...) {
		key := keyName(nil, tagXattr, n.Ino, name)
		if u.rehearsal && bytes.Compare(key, bulk) >= 0 { // these cause no conflict
			continue
		}
		former, existed, err := old.view.Get(key)
		present, exists, other := u.v.Get(key)
		if err = orElse(err, other); err != nil {
			return storage(err)
		}

		switch {
		case !existed:
			u.dropXattr(n, name)
		case !exists || !bytes.Equal(former, present) || !u.revised():
			u.storeXattr(n, name, former, exists)
		}
	}
	return nil
}

func xattrNames(r kv.Reader, n *inode) (names []string, err error) {
	if n.Xattrs == 0 {
		return nil, nil
	}
	err = scan(r, key1(nil, tagXattr, n.Ino), key1(nil, tagXattr, n.Ino+1), false, func(k, _ []byte) (bool, error) {
		names = append(names, string(k[9:]))
		return true, nil
	})
	return names, err
}
