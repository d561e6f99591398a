package state

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// A confined session's entry among a file's openers is its descriptor. The session gets or widens
// that entry only while the file is inside and its user may read the file, and for writing only if
// that user may also change the file.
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

// A Visitor is a confined session.
type Visitor struct {
	Folder  fs.Ino
	Session fs.SessionID
	User    *fs.Cred
}

func visitorOf(tx *fs.Tx) Visitor { return Visitor{tx.Within, tx.Session, &tx.Cred} }

// may is Access, but the owner of an inode may use it whatever its mode; see ownsWithin.
func (v Visitor) may(r kv.Reader, n *inode, mask uint32) (bool, error) {
	if n.UID == v.User.UID {
		return true, nil
	}
	err := Access(r, &n.Attr, v.User, mask)
	if fs.KindOf(err) == fs.KindAccess {
		return false, nil
	}
	return err == nil, err
}

// reaches reports whether an inode is inside, and the user may search all directories above it.
func (v Visitor) reaches(r kv.Reader, get getter, ino fs.Ino, steps *climb) (bool, error) {
	searches := func(dir *inode) (bool, error) {
		if open, err := steps.pass(dir); !open {
			return false, err
		}
		return v.may(r, dir, MayExec)
	}
	inside, err := isInside(r, get, v.Folder, ino, searches)
	if err != nil || !inside {
		return false, err
	}

	err = ascend(v.Folder, get, func(dir *inode) (more bool, err error) {
		if dir.Ino != v.Folder {
			inside, err = searches(dir)
		}
		return inside && dir.Nlink > 0, err
	})
	return inside, unlessNotFound(err)
}

// MayRead returns an error unless the session has an inode open, or its user reaches the inode and
// has the permissions in mask. The error is KindNotFound if the inode is not inside either, and
// otherwise KindAccess. The attributes of the folder itself are readable.
func (v Visitor) MayRead(r kv.Reader, ino fs.Ino, mask uint32) error {
	return wrapErr("confine", "", v.mayRead(r, getterOf(r), ino, mask, new(climb)))
}

func (v Visitor) mayRead(r kv.Reader, get getter, ino fs.Ino, mask uint32, steps *climb) error {
	if ino == v.Folder && mask == 0 {
		return nil
	}
	allowed, err := v.reaches(r, get, ino, steps)
	if allowed && mask != 0 && err == nil {
		var n *inode
		if n, err = get(ino); err == nil {
			// Nothing says in which directory a deleted file was.
			allowed, err = v.may(r, n, mask)
			allowed = allowed && (n.Nlink > 0 || n.UID == v.User.UID)
		}
	}
	if err != nil || allowed {
		return err
	}

	if o, err := openerOf(r, v.Session, ino); err != nil || o.isOpen() {
		return err
	}
	if inside, err := isInside(r, get, v.Folder, ino, new(climb).pass); err != nil || inside {
		return orElse(err, fs.KindAccess)
	}
	return fs.KindNotFound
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
	return orElse(t.checkReadable(n.Ino), t.mayAppend(n)) // any descriptor lets its session read
}

// checkReadable returns an error unless the sender of a confined Tx may read a file.
func (t *txn) checkReadable(ino fs.Ino) error {
	return visitorOf(t.tx).mayRead(t.v, t.inode, ino, MayRead, &t.climbed)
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
