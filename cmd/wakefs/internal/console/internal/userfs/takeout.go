package userfs

import (
	"context"
	"errors"
	"path"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/fs/glob"
)

// A rename leaves nothing in the trash, so a colleague could take files from their owner for good.
// Such a move therefore gives him copies, which share the data, and deletes the originals.

// A domain is the highest folder on a way that belongs to a user, or is shared with a team. Its
// path is empty if there is none.
type domain struct {
	path  string
	owner uint32
}

func (o *op) domainOf(dir string) (domain, error) {
	var way []fs.Attr
	if _, err := o.follow(dir, func(a fs.Attr) { way = append(way, a) }); err != nil {
		return domain{}, err
	}
	var highest domain
	for _, a := range slices.Backward(way[1:]) {
		inherited, err := acl.Read(o.ctx, o.spec, &a, acl.Default)
		if err != nil {
			return domain{}, at(dir, err)
		}
		mayChange := func(e acl.Entry) bool { return e.Named() && e.Perm&PermWrite != 0 }
		if !o.isAdministrators(a.UID) || slices.ContainsFunc(inherited, mayChange) {
			highest = domain{dir, a.UID}
		}
		dir = path.Dir(dir)
	}
	return highest, nil
}

var errForeign = errors.New("it belongs to another user")

// takesOut reports whether a move would take what another user owns out of a domain that is not
// the mover's.
func (m *mover) takesOut(e Entry, source, target *moveFolder) (bool, error) {
	from, to := source.domain, target.domain
	staysWithOwner := from.path == to.path || from.owner == to.owner && !m.isAdministrators(from.owner)
	if m.Cred.UID == 0 || from.path == "" || from.owner == m.Cred.UID || staysWithOwner {
		return false, nil
	}

	var visit func(Entry) error
	visit = func(e Entry) error {
		switch {
		case !m.Controls(&e.Attr):
			return errForeign
		case !e.Attr.IsDir():
			return nil
		}
		return m.Each(m.ctx, e, visit)
	}
	err := visit(e)
	if errors.Is(err, errForeign) {
		return true, nil
	}
	return false, err
}

// takeOut copies a tree to a free path, and notes the originals for removeOriginals.
func (m *mover) takeOut(e Entry, source, target *moveFolder, to string) error {
	if glob.Within(to, fs.ScriptDir) {
		return explainMove(e.Path, to, fs.KindCrossDevice)
	}
	forecast, err := m.Measure(m.ctx, []string{e.Path})
	switch {
	case IsDenied(err) || err == nil && forecast.Restorable() < forecast.Entries():
		return fs.Errorf("move", fs.KindAccess, e.Path, "you may not read or delete all that others have there, "+
			"or the trash would not keep it; ask the owner of its folder to move it")
	case err != nil:
		return err
	case forecast.Entries() > fs.MaxCarried:
		return fs.Errorf("move", fs.KindTooBig, e.Path, "at most %d files and folders of others can leave their "+
			"folder at once; move parts of it, or ask the owner of its folder", fs.MaxCarried)
	}
	if err := m.copyTree(e, source.ino, target.ino, path.Base(to)); err != nil {
		return explainMove(e.Path, to, err)
	}
	return nil
}

// An original is an entry that has been copied.
type original struct {
	Entry
	parent fs.Ino
}

func (m *mover) copyTree(e Entry, from, to fs.Ino, name string) error {
	old := &e.Attr
	create := &fs.Create{Parent: to, Name: name, Mode: old.Mode&fs.ModeType | ownerAll, Rdev: old.Rdev}
	isSymlink := old.Mode&fs.ModeType == fs.ModeSymlink
	var err error
	if isSymlink {
		create.Mode = old.Mode
		if create.Target, err = m.spec.Readlink(m.ctx, old.Ino); err != nil {
			return err
		}
	}
	a, err := m.c.Make(m.ctx, &m.Cred, create)
	switch {
	case err != nil:
	case old.IsDir():
		err = m.Each(m.ctx, e, func(child Entry) error { return m.copyTree(child, old.Ino, a.Ino, path.Base(child.Path)) })
	case old.IsRegular():
		err = m.clone(old.Ino, a.Ino, old.Size)
	}
	m.originals = append(m.originals, original{e, from})
	if err != nil || isSymlink {
		return err
	}

	if err := m.copyAttributes(old, a.Ino, acl.Access, acl.Default); err != nil {
		return err
	}
	if a, err = m.spec.GetAttr(m.ctx, a.Ino); err != nil || a.GID == old.GID {
		return err
	}
	return editACL(func(list acl.List) acl.List { return list.Limit(&a, list, old, m.account) })(m.op, &a)
}

// removeOriginals is like RemoveAll, but stops at what has changed since it was copied.
func (u *FS) removeOriginals(ctx context.Context, originals []original) error {
	for _, e := range originals {
		name := path.Base(e.Path)
		tx := &fs.Tx{
			Time: u.Clock(), Cred: u.Cred, Check: true,
			Pre: []fs.Pre{{Kind: fs.PreEntry, Ino: e.parent, Name: name, Child: e.Attr.Ino}},
			Ops: []fs.Op{&fs.Unlink{Parent: e.parent, Name: name, Dir: e.Attr.IsDir()}},
		}
		if e.Attr.IsRegular() {
			tx.Pre = append(tx.Pre, fs.Pre{Kind: fs.PreData, Ino: e.Attr.Ino, Version: e.Attr.DataVersion})
		}
		limited, cancel := u.WithTimeout(ctx)
		_, err := u.Files.Meta().Propose(limited, tx, fs.Accepted)
		cancel()
		if err == nil {
			continue
		}
		// A function may remove a result with its source.
		if _, gone := u.Stat(ctx, e.Path); !IsMissing(gone) {
			return errors.Join(u.sync(ctx), fs.Errorf("move", fs.KindOf(err), e.Path,
				"all is copied, but this has changed meanwhile and stays; compare it with its copy"))
		}
	}
	return u.sync(ctx)
}
