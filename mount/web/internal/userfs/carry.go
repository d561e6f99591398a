package userfs

import (
	"path"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

// A leader of release 0.6.0 renames no folder with entries to another quota. So such a folder is
// made anew, its entries are renamed into that, and the old one is removed. The files stay the
// same, and all is part of the move's one Tx.

// maxCarried is how many entries of such folders one move may take.
const maxCarried = 10_000

// An end is a path, with the folder that has its name.
type end struct {
	path  string
	dir   fs.Ino
	isNew bool // the move has made dir, so the user may do all in it
}

func (e end) name() string { return path.Base(e.path) }

func (m *mover) rename(from, to end) error {
	_, err := m.c.Rename(m.ctx, &m.Cred, &fs.Rename{
		Parent: from.dir, Name: from.name(), NewParent: to.dir, NewName: to.name(), NoReplace: true,
	})
	return err
}

// carry moves the entry a, also to another quota. It returns the entry in its new place.
func (m *mover) carry(a fs.Attr, from, to end) (fs.Attr, error) {
	err := m.rename(from, to)
	if IsDenied(err) && to.isNew {
		return a, at(from.path, err)
	}
	isScript := within(to.path, fs.ScriptDir) // the refusal may have another reason there
	if fs.KindOf(err) != fs.KindCrossDevice || !a.IsDir() || isScript {
		return a, explainMove(from.path, to.path, err)
	}
	if err := m.checkNoQuota(from.path, a.Ino); err != nil {
		return a, err
	}

	made, err := m.create(to.dir, to.name(), fs.ModeDir|ownerAll)
	if err != nil {
		return a, explainMove(from.path, to.path, err)
	}
	if err := m.carryEntries(Entry{from.path, a}, Entry{to.path, made}); err != nil {
		return a, err
	}
	if err := m.carryRights(&a, made.Ino); err != nil {
		return a, at(to.path, err)
	}
	if _, err := m.propose(&fs.Unlink{Parent: from.dir, Name: from.name(), Dir: true}); err != nil {
		return a, at(from.path, err)
	}
	return m.spec.GetAttr(m.ctx, made.Ino)
}

// checkNoQuota refuses a folder with a quota, which the new one would lack.
func (m *mover) checkNoQuota(p string, dir fs.Ino) error {
	quotas, err := m.Files.Meta().GetXattr(m.ctx, dir, fs.QuotaXattr)
	if err != nil || len(quotas) == 0 {
		return at(p, err)
	}

	var nearest fs.Quota
	d := fs.Decoder{B: quotas}
	nearest.Decode(&d)
	if nearest.Dir == dir {
		return fs.Errorf("move", fs.KindCrossDevice, p,
			"it has a quota of its own; ask an administrator to remove that first")
	}
	return d.Err
}

// carryEntries empties one folder into another.
func (m *mover) carryEntries(from, to Entry) error {
	entries, err := m.spec.ReadDir(m.ctx, from.Attr.Ino, "", maxCarried+1)
	if err != nil {
		return at(from.Path, err)
	}
	m.carried += len(entries)
	if m.carried > maxCarried {
		return fs.Errorf("move", fs.KindTooBig, m.item,
			"at most %d files and folders can move to another quota at once; move parts of it, or use mv on a mount",
			maxCarried)
	}

	for _, e := range entries {
		source := end{path: path.Join(from.Path, e.Name), dir: from.Attr.Ino}
		target := end{path: path.Join(to.Path, e.Name), dir: to.Attr.Ino, isNew: true}
		if _, err := m.carry(e.Attr, source, target); err != nil {
			return err
		}
	}
	return nil
}

// carryRights makes a new folder like the one that it replaces. Only root can keep another user as
// its owner, so the same ACL might admit others. The folders above do not count, as for any move.
func (m *mover) carryRights(old *fs.Attr, ino fs.Ino) error {
	if err := m.copyAttributes(old, ino, acl.Access, acl.Default); err != nil {
		return err
	}
	if err := m.keepFormerOwner(old, ino); err != nil {
		return err
	}

	made, err := m.spec.GetAttr(m.ctx, ino)
	if err != nil {
		return err
	}
	from, err := acl.ReadBarrier(m.ctx, m.spec, old)
	if err != nil {
		return err
	}
	self, err := acl.ReadBarrier(m.ctx, m.spec, &made)
	if err != nil {
		return err
	}
	if confined := acl.Confine(self, []acl.Barrier{from}, nil, m.account); !slices.Equal(confined.List, self.List) {
		err = m.setACL(&made, acl.Access, confined.List)
	}
	if err != nil || old.Flags&fs.NoDump == 0 {
		return err
	}
	_, err = m.propose(&fs.SetAttr{Ino: ino, Set: fs.SetFlags, Flags: fs.NoDump})
	return err
}
