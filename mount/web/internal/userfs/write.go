package userfs

import (
	"cmp"
	"context"
	"errors"
	"io"
	"path"
	"strings"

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
		if a, err = o.mkdirAll(path.Dir(p)); err == nil {
			a, err = o.createFolder(a.Ino, path.Base(p), 0o777)
		}
	} else if err == nil && !a.IsDir() {
		err = fs.KindNotDir
	}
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
	return run(ctx, func(o *op) error { _, err := o.mkdirAll(p); return err })
}

// put creates a file and its folders. fill gives it its content while it has no name yet.
func (o *op) put(p string, replace bool, fill func(fs.Ino) error) error {
	if err := o.writable(p, false); err != nil {
		return err
	}
	dir, err := o.mkdirAll(path.Dir(p))
	if err != nil {
		return err
	}
	_, err = o.c.Lookup(o.ctx, dir.Ino, path.Base(p))
	if err == nil && !replace {
		return fs.Errorf("create", fs.KindExists, p, "choose another name, or replace it")
	} else if err != nil && fs.KindOf(err) != fs.KindNotFound {
		return at(p, err)
	}
	a, err := o.create(dir.Ino, "", fs.ModeRegular|0o666)
	if err == nil {
		err = fill(a.Ino)
	}
	if err == nil {
		_, err = o.propose(&fs.Publish{Ino: a.Ino, Parent: dir.Ino, Name: path.Base(p)})
		if fs.KindOf(err) == fs.KindInvalid {
			return fs.Errorf("create", fs.KindInvalid, p, "if the leader runs release 0.2.0, upgrade it first")
		}
	}
	return at(p, err)
}

// CheckPut returns the error that Put would return now for a file of that size.
func (u *FS) CheckPut(ctx context.Context, p string, size int64, replace bool) error {
	err := u.retryConflicts(ctx, func(o *op) error {
		return o.put(p, replace, func(fs.Ino) error { return nil })
	})
	if err != nil {
		return err
	}
	room, err := u.room(ctx, p)
	if err == nil && size > max(room, 0) {
		err = fs.KindQuota
	}
	return at(p, err)
}

// room returns the size that quotas allow for a file.
func (u *FS) room(ctx context.Context, p string) (int64, error) {
	ctx, cancel := u.WithTimeout(ctx)
	defer cancel()
	from, err := fs.AsObjectReader(u.Files.Meta())
	if err != nil {
		return 0, err
	}
	names := strings.Split(p[1:], "/")
	w, err := from.Walk(ctx, &fs.WalkRequest{Cred: u.Cred, Names: names})
	if fs.KindOf(err) == fs.KindUnsupported { // a leader of release 0.2.0 has no quotas either
		return fs.MaxSize, nil
	}
	return client.RoomAt(&w, len(names)), err
}

// Put creates a file with all that r yields, and the folders above it. size is the expected length,
// or -1. Nothing of it is visible before r has ended, and nothing stays after an error of r. A file
// that replaces another gets its permissions; see client.Client.InheritRights.
func (u *FS) Put(ctx context.Context, p string, r io.Reader, size int64, replace bool) error {
	if err := u.CheckPut(ctx, p, size, replace); err != nil {
		return err
	}
	return u.upload(ctx, p, r, size, func(o *op, commit *fs.Commit) error {
		old, missing := o.resolve(p)
		err := o.put(p, replace, func(created fs.Ino) error {
			commit.Ino = created
			_, err := o.propose(commit)
			return err
		})
		if err != nil || fs.KindOf(missing) == fs.KindNotFound {
			return err
		}
		dir, err := o.resolve(path.Dir(p))
		o.finish = func(tx *fs.Tx) error { return u.Files.InheritRights(o.ctx, tx, &dir, &old) }
		return errors.Join(missing, err)
	})
}

// upload stores the data for a path, and then makes the change that gives it to a file. use must
// set Commit.Ino.
func (u *FS) upload(ctx context.Context, p string, r io.Reader, size int64, use func(*op, *fs.Commit) error) error {
	room, err := u.room(ctx, p)
	if err != nil {
		return err
	}
	err = u.Files.Upload(ctx, &client.Upload{
		Body: r, Size: size, Room: room,
		Commit: func(content *client.Content) (fs.Ino, error) {
			commit := &fs.Commit{Extents: content.Extents, Stripes: content.Stripes}
			// It goes on if the browser leaves, so that the outcome is known.
			err := u.change(context.WithoutCancel(ctx), func(o *op) error { return use(o, commit) })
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
	return u.upload(ctx, p, r, size, func(o *op, commit *fs.Commit) error {
		if err := o.writable(p, false); err != nil {
			return err
		}
		a, err := o.readable(p)
		if err == nil && (a.Ino != ino || a.DataVersion != version) {
			return ErrChanged
		}
		if err == nil {
			commit.Ino, commit.Close, commit.KillPriv = ino, true, true
			_, err = o.propose(&fs.SetAttr{Ino: ino, Set: fs.SetSize}, commit)
		}
		return at(p, err)
	})
}

// Rename moves a file or folder to a path that is free.
func (u *FS) Rename(ctx context.Context, from, to string) error {
	return u.change(ctx, func(o *op) error { return o.rename(from, to, map[string]fs.Ino{}) })
}

// Move moves files and folders into a folder in which their names are free: all of them, or none.
func (u *FS) Move(ctx context.Context, paths []string, dir string) error {
	return u.change(ctx, func(o *op) error {
		dirs := map[string]fs.Ino{}
		for _, p := range paths {
			if err := o.rename(p, path.Join(dir, path.Base(p)), dirs); err != nil {
				return err
			}
		}
		return nil
	})
}

// rename moves one name. dirs has the folders that the operation has resolved before.
func (o *op) rename(from, to string, dirs map[string]fs.Ino) error {
	for _, p := range []string{from, to} {
		if err := o.writable(p, true); err != nil {
			return err
		}
		if dir := path.Dir(p); dirs[dir] == 0 {
			a, err := o.resolve(dir)
			if err != nil {
				return err
			}
			dirs[dir] = a.Ino
		}
	}
	rename := &fs.Rename{
		Parent: dirs[path.Dir(from)], Name: path.Base(from),
		NewParent: dirs[path.Dir(to)], NewName: path.Base(to), NoReplace: true,
	}
	a, err := o.spec.Lookup(o.ctx, rename.Parent, rename.Name)
	if err != nil {
		return at(from, err)
	}
	if err := cmp.Or(o.writable(from, a.IsDir()), o.writable(to, a.IsDir())); err != nil {
		return err
	}
	if a.IsDir() && strings.HasPrefix(to, from+"/") {
		return fs.Errorf("move", fs.KindInvalid, from, "a folder cannot be moved into itself")
	}
	_, err = o.c.Rename(o.ctx, &o.Cred, rename)
	if fs.KindOf(err) == fs.KindCrossDevice && !strings.HasPrefix(to+"/", fs.ScriptDir+"/") {
		return fs.Errorf("move", fs.KindCrossDevice, from,
			"a folder cannot move to another quota; make a folder there, and move the files into it")
	} else if fs.KindOf(err) == fs.KindCrossDevice {
		return fs.Errorf("move", fs.KindAccess, from,
			"only files of your own user and groups can be moved into %s; upload a copy instead", fs.ScriptDir)
	}
	if fs.KindOf(err) == fs.KindExists {
		return nameTaken(to)
	}
	return at(to, err)
}
