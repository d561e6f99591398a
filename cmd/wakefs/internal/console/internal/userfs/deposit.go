package userfs

import (
	"context"
	"crypto/rand"
	"path"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/triggers/script"
)

// A Deposit is a file that a stranger adds below a folder. What is in that folder must not show in
// the outcome, so a name that cannot be used, for whatever reason, gives way to a numbered one.
type Deposit struct {
	Upload
	Folder fs.Ino   // it may be renamed while the body arrives
	Names  []string // of the folders below it, and of the file
	Sender string   // see client.Upload
	// Xattr and Value are an extended attribute that the file has when it arrives.
	Xattr, Value string
}

// A Publisher gives a deposit's content a name as a user, in one Tx with a note, and returns the
// path. After KindConflict it may be called again.
type Publisher func(ctx context.Context, user *FS, note *fs.PutNote) (string, error)

// ErrScripts is the error for a folder in which a deposit would deploy code.
var ErrScripts = fs.Errorf("", fs.KindInvalid, "",
	"files in %s are run as functions; choose another folder", fs.ScriptDir)

// CheckDepositFolder returns an error unless the user may add files to a folder.
func (u *FS) CheckDepositFolder(ctx context.Context, folder string) error {
	if err := u.writable(folder, true); err != nil {
		return err
	}
	dir, err := u.Stat(ctx, folder)
	if err == nil {
		_, err = u.planDeposit(ctx, &Deposit{Folder: dir.Ino, Names: []string{"file"}})
	}
	return err
}

// CheckDeposit returns the error that Deposit would return now.
func (u *FS) CheckDeposit(ctx context.Context, d *Deposit) error {
	room, err := u.planDeposit(ctx, d)
	if err == nil && d.Size > max(room, 0) {
		return fs.KindQuota
	}
	return err
}

// planDeposit tries a deposit without its content, and returns the size that quotas allow.
func (u *FS) planDeposit(ctx context.Context, d *Deposit) (room int64, err error) {
	// A full quota must refuse a folder that exists like one that does not.
	if len(d.Names) > 1 {
		if _, err := u.RoomApart(ctx, d); err != nil {
			return 0, err
		}
	}
	return u.tryDeposit(ctx, d)
}

// RoomApart returns the size that quotas allow for a deposit whose folders are all new, as those of
// a Delivery are.
func (u *FS) RoomApart(ctx context.Context, d *Deposit) (int64, error) {
	apart := *d
	apart.Names = append([]string{rand.Text()}, d.Names[1:]...)
	return u.tryDeposit(ctx, &apart)
}

func (u *FS) tryDeposit(ctx context.Context, d *Deposit) (room int64, err error) {
	var p string
	try := func(o *op) (err error) {
		p, err = o.deposit(d, &fs.Commit{})
		return err
	}
	if err := u.retryConflicts(ctx, try); err != nil {
		return 0, err
	}
	return u.room(ctx, p)
}

// Deposit stores the body, and then calls commit with its size. Nothing of it is visible before
// commit has called publish, and nothing stays after an error, unless client.IsUndecided.
func (u *FS) Deposit(ctx context.Context, d *Deposit, commit func(size int64, publish Publisher) error) error {
	room, err := u.planDeposit(ctx, d)
	if err != nil {
		return err
	}

	return u.Files.Upload(ctx, &client.Upload{
		Body: d.Body, Size: d.Size, Room: room, Sender: d.Sender,
		Commit: func(content *client.Content) (fs.Ino, error) {
			data := &fs.Commit{Extents: content.Extents, Stripes: content.Stripes}
			err := commit(content.Size, func(ctx context.Context, user *FS, note *fs.PutNote) (string, error) {
				return user.publishDeposit(ctx, d, data, note)
			})
			return data.Ino, err
		},
	})
}

// publishDeposit makes only one attempt, because a conflict may be that of the note.
func (u *FS) publishDeposit(ctx context.Context, d *Deposit, data *fs.Commit, note *fs.PutNote) (p string, err error) {
	err = u.view(ctx, func(o *op) (err error) {
		if p, err = o.deposit(d, data); err != nil {
			return err
		}
		return o.commitUnchecked(note)
	})
	return p, err
}

