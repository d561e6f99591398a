package userfs

import (
	"cmp"
	"context"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/fs/glob"
)

// MoveOptions say what a move does about a sealed folder.
type MoveOptions struct {
	Anyway    bool // it also moves what stays open to the folder's guests
	TakesOver bool // TakeOver will follow, and seal what passes to the user
}

// Move moves files and folders to the free paths that target returns: all of them, or none. If a
// new folder is sealed, so are they. If the user may not seal one, the error is an *ExposedError.
// It returns, with their new paths, those that have left a domain; see takeout.go.
func (u *FS) Move(ctx context.Context, paths []string, how MoveOptions, target func(string) string) (left []Entry, err error) {
	var m *mover
	err = u.change(ctx, func(o *op) error {
		m = &mover{op: o, MoveOptions: how, folders: map[string]moveFolder{}}
		for _, p := range paths {
			if err := m.move(p, target(p)); err != nil {
				return err
			}
		}
		if m.exposed.Count > 0 && !how.Anyway {
			return &ExposedError{m.exposed}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return m.left, nil
}

// A mover is one attempt of a move.
type mover struct {
	*op
	MoveOptions
	folders map[string]moveFolder // that it has resolved
	exposed Exposed
	left    []Entry
}

type moveFolder struct {
	ino    fs.Ino
	domain fs.Domain
	seal   *acl.Seal // nil if it has none
	guests []fs.Cred // who have a passage through it, if it has a seal
}

// folderOf returns the folder of a name that is to change.
func (m *mover) folderOf(p string) (moveFolder, error) {
	if err := m.writable(p, true); err != nil {
		return moveFolder{}, err
	}
	dir := path.Dir(p)
	if known, ok := m.folders[dir]; ok {
		return known, nil
	}
	a, err := m.resolve(dir)
	if err != nil {
		return moveFolder{}, err
	}
	seal, err := m.sealOf(&a)
	if err != nil {
		return moveFolder{}, at(dir, err)
	}
	folder := moveFolder{ino: a.Ino, seal: seal}
	if folder.domain, err = m.domainOf(a.Ino); err != nil {
		return moveFolder{}, at(dir, err)
	}
	if seal != nil {
		for _, passage := range seal.Passages() {
			folder.guests = append(folder.guests, m.Colleague(passage).cred)
		}
	}
	m.folders[dir] = folder
	return folder, nil
}

// move moves one name.
func (m *mover) move(from, to string) error {
	source, err := m.folderOf(from)
	if err != nil {
		return err
	}
	target, err := m.folderOf(to)
	if err != nil {
		return err
	}
	a, err := m.spec.Lookup(m.ctx, source.ino, path.Base(from))
	if err != nil {
		return at(from, err)
	}
	if err := cmp.Or(m.writable(from, a.IsDir()), m.writable(to, a.IsDir())); err != nil {
		return err
	}
	if a.IsDir() && strings.HasPrefix(to, from+"/") {
		return fs.Errorf("move", fs.KindInvalid, from, "a folder cannot be moved into itself")
	}
	leaves := !m.isAdministrators(m.Cred.UID) && source.domain.IsLeft(m.Cred.UID, target.domain)
	if leaves {
		m.left = append(m.left, Entry{to, a})
	}
	enters := target.seal != nil && target.ino != source.ino
	if enters { // before the rename does, which knows the groups of no user
		if _, err := m.sealEntry(target.seal, &a); err != nil {
			return at(from, err)
		}
		if a, err = m.spec.GetAttr(m.ctx, a.Ino); err != nil {
			return at(from, err)
		}
	}
	op := &fs.Rename{
		Parent: source.ino, Name: path.Base(from), NewParent: target.ino, NewName: path.Base(to), NoReplace: true,
	}
	if _, err := m.c.Rename(m.ctx, &m.Cred, op); err != nil {
		return explainMove(from, to, err)
	}
	if !enters {
		return nil
	}
	if leaves && m.TakesOver && !hasSeveralNames(&a) {
		if passes, err := m.mayTakeOver(Entry{to, a}); passes || err != nil {
			return at(to, err)
		}
	}
	exposed, err := m.staysOpenIn(&target, &a)
	if exposed {
		m.exposed.add(from)
	}
	return at(to, err)
}

// staysOpenIn seals an entry that has moved into a sealed folder. It reports whether the folder's
// guests can open the entry, and the user cannot change that.
func (m *mover) staysOpenIn(target *moveFolder, a *fs.Attr) (bool, error) {
	exposed, err := m.sealEntry(target.seal, a)
	isSymlink := a.Mode&fs.ModeType == fs.ModeSymlink
	if exposed || err != nil || isSymlink || m.Controls(a) {
		return exposed, err
	}
	list, err := accessList(m.ctx, m.spec, a)
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(target.guests, func(guest fs.Cred) bool {
		return guest.UID != a.UID && list.Permits(a, &guest, PermRead)
	}), nil
}

func explainMove(from, to string, err error) error {
	crosses := fs.KindOf(err) == fs.KindCrossDevice
	switch {
	case crosses && glob.Within(to, fs.ScriptDir):
		return fs.Errorf("move", fs.KindAccess, from,
			"only files of your own user and groups can be moved into %s; upload a copy instead", fs.ScriptDir)
	case crosses:
		return fs.Errorf("move", fs.KindTooBig, from, "at most %d files and folders can move at once to another quota, "+
			"or out of a colleague's or a team's folder; move parts of it", fs.MaxCarried)
	case fs.KindOf(err) == fs.KindQuota:
		return fs.Errorf("move", fs.KindQuota, to, "nothing was moved; make room there, or ask for a larger quota")
	case fs.KindOf(err) == fs.KindExists:
		return nameTaken(to)
	}
	return at(to, err)
}
