package userfs

import (
	"cmp"
	"context"
	"errors"
	"io"
	"path"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
)

// writable returns an error unless the grant lets the user change a name.
func (u *FS) writable(p string, isDir bool) error {
	switch {
	case InPast(p):
		return fs.Errorf("change", fs.KindReadOnly, p, "the past cannot be changed")
	case len(p) > MaxPath:
		return tooLong(p)
	case p == "/":
		return fs.Errorf("change", fs.KindInvalid, p, "name a file or folder")
	case !u.covers(p, isDir):
		return notGranted(p)
	}
	return nil
}

// create creates an inode, without a name if that is empty.
func (o *op) create(dir fs.Ino, name string, mode uint32) (fs.Attr, error) {
	a, err := o.c.Make(o.ctx, &o.Cred, &fs.Create{Parent: dir, Name: name, Mode: mode, Umask: umask})
	if err != nil || o.Cred.UID != 0 || o.Owner.UID == 0 {
		return a, err
	}
	set := &fs.SetAttr{Ino: a.Ino, Set: fs.SetUID, UID: o.Owner.UID, GID: o.Owner.GID}
	if a.GID == 0 { // else it is that of a setgid folder
		set.Set |= fs.SetGID
	}
	_, err = o.propose(set)
	return a, err
}

// createFolder creates a folder that a lookup has missed. If another request has created it since,
// the operation starts over.
func (o *op) createFolder(dir fs.Ino, name string, perm uint32) (fs.Attr, error) {
	a, err := o.create(dir, name, fs.ModeDir|perm)
	if fs.KindOf(err) == fs.KindExists {
		err = fs.KindConflict
	}
	return a, err
}

// mkdirAll resolves a folder, and creates it and its parents if they are missing.
func (o *op) mkdirAll(p string) (fs.Attr, error) {
	a, err := o.resolve(p)
	if fs.KindOf(err) == fs.KindNotFound {
		return o.mkdirMissing(p)
	}
	if err != nil {
		return a, err
	}
	if !a.IsDir() {
		return a, at(p, fs.KindNotDir)
	}
	return a, nil
}

// mkdirMissing is mkdirAll for a folder that is missing.
func (o *op) mkdirMissing(p string) (fs.Attr, error) {
	parent, err := o.mkdirAll(path.Dir(p))
	if err != nil {
		return parent, err
	}
	a, err := o.createFolder(parent.Ino, path.Base(p), 0o777)
	return a, at(p, err)
}

// MkdirAll creates a folder and its missing parents, unless it exists.
func (u *FS) MkdirAll(ctx context.Context, p string) error {
	return u.mkdirAllBy(ctx, p, u.change)
}

// CheckMkdirAll returns the error that MkdirAll would.
func (u *FS) CheckMkdirAll(ctx context.Context, p string) error {
	return u.mkdirAllBy(ctx, p, u.retryConflicts)
}

func (u *FS) mkdirAllBy(ctx context.Context, p string, run func(context.Context, func(*op) error) error) error {
	if a, err := u.Stat(ctx, p); err == nil && a.IsDir() {
		return nil
	}
	if err := u.writable(p, true); err != nil {
		return err
	}
	return run(ctx, func(o *op) error {
		_, err := o.mkdirAll(p)
		return err
	})
}

// put creates a file and its folders. fill gives it its content while it has no name yet, and
// learns whether it inherits the owner and the permissions of a file that it replaces. put must be
// the last change to the speculation.
func (o *op) put(p string, replace bool, fill func(created fs.Ino, inherits bool) error) error {
	if err := o.writable(p, false); err != nil {
		return err
	}
	dir, err := o.mkdirAll(path.Dir(p))
	if err != nil {
		return err
	}
	old, err := o.c.Lookup(o.ctx, dir.Ino, path.Base(p))
	if err != nil && fs.KindOf(err) != fs.KindNotFound {
		return at(p, err)
	}
	exists := err == nil
	if exists && !replace {
		return fs.Errorf("create", fs.KindExists, p, "choose another name, or replace it")
	}
	inherits := exists && old.IsRegular()
	if inherits {
		if err := o.checkReplaceable(p, &old); err != nil {
			return err
		}
		o.finish = func(tx *fs.Tx) error { return o.Files.InheritRights(o.ctx, tx, &dir, &old) }
	}
	a, err := o.create(dir.Ino, "", fs.ModeRegular|0o666)
	if err != nil {
		return at(p, err)
	}
	if err := fill(a.Ino, inherits); err != nil {
		return at(p, err)
	}
	_, err = o.propose(&fs.Publish{Ino: a.Ino, Parent: dir.Ino, Name: path.Base(p)})
	return at(p, err)
}