// commitUnchecked commits the speculation with further operations that only root may make. The
// speculation has checked the user's permissions for its own.
func (o *op) commitUnchecked(ops ...fs.Op) error {
	tx := o.spec.Tx()
	o.last = append(o.last, ops...)
	if err := o.complete(tx); err != nil {
		return err
	}

	tx.Check = false
	tx.Cred.Process = fs.UnknownProcess
	_, err := o.Files.Meta().Propose(o.ctx, tx, fs.Committed)
	return client.MarkUndecided(err)
}

// A depositBase is the folder below which a stranger adds files.
type depositBase struct {
	path    string
	dir     fs.Attr
	way     []fs.Ino // the folders from the root to the files
	scripts fs.Ino   // from scriptFolder, before any change
}

func (o *op) depositBase(folder fs.Ino) (b depositBase, err error) {
	if b.path, err = o.Files.Meta().Path(o.ctx, folder); err != nil {
		return b, err
	}
	if err := o.writable(b.path, true); err != nil {
		return b, err
	}
	if b.scripts, err = scriptFolder(o.ctx, o.Files); err != nil {
		return b, err
	}

	b.dir, err = o.follow(b.path, func(a fs.Attr) { b.way = append(b.way, a.Ino) })
	switch {
	case IsMissing(err) || err == nil && b.dir.Ino != folder: // it has just been moved
		return b, fs.KindConflict
	case err == nil && !b.dir.IsDir():
		return b, at(b.path, fs.KindNotDir)
	}
	return b, err
}

// avoidScripts returns ErrScripts if the way has the folder of the scripts.
func (o *op) avoidScripts(b *depositBase) (err error) {
	if b.scripts == 0 { // a symbolic link that led nowhere may lead to one of the new folders
		if b.scripts, err = scriptFolder(o.ctx, o.c); err != nil {
			return err
		}
	}
	if slices.Contains(b.way, b.scripts) {
		return ErrScripts
	}
	return nil
}

// deposit creates a file and its folders, and returns its path. It sets data.Ino.
func (o *op) deposit(d *Deposit, data *fs.Commit) (string, error) {
	base, err := o.depositBase(d.Folder)
	if err != nil {
		return "", err
	}

	dir, p, last := base.dir, base.path, len(d.Names)-1
	for _, wanted := range d.Names[:last] {
		var name string
		if name, dir, err = o.depositFolder(dir.Ino, wanted, base.scripts); err != nil {
			return "", at(p, err)
		}
		p = path.Join(p, name)
		base.way = append(base.way, dir.Ino)
	}
	if err := o.avoidScripts(&base); err != nil {
		return "", err
	}

	name, err := o.freeName(dir.Ino, d.Names[last])
	if err != nil {
		return "", at(p, err)
	}
	p = path.Join(p, name)
	return p, o.depositFile(p, d, data)
}

func (o *op) depositFile(p string, d *Deposit, data *fs.Commit) error {
	err := o.put(p, false, func(created fs.Ino, _ bool) error {
		data.Ino = created
		o.last = d.date(created)
		ops := []fs.Op{data}
		if d.Xattr != "" {
			ops = append(ops, &fs.SetXattr{Ino: created, Name: d.Xattr, Value: []byte(d.Value)})
		}
		_, err := o.propose(ops...)
		return err
	})
	if kind := fs.KindOf(err); kind == fs.KindExists || kind == fs.KindIsDir {
		return fs.KindConflict // another writer has just taken the name
	}
	return err
}

// scriptFolder returns the inode to which fs.ScriptDir leads, or 0.
func scriptFolder(ctx context.Context, c *client.Client) (fs.Ino, error) {
	a, err := c.Resolve(ctx, fs.ScriptDir, true)
	switch fs.KindOf(err) {
	case fs.KindNotFound, fs.KindNotDir, fs.KindLoop, fs.KindAccess:
		return 0, nil
	}
	return a.Ino, err
}

// depositFolder returns the first variant of a name that is free, which it creates, or that is a
// folder to which the user may add.
func (o *op) depositFolder(dir fs.Ino, wanted string, scripts fs.Ino) (string, fs.Attr, error) {
	for n := 1; ; n++ {
		name := script.Numbered(wanted, n)
		a, err := o.c.Lookup(o.ctx, dir, name)
		if fs.KindOf(err) == fs.KindNotFound {
			a, err = o.createFolder(dir, name, 0o777)
			return name, a, err
		}
		if err != nil {
			return "", a, err
		}
		if !a.IsDir() || a.Ino == scripts {
			continue
		}

		if mayAdd, err := o.MayEdit(o.ctx, &a); mayAdd || err != nil {
			return name, a, err
		}
	}
}
