package state

import (
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// EachID calls fn for each user ID and group ID that owns an inode or stands in an ACL, now or in
// history, and for most of them many times. It reads all inodes.
func EachID(r kv.Reader, fn func(id uint32)) error {
	note := func(uid, gid uint32, list []byte) error {
		fn(uid)
		fn(gid)
		return eachNamed(list, fn)
	}
	visit := func(k, v []byte) error {
		var n inode
		var it item
		var x rights
		switch k[0] {
		case tagInode:
			err := parse(k, v, n.decode)
			return orElse(err, note(n.UID, n.GID, nil))
		case tagItem:
			err := parse(k, v, it.decode)
			return orElse(err, note(it.uid, it.gid, it.acl))
		case tagRights:
			err := parse(k, v, x.decode)
			return orElse(err, note(x.uid, x.gid, []byte(x.acl)))
		}
		if !acl.IsName(string(k[min(len(k), 9):])) {
			return nil
		}
		return corrupt(k, eachNamed(v, fn))
	}

	for _, prefix := range [][]byte{
		{tagInode}, {tagXattr}, {tagItem}, {tagRights}, {tagImage, tagInode}, {tagImage, tagXattr},
	} {
		err := scan(r, prefix, kv.PrefixEnd(prefix), false, func(k, v []byte) (bool, error) {
			if k[0] != tagImage {
				return true, visit(k, v)
			}
			m, err := parseImage(k, v)
			if err != nil {
				return false, err
			}
			return true, visit(m.key, m.val)
		})
		if err != nil {
			return wrapErr("owners", "", err)
		}
	}
	return nil
}

// eachNamed calls fn for the users and groups in an encoded ACL, which may be empty.
func eachNamed(value []byte, fn func(id uint32)) error {
	if len(value) == 0 {
		return nil
	}
	list, err := acl.Parse(value)
	for _, e := range list {
		if e.Named() {
			fn(e.ID)
		}
	}
	return err
}
