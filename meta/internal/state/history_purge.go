package state

import (
	"bytes"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// purge deletes the before-images of the inode's own record first, which hides it from every hold.
// Their keys under tagFiled stay until Trim.
func (t *txn) purge(op *fs.Purge, r *fs.OpResult) error {
	if err := t.needHistory(); err != nil {
		return err
	}
	if err := t.noQuotaCounting(); err != nil {
		return err
	}
	last, _, err := lastRights(t.v, op.Ino)
	if err != nil && err != fs.KindNotFound {
		return err
	}
	t.c.History.TxNum = t.num
	if err := t.purgeReasons(op.Ino); err != nil {
		return err
	}
	if last.mode&fs.ModeType == fs.ModeDir {
		return t.purgeFolder(op.Ino, r)
	}
	n, err := t.inode(op.Ino)
	if err == nil {
		n.Purged, n.purged, n.dirty = t.num, true, true
	} else if err != fs.KindNotFound {
		return err
	}
	left := t.stepBudget().extents
	for _, tag := range []byte{tagInode, tagXattr, tagBack, tagExtent} {
		keys, err := firstKeys(t.v, key1([]byte{tagImage}, tag, op.Ino), key1([]byte{tagImage}, tag, op.Ino+1), left+1)
		if err != nil {
			return err
		}
		if err := t.purgeImages(keys, left, r); err != nil || r.ID != 0 {
			return err
		}
		left -= len(keys)
	}
	return nil
}

// purgeImages deletes up to limit before-images. It sets r.ID if another step is needed.
func (t *txn) purgeImages(keys [][]byte, limit int, r *fs.OpResult) error {
	for i, ik := range keys {
		if i == limit || t.moved >= stepBytes {
			r.ID = 1
			return nil
		}
		m, _, err := getImage(t.v, ik)
		if err != nil {
			return err
		}
		t.moved += len(ik) + m.size()
		if err := t.deleteImage(&m); err != nil {
			return err
		}
	}
	return nil
}

// purgeFolder deletes the former xattrs of a directory. Its record, its entries and its ACLs stay,
// because they lead to other files in the past, and guard them.
func (t *txn) purgeFolder(ino fs.Ino, r *fs.OpResult) error {
	if !t.revised() {
		return fs.KindIsDir
	}
	limit := t.stepBudget().extents
	names, err := orphanedXattrs(t.v, ino)
	if err != nil {
		return err
	}
	if len(names) > 0 { // they become before-images, which the next step deletes
		n, err := t.inode(ino)
		if err != nil {
			return err
		}
		t.dropXattr(n, names[0])
		r.ID = 1
		return nil
	}
	keys, err := formerXattrs(t.v, ino, limit+1)
	if err != nil {
		return err
	}
	return t.purgeImages(keys, limit, r)
}

// orphanedXattrs returns the names of the xattrs, other than ACLs, of an inode that has been
// removed but not yet reaped.
func orphanedXattrs(r kv.Reader, ino fs.Ino) (names []string, err error) {
	n, err := getInode(r, ino)
	if err == fs.KindNotFound {
		return nil, nil
	}
	if err != nil || n.Nlink > 0 {
		return nil, err
	}
	list, err := xattrs(r, n)
	for _, x := range list {
		if !acl.IsName(x.name) {
			names = append(names, x.name)
		}
	}
	return names, err
}

// formerXattrs returns the keys of up to limit before-images of an inode's xattrs, other than ACLs.
func formerXattrs(r kv.Reader, ino fs.Ino, limit int) (keys [][]byte, err error) {
	lo, hi := key1([]byte{tagImage}, tagXattr, ino), key1([]byte{tagImage}, tagXattr, ino+1)
	err = scan(r, lo, hi, false, func(ik, v []byte) (bool, error) {
		m, err := parseImage(ik, v)
		if err == nil && !acl.IsName(string(m.key[9:])) {
			keys = append(keys, bytes.Clone(ik))
		}
		return len(keys) < limit, err
	})
	return keys, err
}

// HasFormerXattrs reports whether fs.Purge would delete anything of a directory, which may be given
// by an inode in the past.
func HasFormerXattrs(r kv.Reader, dir fs.Ino) (bool, error) {
	n, err := presentOrPast(r, dir)
	if err != nil {
		return false, wrapErr("history", "", err)
	}
	names, err := orphanedXattrs(r, n.Ino)
	if err != nil || len(names) > 0 {
		return err == nil, wrapErr("history", "", err)
	}
	keys, err := formerXattrs(r, n.Ino, 1)
	return len(keys) > 0, wrapErr("history", "", err)
}
