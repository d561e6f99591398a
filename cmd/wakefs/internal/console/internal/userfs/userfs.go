// Package userfs is the file system as one user of the console may see and change it.
//
// Each operation runs in a speculation with the user's identity, so the metadata service checks
// permissions as it does for a function, also in the past. A change is one Tx, and starts over if
// what it has read has changed. On top of that, an access key's grant limits the folders in /.
// Symbolic links are never followed, because one could lead out of the grant. The one exception to
// the user's identity is a change of shares, which authority.go and takeout.go check instead.
//
// Paths must be absolute and clean.
//
// An ACL entry with only --x counts as a passage. It names the guest's own group if she has one, so
// her login on a mount needs that group too. What a move or a seal has closed opens only by a new
// share, and such a move has no undo. Saving a shared folder's permissions also decides whether
// everybody may read its new files. A folder's new owner takes the former owner's place in its
// ACLs.
//
// What an administrator creates belongs to the node's user, as does a restored copy that its former
// owner may no longer read. A new version has the time of its upload. The trash does not list a
// file whose name another has now, or that a new version has replaced.
package userfs

import (
	"context"
	"errors"
	"path"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/glob"
)

// Past and Trash are the folders of the snapshots and of the deleted files.
const (
	Past  = "/" + fs.PastName
	Trash = Past + "/" + fs.TrashName
)

// MaxPath is the length of the longest path, in bytes, as for a program on a mount.
const MaxPath = 4096

const umask = 0o022

// FS is one user's view. It is safe for concurrent use.
type FS struct {
	Files *client.Client // has a session of the console's own
	Clock func() int64   // ns since the Unix epoch
	// WithTimeout limits how long an operation waits for the metadata.
	WithTimeout func(context.Context) (context.Context, context.CancelFunc)

	Cred fs.Cred
	// Owner gets what Cred creates, if that is root.
	Owner fs.Cred
	// Grants reports whether the user may enter a folder in /. If it is nil, there is no limit.
	Grants func(name string) bool
	// Accounts returns the users whose groups are known. It may be nil.
	Accounts func() []fs.Cred
	// IsHome reports whether a path is a user's home, which no share takes from her. It may be nil.
	IsHome func(p string) bool
	// Undoing keeps restored files open to their former owners; see keepFormerOwner.
	Undoing bool
	// Replacing has the present files that a restoration may replace; see Changed.
	Replacing map[fs.Ino]bool

	// These are set only in the copy that one restoration uses.
	pins        trashPins
	pastFolders map[fs.Ino][]acl.Barrier // from barriersOf
}

// InPast reports whether a path is that of a snapshot or the trash, or below one.
func InPast(p string) bool { return glob.Within(p, Past) }

// Present returns the path that a path in the past stands for.
func Present(p string) string {
	if !InPast(p) {
		return p
	}
	_, rest, _ := strings.Cut(strings.TrimPrefix(p[len(Past):], "/"), "/")
	return "/" + rest
}

// Granted reports whether the grant covers a path. It says nothing about permissions.
func (u *FS) Granted(p string) bool {
	top, _, _ := strings.Cut(strings.TrimPrefix(Present(p), "/"), "/")
	return u.Grants == nil || top == "" || u.Grants(top)
}

// covers is like Granted for something that exists or is about to. A grant names only folders. The
// folder of unfinished uploads is hidden, as on a mount.
func (u *FS) covers(p string, isDir bool) bool {
	if Present(p) == fs.UploadDir {
		return false
	}

	fileAtTop := !isDir && path.Dir(Present(p)) == "/"
	if fileAtTop && u.Grants != nil {
		return false
	}
	return u.Granted(p)
}

func notGranted(p string) error {
	return fs.Errorf("", fs.KindAccess, p, "your key is not valid for this folder; ask an administrator for another")
}

func tooLong(p string) error {
	return fs.Errorf("", fs.KindNameTooLong, p[:60]+"…", "a path can have at most %d bytes", MaxPath)
}

// An op is one attempt of an operation.
type op struct {
	*FS
	ctx  context.Context
	spec fs.Speculation
	c    *client.Client // of spec
	// finish, if set, edits the speculation's Tx before it is committed.
	finish func(*fs.Tx) error
	last   []fs.Op // are appended to the Tx after that

	successions []succession // see tokens.go
}