// checkReplaceable returns an error unless the user owns a file or may write to it. Any other user
// would become its owner, although she was meant only to view it.
func (o *op) checkReplaceable(p string, a *fs.Attr) error {
	if o.Controls(a) {
		return nil
	}
	list, err := accessList(o.ctx, o.spec, a)
	if err != nil {
		return at(p, err)
	}
	if !list.Permits(a, &o.Cred, PermWrite) {
		return fs.Errorf("replace", fs.KindAccess, p,
			"choose another name, or ask its owner to let you change it")
	}
	return nil
}

// CheckPut returns the error that Put would return now for a file of that size.
func (u *FS) CheckPut(ctx context.Context, p string, size int64, replace bool) error {
	_, err := u.planPut(ctx, p, size, replace)
	return err
}

// planPut is CheckPut. It also reports whether the file must be rewritten in place, because the
// user may write to it but not to its folder.
func (u *FS) planPut(ctx context.Context, p string, size int64, replace bool) (inPlace bool, err error) {
	err = u.retryConflicts(ctx, func(o *op) error {
		return o.put(p, replace, func(fs.Ino, bool) error { return nil })
	})
	if replace && fs.KindOf(err) == fs.KindAccess {
		inPlace = u.mayRewrite(ctx, p)
	}
	if err != nil && !inPlace {
		return false, err
	}
	room, err := u.room(ctx, p)
	if err != nil {
		return false, at(p, err)
	}
	if size > max(room, 0) {
		return false, at(p, fs.KindQuota)
	}
	return inPlace, nil
}

func (u *FS) mayRewrite(ctx context.Context, p string) bool {
	err := u.retryConflicts(ctx, func(o *op) error {
		a, err := o.rewritable(p)
		if err != nil {
			return err
		}
		_, err = o.propose(&fs.SetAttr{Ino: a.Ino, Set: fs.SetSize})
		return err
	})
	return err == nil
}

// room returns the size that quotas allow for a file.
func (u *FS) room(ctx context.Context, p string) (int64, error) {
	ctx, cancel := u.WithTimeout(ctx)
	defer cancel()
	names := strings.Split(p[1:], "/")
	w, err := u.Files.Meta().Walk(ctx, &fs.WalkRequest{Cred: u.Cred, Names: names})
	return client.RoomAt(&w, len(names)), err
}

// An Upload is the content of a file, as it arrives.
type Upload struct {
	Body     io.Reader
	Size     int64     // the expected length, or -1
	Modified time.Time // zero for the present time
	// Beside gives the file a number if its name is taken: "scan (2).pdf". It then replaces none.
	Beside bool
	// Renew, if set, returns the user's view when the body has ended. Hours may have passed, in which
	// she has left a group or was removed.
	Renew func() (*FS, error)
}

// date returns the operation that gives the upload's time to a file that the same Tx has published,
// or none. A SetAttr would wake the functions that follow attributes a second time.
func (up *Upload) date(ino fs.Ino) []fs.Op {
	if up.Modified.IsZero() {
		return nil
	}
	return []fs.Op{&fs.Commit{Ino: ino, Mtime: cmp.Or(up.Modified.UnixNano(), 1)}} // 0 would mean none
}

func (up *Upload) renewed(u *FS) (*FS, error) {
	if up.Renew == nil {
		return u, nil
	}
	return up.Renew()
}

// Put creates a file with all that the body yields, and the folders above it. Nothing of it is
// visible before the body has ended, and nothing stays after an error of the body. A file that
// replaces another gets its permissions; see client.Client.InheritRights.
func (u *FS) Put(ctx context.Context, p string, up Upload, replace bool) error {
	if up.Beside {
		return u.putBeside(ctx, p, &up)
	}

	inPlace, err := u.planPut(ctx, p, up.Size, replace)
	if err != nil {
		return err
	}
	return u.upload(ctx, p, &up, func(o *op, commit *fs.Commit) error {
		if inPlace {
			return o.putInPlace(p, &up, commit)
		}
		return o.putNew(p, &up, commit, replace)
	})
}

// CheckPutBeside is CheckPut for an Upload with Beside.
func (u *FS) CheckPutBeside(ctx context.Context, p string, size int64) error {
	_, err := u.planPutBeside(ctx, p, size)
	return err
}

