package state

import (
	"bytes"

	"github.com/wakefs/wakefs/fs"
)

// This file keeps the notes of fs/anchor.go with their files. No log of release 0.10.0 or earlier
// has such notes.

// takeAnchor ends the anchor of an inode that has lost its last name, or is taken out of a domain.
// passAnchor may resume the anchor in the same Tx.
func (t *txn) takeAnchor(n *inode) error {
	key := NoteKey(fs.AnchorOfNote(n.Ino))
	value, found, err := t.v.Get(key)
	if err != nil {
		return storage(err)
	}
	if !found {
		return nil
	}

	n.anchor = new(fs.Anchor)
	d := fs.Decoder{B: bytes.Clone(value)}
	n.anchor.Decode(&d) // a damaged note must not prevent a deletion
	t.remove(key)
	t.remove(NoteKey(fs.AnchoredNote(n.anchor.ID)))
	return nil
}

// passAnchor gives the anchor of a replaced file to its new version, unless that has its own.
func (t *txn) passAnchor(old, n *inode) error {
	if old.anchor == nil {
		return nil
	}
	if passes, err := t.mayPassAnchor(old, n); !passes || err != nil {
		return err
	}
	key := NoteKey(fs.AnchorOfNote(n.Ino))
	if hasOwn, err := exists(t.v, key); hasOwn || err != nil {
		return err
	}

	t.set(key, old.anchor.Append(nil))
	t.set(NoteKey(fs.AnchoredNote(old.anchor.ID)), fs.AppendUint(nil, n.Ino))
	old.anchor = nil
	return nil
}

// mayPassAnchor keeps another user from publishing a private file, by moving it over one that has a
// link. A colleague's editor saves a file of his own over one that he could also have overwritten.
func (t *txn) mayPassAnchor(old, n *inode) (bool, error) {
	if old.UID == n.UID {
		return t.mayContinue(old, n)
	}
	if t.tx.Cred.UID != n.UID {
		return false, nil
	}
	err := Access(t.v, &old.Attr, &t.tx.Cred, MayWrite)
	if fs.KindOf(err) == fs.KindAccess {
		return false, nil
	}
	return err == nil, err
}
