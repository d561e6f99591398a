package state

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// A confined session's entry among a file's openers is its descriptor. The session gets or widens
// that entry only while the file is inside, and for writing only if its user may change the file.
// Until the session gives the entry up or ends, the file stays usable, whatever happens to its
// names and permissions. As with a local descriptor, that gives no right to a name or a directory.

// openerOf returns a session's entry among the openers of a file. Without one, its use is UseNone.
func openerOf(r kv.Reader, id fs.SessionID, ino fs.Ino) (opener, error) {
	list, err := getOpeners(r, keyOpeners(ino))
	if i := slices.IndexFunc(list, func(o opener) bool { return o.session == id }); i >= 0 {
		return list[i], err
	}
	return opener{session: id, use: fs.UseNone}, err
}

func (o opener) isOpen() bool { return o.use != fs.UseNone }

// Readable reports whether an inode is inside a folder, or a session has it open.
func Readable(r kv.Reader, folder fs.Ino, id fs.SessionID, ino fs.Ino) (bool, error) {
	readable, err := isReadable(r, getterOf(r), folder, id, ino, new(climb))
	return readable, wrapErr("confine", "", err)
}

func isReadable(r kv.Reader, get getter, folder fs.Ino, id fs.SessionID, ino fs.Ino, steps *climb) (bool, error) {
	if inside, err := isInside(r, get, folder, ino, steps.pass); err != nil || inside {
		return inside, err
	}
	o, err := openerOf(r, id, ino)
	return o.isOpen(), err
}

// descriptor returns how the sender of a confined Tx has a file open.
func (t *txn) descriptor(ino fs.Ino) (opener, error) { return openerOf(t.v, t.tx.Session, ino) }

// writesWithin reports whether the Tx is confined, and its sender has a file open for writing.
func (t *txn) writesWithin(n *inode) (bool, error) {
	if t.tx.Within == 0 || !n.IsRegular() {
		return false, nil
	}
	o, err := t.descriptor(n.Ino)
	return o.writes(), err
}

// descriptorAllows reports whether an operation may name a file wherever that is.
func (t *txn) descriptorAllows(op fs.Op, ino fs.Ino) (bool, error) {
	switch op := op.(type) {
	case *fs.Create, *fs.Link, *fs.Unlink, *fs.Rename:
		return false, nil
	case *fs.Clone:
		if ino != op.Dst {
			o, err := t.descriptor(ino)
			return o.isOpen(), err
		}
	}
	o, err := t.descriptor(ino)
	return o.writes(), err
}

// mayUse checks the use that a confined Tx is about to record.
func (t *txn) mayUse(n *inode, next opener) error {
	if t.tx.Within == 0 || !next.isOpen() {
		return nil
	}
	if !next.writes() {
		return t.checkReadable(n.Ino)
	}
	if writes, err := t.writesWithin(n); err != nil || writes {
		return err
	}

	if outside, err := t.isOutside(n.Ino); err != nil || outside {
		return orElse(err, t.refusalFor(n.Ino))
	}
	if shared, err := t.isAlsoOutside(n.Ino); err != nil || shared {
		return orElse(err, fs.KindAccess)
	}
	return t.mayAppend(n)
}

// checkReadable returns KindNotFound unless the sender of a confined Tx may read an inode.
func (t *txn) checkReadable(ino fs.Ino) error {
	readable, err := isReadable(t.v, t.inode, t.tx.Within, t.tx.Session, ino, &t.climbed)
	if err == nil && !readable {
		return fs.KindNotFound
	}
	return err
}

// onlyKeepsOpen reports whether the Tx only records that a file is read, or no longer used.
func (t *txn) onlyKeepsOpen() bool { return t.tx.Within != 0 && t.tx.OnlyRecordsReading() }

// closeOutside applies a Tx that only closes a file that has been moved or linked out, and reports
// whether this is one. It is for a session without a descriptor, such as that of wakefs cp. The
// file's arrival would otherwise wait until the session ends.
func (t *txn) closeOutside() (bool, error) {
	if t.tx.Within == 0 || len(t.tx.Ops) != 1 {
		return false, nil
	}
	op, ok := t.tx.Ops[0].(*fs.Commit)
	if !ok || len(op.Extents) > 0 || op.MinSize > 0 {
		return false, nil
	}
	closes := t.tx.Use == fs.UseNone || t.tx.Use == fs.UseClosing || op.Held && op.Close
	if !closes {
		return false, nil
	}
	if o, err := t.descriptor(op.Ino); err != nil || o.isOpen() {
		return false, err
	}
	outside, err := t.isOutside(op.Ino)
	if err == nil && !outside {
		outside, err = t.isAlsoOutside(op.Ino)
	}
	if err != nil || !outside {
		return false, err
	}

	if held, err := exists(t.v, keyHeld(nil, t.tx.Session, op.Ino)); err != nil || !held {
		return true, err
	}
	n, err := t.file(op.Ino)
	if err != nil {
		return true, err
	}
	return true, t.hold(n, true)
}
