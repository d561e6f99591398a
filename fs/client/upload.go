package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

// Upload is the whole content of a file, which arrives as a stream and appears at once.
type Upload struct {
	Body io.Reader
	Size int64 // the expected length, or -1
	Room int64 // the length that quotas allow; see RoomAt
	// Sender names the user or link that sends it. The uploads of one sender share their memory, and
	// cannot take all that of other senders.
	Sender string
	// NoInline keeps even a short body out of the metadata.
	NoInline bool
	// See, if set, is called as for Client.Store.
	See func([]byte)
	// Commit gives the content to a file, and returns that. It passes the error of its Tx through
	// MarkUndecided.
	Commit func(*Content) (fs.Ino, error)
}

// UserSender returns the Upload.Sender of a user, which is the same in S3 and in the console.
func UserSender(uid uint32) string { return fmt.Sprint("user ", uid) }

// Upload stores a body and commits it. It stops reading when the body exceeds its room. Nothing
// stays stored after an error, unless the Tx may still be applied. Errors: KindQuota, and those of
// Store and Upload.Commit.
func (c *Client) Upload(ctx context.Context, u *Upload) error {
	room := max(u.Room, 0)
	if u.Size > room {
		return fs.KindQuota
	}
	see := u.See
	if see == nil {
		see = func([]byte) {}
	}
	began := c.storingNow()
	content, err := c.storeFrom(ctx, u.Sender, LimitReader(u.Body, room, fs.KindQuota), u.Size, !u.NoInline, see)
	if err != nil {
		return err
	}
	if err := c.checkIfLate(ctx, began, &content); err != nil {
		c.Discard(ctx, &content)
		return err
	}
	ino, err := u.Commit(&content)
	if err != nil {
		if !IsUndecided(err) {
			c.Discard(ctx, &content)
		}
		return err
	}
	inline := len(content.Extents) > len(content.Stripes)
	if inline && c.o.Inlined != nil {
		c.o.Inlined(ino)
	}
	return nil
}

// RoomAt returns the length that quotas allow for a file at the end of a path of depth names. A
// file that is there already makes way.
func RoomAt(w *fs.Walk, depth int) int64 {
	if len(w.Steps) > depth && w.Room != fs.MaxSize {
		return w.Room + w.Steps[depth].Attr.Used
	}
	return w.Room
}

// LimitReader returns a reader that fails with err once r has yielded more than n bytes.
func LimitReader(r io.Reader, n int64, err error) io.Reader { return &limitedReader{r, n, err} }

type limitedReader struct {
	r    io.Reader
	left int64
	err  error
}

func (l *limitedReader) Read(p []byte) (int, error) {
	n, err := l.r.Read(p)
	l.left -= int64(n)
	if l.left < 0 {
		return n, l.err
	}
	return n, err
}

// undecidedError is the error of a Tx that may still be applied.
type undecidedError struct{ error }

func (e undecidedError) Unwrap() error { return e.error }

// MarkUndecided marks an error of Propose if the Tx may still be applied. That tells it from a read
// that has timed out.
func MarkUndecided(err error) error {
	if fs.Undecided(err) {
		return undecidedError{err}
	}
	return err
}

// IsUndecided reports whether MarkUndecided has marked an error.
func IsUndecided(err error) bool { return errors.As(err, new(undecidedError)) }

// InheritRights changes a Tx that ends with an fs.Publish in dir, so that the new file gets the
// owner, group, mode and ACL of the regular file old that it replaces. It never gets setuid or
// setgid. A user who may replace old but not write to it becomes the owner, as with `sed -i`.
//
// The caller has checked that tx.Cred may write to dir, because a Tx that keeps another user's
// ownership cannot have Check. Errors: KindPermission; KindConflict if old is gone.
func (c *Client) InheritRights(ctx context.Context, tx *fs.Tx, dir, old *fs.Attr) error {
	list, err := acl.Read(ctx, c.o.Meta, old, acl.Access)
	if fs.KindOf(err) == fs.KindNotFound {
		return fs.KindConflict
	}
	if err != nil {
		return err
	}
	const write = 2
	user := &tx.Cred
	owns := user.UID == 0 || user.UID == old.UID
	mayWrite := owns || list.Permits(old, user, write)
	if !owns && dir.Mode&fs.ModeSticky != 0 && user.UID != dir.UID {
		return fs.KindPermission
	}
	if list == nil {
		list = acl.FromMode(old.Mode)
	}
	last := len(tx.Ops) - 1
	owner := &fs.SetAttr{Ino: tx.Ops[last].(*fs.Publish).Ino, UID: old.UID, GID: old.GID}
	inheritsGroup := dir.Mode&fs.ModeSetGID != 0 && dir.GID == old.GID
	switch {
	case mayWrite:
		owner.Set = fs.SetUID | fs.SetGID
		mayChown := user.UID == 0 || owns && user.Member(old.GID)
		if !mayChown {
			tx.Check = false
			user.Process = fs.UnknownProcess // or history would take old for the server's scratch file
		}
	case user.Member(old.GID):
		owner.Set = fs.SetGID
	case !inheritsGroup:
		list = forAnotherGroup(list)
	}
	tx.Ops = slices.Insert(tx.Ops, last, fs.Op(&fs.SetXattr{Ino: owner.Ino, Name: acl.Access, Value: list.Bytes()}))
	if owner.Set != 0 {
		tx.Ops = slices.Insert(tx.Ops, last+1, fs.Op(owner))
	}
	return nil
}

// forAnotherGroup returns a list by which nobody gains if the file gets another group. The users
// and groups that it names keep what they have.
func forAnotherGroup(list acl.List) acl.List {
	common := uint16(7)
	for _, e := range list.Effective() {
		if e.Tag != acl.Owner && e.Tag != acl.NamedUser {
			common &= e.Perm
		}
	}
	list = list.With(acl.Entry{Tag: acl.OwningGroup, Perm: common})
	return list.With(acl.Entry{Tag: acl.Other, Perm: common})
}