// view calls f with a new speculation.
func (u *FS) view(ctx context.Context, f func(*op) error) error {
	ctx, cancel := u.WithTimeout(ctx)
	defer cancel()
	o := client.Options{Meta: u.Files.Meta(), Stripes: u.Files.Stripes(), Clock: u.Clock}
	return client.Speculate(ctx, o, u.Cred, func(spec fs.Speculation, c *client.Client) error {
		return f(&op{FS: u, ctx: ctx, spec: spec, c: c})
	})
}

// change calls f with a new speculation, and commits that.
func (u *FS) change(ctx context.Context, f func(*op) error) error {
	return u.commit(ctx, fs.Committed, f)
}

// commit is like change, but returns at the stage that wait names.
func (u *FS) commit(ctx context.Context, wait fs.Wait, f func(*op) error) error {
	return u.retryConflicts(ctx, func(o *op) error {
		if err := f(o); err != nil {
			return err
		}
		tx := o.spec.Tx()
		if err := o.complete(tx); err != nil {
			return err
		}
		if _, err := u.Files.Meta().Propose(o.ctx, tx, wait); err != nil {
			return client.MarkUndecided(err)
		}
		return o.handOverTokens()
	})
}

// complete applies finish and last to the speculation's Tx.
func (o *op) complete(tx *fs.Tx) error {
	if len(tx.Ops) == 0 { // a Tx that could not be fetched only conflicts
		return nil
	}
	if o.finish != nil {
		if err := o.finish(tx); err != nil {
			return err
		}
	}
	tx.Ops = append(tx.Ops, o.last...)
	return nil
}

// retryConflicts is like view, but starts over if f returns KindConflict.
func (u *FS) retryConflicts(ctx context.Context, f func(*op) error) error {
	return client.RetryConflicts(func() error { return u.view(ctx, f) })
}

// at adds a path to an error of the metadata service.
func at(p string, err error) error {
	if kind := fs.KindOf(err); err != nil && kind != fs.KindOther && !client.IsUndecided(err) {
		var e *fs.Error
		if !errors.As(err, &e) || !strings.HasPrefix(e.Path, "/") {
			return fs.E("", kind, p, nil)
		}
	}
	return err
}

// resolve returns the attributes of a path.
func (o *op) resolve(p string) (fs.Attr, error) { return o.follow(p, func(fs.Attr) {}) }

// follow is like resolve, and calls step for the root and each name of the path.
func (o *op) follow(p string, step func(fs.Attr)) (fs.Attr, error) {
	if !o.Granted(p) {
		return fs.Attr{}, notGranted(p)
	}
	if len(p) > MaxPath {
		return fs.Attr{}, tooLong(p)
	}
	a, err := o.spec.GetAttr(o.ctx, fs.RootIno)
	if err != nil {
		return fs.Attr{}, at(p, err)
	}
	step(a)
	end := -1 // of the name in p
	for name := range strings.SplitSeq(p, "/") {
		end += 1 + len(name)
		if name == "" {
			continue
		}
		if !a.IsDir() {
			return a, at(p, fs.KindNotDir)
		}
		a, err = o.lookupPinned(a.Ino, name, o.pins[p[:end]])
		if err != nil {
			return a, at(p, err)
		}
		step(a)
	}
	if !o.covers(p, a.IsDir()) {
		return fs.Attr{}, notGranted(p)
	}
	return a, nil
}

// readable resolves a regular file that the user may read.
func (o *op) readable(p string) (fs.Attr, error) {
	a, err := o.resolve(p)
	switch {
	case err != nil:
		return a, err
	case a.IsDir():
		return a, at(p, fs.KindIsDir)
	case !a.IsRegular():
		return a, fs.Errorf("open", fs.KindInvalid, p, "it is not a regular file")
	}
	_, _, err = o.spec.Extents(o.ctx, a.Ino, 0, 1)
	return a, at(p, err)
}

// propose applies operations to the speculation.
func (o *op) propose(ops ...fs.Op) (fs.Result, error) {
	return o.spec.Propose(o.ctx, &fs.Tx{Ops: ops}, fs.Accepted)
}
