package state

import (
	"encoding/binary"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// lastRemoval returns the newest record that has removed the directory of a folder of the trash, or
// 0 if none has.
func lastRemoval(r kv.Reader, folder fs.Ino) (fs.TxNum, error) {
	lo := keyTrashList(folder, removals, "\x00")
	newest, err := firstKeys(r, lo, kv.PrefixEnd(lo), 1)
	if err != nil || len(newest) == 0 || len(newest[0]) != len(lo)+8 {
		return 0, err
	}
	return ^fs.TxNum(binary.BigEndian.Uint64(newest[0][len(lo):])), nil
}

// deletionXattr returns the value of fs.DeletionXattr.
func deletionXattr(r kv.Reader, id fs.Ino) ([]byte, error) {
	it, err := getItem(r, id)
	if err != nil {
		return nil, err
	}
	record := it.record
	if record == folderRecord {
		if record, err = lastRemoval(r, id); err != nil || record == 0 {
			return nil, orElse(err, fs.KindNoAttr)
		}
	}

	h, err := getHold(r, record)
	if err != nil {
		return nil, err
	}
	deletedOnlyIt := h.IsDeletion() && len(h.Steps) == 1 && len(h.Files) == 1 && h.Steps[0].Ino == it.ino
	if !deletedOnlyIt || h.onlyTookOut() || h.UndoneBy != 0 {
		return nil, fs.KindNoAttr
	}

	// It may have lived on, by another name or a descriptor.
	n, err := getInode(r, it.ino)
	if unlessNotFound(err) != nil {
		return nil, err
	}
	if err == nil && n.Edited > record {
		return nil, fs.KindNoAttr
	}

	at := h.Steps[0].at()
	b := fs.AppendUint(nil, record)
	b = fs.AppendUint(b, h.UID)
	b = fs.AppendUint(b, at.dir)
	return fs.AppendBytes(b, at.name), nil
}
