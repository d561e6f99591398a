package userfs

import (
	"context"
	"crypto/sha256"
	"errors"
	"math/rand/v2"
	"path"

	"github.com/wakefs/wakefs/fs"
)

// MaxTree is how many files and folders one removal or restoration may take.
const MaxTree = 100_000

// A Forecast says what RemoveAll would remove, and what of it the user could not restore as it is.
type Forecast struct {
	Tree
	Unkept     int // entries that the flag fs.NoDump keeps out of the trash
	Unreadable int // files that the user may not copy
	Foreign    int // entries that would return as copies, with another owner
	// Digest tells whether the same entries are there at two times.
	Digest [sha256.Size]byte
}

// Restorable returns how many of the entries the user could bring back from the trash.
func (f *Forecast) Restorable() int { return f.Entries() - f.Unkept - f.Unreadable }

// A target is an entry that is to be removed.
type target struct {
	Entry
	parent *fs.Attr
	unkept bool // it has the flag fs.NoDump, or a directory above it has
}

func (t *target) child(e Entry) *target {
	return &target{e, &t.Attr, t.unkept || e.Attr.Flags&fs.NoDump != 0}
}

func (t *target) unlink() fs.Op {
	return &fs.Unlink{Parent: t.parent.Ino, Name: path.Base(t.Path), Dir: t.Attr.IsDir()}
}

// walk calls visit for the paths and all below them, each folder after its entries.
func (u *FS) walk(ctx context.Context, paths []string, visit func(*target) error) error {
	var descend func(*target) error
	descend = func(t *target) error {
		if t.Attr.IsDir() {
			err := u.Each(ctx, t.Entry, func(e Entry) error { return descend(t.child(e)) })
			if fs.KindOf(err) == fs.KindNotFound { // see RemoveAll
				return nil
			}
			isRemovable := IsDenied(err) && u.mayRmdir(ctx, t)
			if err != nil && !isRemovable {
				return err
			}
		}
		return visit(t)
	}
	for _, p := range paths {
		top := new(target)
		err := u.view(ctx, func(o *op) error {
			a, err := o.follow(p, func(a fs.Attr) { top = top.child(Entry{Attr: a}) })
			if err != nil {
				return err
			}
			top.Path = p
			return u.writable(p, a.IsDir())
		})
		if err != nil {
			return err
		}
		if err := descend(top); err != nil {
			return err
		}
	}
	return nil
}

// mayRmdir reports whether a folder is empty and may be removed, which needs no right to read it.
func (u *FS) mayRmdir(ctx context.Context, t *target) bool {
	err := u.view(ctx, func(o *op) error {
		_, err := o.propose(t.unlink())
		return err
	})
	return err == nil
}

// Measure returns what RemoveAll would remove. The error is KindTooBig if that is more than
// MaxTree, and KindAccess if RemoveAll would stop for lack of a permission.
func (u *FS) Measure(ctx context.Context, paths []string) (f Forecast, err error) {
	var editable fs.Ino // the last directory that was checked
	err = u.walk(ctx, paths, func(t *target) (err error) {
		allowed := u.MayRemove(t.parent, &t.Attr)
		if allowed && t.parent.Ino != editable {
			editable = t.parent.Ino
			allowed, err = u.MayEdit(ctx, t.parent)
		}
		switch {
		case err != nil:
			return at(t.Path, err)
		case !allowed:
			return fs.Errorf("delete", fs.KindAccess, t.Path,
				"nothing was deleted; ask the owner of its folder, or an administrator")
		case f.Entries() == MaxTree:
			return fs.Errorf("delete", fs.KindTooBig, paths[0],
				"that is more than %d entries; delete parts of it, or use rm -r on a mount", MaxTree)
		}
		return at(t.Path, u.addToForecast(ctx, &f, t))
	})
	return f, err
}

func (u *FS) addToForecast(ctx context.Context, f *Forecast, t *target) error {
	a := &t.Attr
	f.add(a)
	f.Digest = sha256.Sum256(fs.AppendUint(f.Digest[:], a.Ino))
	if t.unkept {
		f.Unkept++
		return nil
	}
	readable, err := u.permits(ctx, a, PermRead)
	if err != nil {
		return err
	}
	if !readable {
		f.Unreadable++
		return nil
	}
	if u.Controls(a) {
		return nil
	}

	isCopied, err := u.lendsRights(ctx, a, t.Path)
	if isCopied {
		f.Foreign++
	}
	return err
}

// RemoveAll removes files, and folders with all below them. It stops at the first error, and
// returns what it has removed and when. Each name goes in a Tx of its own, as with rm, so that an
// undo can bring back a part.
func (u *FS) RemoveAll(ctx context.Context, paths []string) (gone Tree, during Period, err error) {
	m := u.Files.Meta()
	during.From = u.Clock()
	during.To = during.From
	job := u.Cred
	job.Process = fs.FirstJob + rand.Uint32N(fs.Jobs)
	err = u.walk(ctx, paths, func(t *target) error {
		ctx, cancel := u.WithTimeout(ctx)
		defer cancel()
		during.To = max(during.To, u.Clock()) // the clock may be set back
		tx := &fs.Tx{Time: during.To, Cred: job, Check: true, Ops: []fs.Op{t.unlink()}}
		_, err := m.Propose(ctx, tx, fs.Accepted)
		if fs.KindOf(err) == fs.KindNotFound { // a function may remove a result with its source
			return nil
		}
		if err != nil {
			return at(t.Path, err)
		}
		gone.add(&t.Attr)
		return nil
	})
	return gone, during, errors.Join(err, u.sync(ctx))
}

// sync waits until the changes that were only accepted are committed.
func (u *FS) sync(ctx context.Context) error {
	ctx, cancel := u.WithTimeout(ctx)
	defer cancel()
	return u.Files.Meta().Sync(ctx)
}