// planPutBeside is CheckPutBeside. It also returns the path that the file would get now.
func (u *FS) planPutBeside(ctx context.Context, p string, size int64) (free string, err error) {
	err = u.view(ctx, func(o *op) (err error) {
		free, err = o.freePath(p)
		return err
	})
	if err != nil {
		return "", err
	}
	return free, u.CheckPut(ctx, free, size, false)
}

func (u *FS) putBeside(ctx context.Context, p string, up *Upload) error {
	planned, err := u.planPutBeside(ctx, p, up.Size)
	if err != nil && fs.KindOf(err) != fs.KindExists { // another upload may just have taken that path
		return err
	}

	return u.upload(ctx, planned, up, func(o *op, commit *fs.Commit) error {
		free, err := o.freePath(p)
		if err == nil {
			err = o.putNew(free, up, commit, false)
		}
		if fs.KindOf(err) == fs.KindExists {
			return fs.KindConflict
		}
		return err
	})
}

// freePath returns a path with a variant of its name that is free.
func (o *op) freePath(p string) (string, error) {
	if err := o.writable(p, false); err != nil {
		return "", err
	}
	dir, err := o.resolve(path.Dir(p))
	if fs.KindOf(err) == fs.KindNotFound {
		return p, nil
	}
	if err != nil {
		return "", err
	}

	name, err := o.freeName(dir.Ino, path.Base(p))
	return path.Join(path.Dir(p), name), at(p, err)
}

func (o *op) putNew(p string, up *Upload, commit *fs.Commit, replace bool) error {
	return o.put(p, replace, func(created fs.Ino, _ bool) error {
		commit.Ino = created
		o.last = up.date(created) // getting its name sets the time
		_, err := o.propose(commit)
		return err
	})
}

func (o *op) putInPlace(p string, up *Upload, commit *fs.Commit) error {
	a, err := o.rewritable(p)
	if err != nil {
		return err
	}
	ops := rewriting(a.Ino, commit)
	if o.Controls(&a) && !up.Modified.IsZero() { // only its owner may set the time of a file
		ops = append(ops, &fs.SetAttr{Ino: a.Ino, Set: fs.SetMtime, Mtime: up.Modified.UnixNano()})
	}
	_, err = o.propose(ops...)
	return at(p, err)
}

// upload stores the data for a path, and then makes the change that gives it to a file. use must
// set Commit.Ino.
func (u *FS) upload(ctx context.Context, p string, up *Upload, use func(*op, *fs.Commit) error) error {
	room, err := u.room(ctx, p)
	if err != nil {
		return err
	}
	err = u.Files.Upload(ctx, &client.Upload{
		Body: up.Body, Size: up.Size, Room: room, Sender: client.UserSender(u.Cred.UID),
		Commit: func(content *client.Content) (fs.Ino, error) {
			user, err := up.renewed(u)
			if err != nil {
				return 0, err
			}
			commit := &fs.Commit{Extents: content.Extents, Stripes: content.Stripes}
			// It goes on if the browser leaves, so that the outcome is known.
			err = user.change(context.WithoutCancel(ctx), func(o *op) error { return use(o, commit) })
			return commit.Ino, err
		},
	})
	if fs.KindOf(err) == fs.KindQuota {
		return at(p, err)
	}
	return err
}

// ErrChanged is the error of rewriting a file that somebody else has written.
var ErrChanged = errors.New("the file has changed since it was read")

// Rewrite replaces the content of a file at once, if the path still has that file with that version
// of its data. The file stays the same, and so does its owner, whom a script runs as.
func (u *FS) Rewrite(ctx context.Context, p string, ino fs.Ino, version fs.Version, r io.Reader, size int64) error {
	return u.upload(ctx, p, &Upload{Body: r, Size: size}, func(o *op, commit *fs.Commit) error {
		a, err := o.rewritable(p)
		if err != nil {
			return err
		}
		if a.Ino != ino || a.DataVersion != version {
			return ErrChanged
		}
		_, err = o.propose(rewriting(ino, commit)...)
		return at(p, err)
	})
}

// rewritable resolves a file that the user may read, and that the grant lets her change.
func (o *op) rewritable(p string) (fs.Attr, error) {
	if err := o.writable(p, false); err != nil {
		return fs.Attr{}, err
	}
	return o.readable(p)
}

// rewriting returns the operations that replace all of a file's content.
func rewriting(ino fs.Ino, commit *fs.Commit) []fs.Op {
	commit.Ino = ino
	commit.Close = true
	commit.KillPriv = true
	return []fs.Op{&fs.SetAttr{Ino: ino, Set: fs.SetSize}, commit}
}
