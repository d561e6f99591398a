package host

import (
	"errors"
	iofs "io/fs"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/triggers/internal/result"
	"github.com/wakefs/wakefs/triggers/wake"
)

// CreateResult serves wake.Context.CreateFrom; see result.Deriver.Create.
func (h *Host) CreateResult(name string, from []string) (wake.HostFile, error) {
	create := h.deriver().Create
	if h.inWork(name) {
		create = h.createInWork
	}

	source := h.chooseSource(name, from) // before the result may replace it
	f, err := create(name, from)
	if err == nil {
		h.noteSource(name, source)
		h.noteNamed(name, from)
	}
	return f, err
}

// RestrictResult serves wake.Context.Inherit; see result.Deriver.Restrict.
func (h *Host) RestrictResult(name string, from []string) error {
	restrict := h.deriver().Restrict
	if h.inWork(name) {
		restrict = h.restrictInWork
	}

	err := restrict(name, from)
	if err == nil {
		h.noteSource(name, h.chooseSource(name, from))
		h.noteNamed(name, from)
	}
	return err
}

// SetAccess serves the chmod, chgrp and chown of a command line; see result.Deriver.SetAccess.
func (h *Host) SetAccess(name string, from []string, change wake.Change) (isWhole bool, err error) {
	return h.deriver().SetAccess(name, from, change)
}

func (h *Host) deriver() *result.Deriver {
	d := &result.Deriver{
		Files: h, UID: h.cred.UID, Publishes: h.publishes, DefaultACL: h.defaultAbove, Above: h.above,
	}
	if h.Account != nil {
		d.Account = func(uid uint32) (*fs.Cred, error) {
			cred, err := h.Account(uid)
			if err != nil {
				return nil, errors.Join(wake.ErrIO, err)
			}
			return cred, nil
		}
	}
	return d
}

// Barriers implements result.Files.
func (h *Host) Barriers(source, name string) ([][]result.Inode, error) {
	if h.remembered(source) {
		return h.rememberedBarriers(source, name)
	}
	barriers, err := h.presentBarriers(source, name)
	return [][]result.Inode{barriers}, err
}

// presentBarriers is Barriers for the file that is at source now.
func (h *Host) presentBarriers(source, name string) ([]result.Inode, error) {
	if h.own.has(source) {
		file, err := h.Inode(source)
		return []result.Inode{file}, err
	}
	from, err := h.presentTrail(source)
	if err != nil {
		return nil, toScript(err)
	}
	file, err := h.withACL(from.End())
	if err != nil {
		return nil, toScript(err)
	}
	to := h.trailAbove(name)
	dirs := from[:len(from)-1]
	for i := 0; len(dirs) > 0 && i < len(to) && dirs[0].Ino == to[i].Ino; i++ {
		dirs = dirs[1:]
	}
	barriers := []result.Inode{file}
	for i := range dirs {
		dir, err := h.dirInode(&dirs[i])
		if err != nil {
			return nil, toScript(err)
		}
		barriers = append(barriers, dir)
	}
	return barriers, nil
}

// presentTrail resolves the path of a source, with the permissions that its directories have now.
func (h *Host) presentTrail(source string) (Trail, error) {
	h.cache.forgetLookups()
	return h.paths.Trail(h.ctx, source, true)
}

// Guards is Barriers for programs. Each mode has only what the inode's ACL grants to a whole class.
func (h *Host) Guards(file, other string) ([]wake.Attr, error) {
	barriers, err := h.presentBarriers(file, other)
	if err != nil {
		return nil, err
	}
	guards := make([]wake.Attr, len(barriers))
	for i := range barriers {
		guards[i] = toAttr("", &barriers[i].Attr)
		guards[i].Mode &^= iofs.FileMode(barriers[i].ACL.Denied())
	}
	return guards, nil
}

// Inode implements result.Files.
func (h *Host) Inode(name string) (result.Inode, error) {
	if h.own.has(name) {
		a, err := h.own.stat(name)
		return result.Inode{Attr: fs.Attr{Mode: fromMode(a.Mode), UID: a.UID, GID: a.GID}}, err
	}
	a, err := h.paths.Resolve(h.ctx, name, true)
	if err != nil {
		return result.Inode{}, toScript(err)
	}
	n, err := h.inode(a.Ino)
	return n, toScript(err)
}

// inode reads the attributes and the ACL of an inode, which become a precondition of the call.
func (h *Host) inode(ino fs.Ino) (result.Inode, error) {
	a, err := h.c.GetAttr(h.ctx, ino)
	if err != nil {
		return result.Inode{}, err
	}
	return h.withACL(a)
}

// withACL is inode for attributes that have just been read.
func (h *Host) withACL(a fs.Attr) (result.Inode, error) {
	h.reads.Saw(&a)
	list, err := acl.Read(h.ctx, h.spec, &a, acl.Access)
	h.reads.SawACL(a.Ino, list)
	return result.Inode{Attr: a, ACL: list}, err
}

// dirInode returns a directory with its ACL. The transaction would make the directory's version a
// precondition, so that every upload into a closed folder would repeat the calls on its neighbors.
// Like the mode, the ACL is therefore read without one, unless the call may have changed it.
func (h *Host) dirInode(dir *fs.Attr) (result.Inode, error) {
	if !dir.HasXattr {
		return result.Inode{Attr: *dir}, nil
	}
	if h.setDirACL {
		return h.inode(dir.Ino)
	}
	list, err := acl.Read(h.ctx, h.meta, dir, acl.Access)
	var now fs.Attr
	if err == nil {
		now, err = h.meta.GetAttr(h.ctx, dir.Ino)
	}
	sameAttr := err == nil && now.Mode == dir.Mode && now.UID == dir.UID && now.GID == dir.GID
	fitsMode := list == nil || list.Mode() == dir.Mode&0o777
	if !sameAttr || !fitsMode { // the call has made or changed it, or another change is under way
		return h.inode(dir.Ino)
	}
	return result.Inode{Attr: *dir, ACL: list}, nil
}

// above returns the directory of a file.
func (h *Host) above(name string) (result.Inode, error) {
	dir, _, err := h.paths.Parent(h.ctx, name)
	if err != nil {
		return result.Inode{}, toScript(err)
	}
	n, err := h.dirInode(&dir)
	return n, toScript(err)
}

// defaultAbove returns the directory of a file, with its default ACL in place of the other. As in
// dirInode, that is no precondition.
func (h *Host) defaultAbove(name string) (result.Inode, error) {
	dir, _, err := h.paths.Parent(h.ctx, name)
	if err != nil || !dir.HasXattr {
		return result.Inode{}, toScript(err)
	}

	var from acl.Source = h.meta
	if _, isOwn := h.cache.made[dir.Ino]; isOwn || h.setDirACL {
		from = h.spec
	}
	list, err := acl.Read(h.ctx, from, &dir, acl.Default)
	return result.Inode{Attr: dir, ACL: list}, toScript(err)
}

// SetACL implements result.Files.
func (h *Host) SetACL(name string, list acl.List) error {
	return h.setXattr(name, &fs.SetXattr{Name: acl.Access, Value: list.Bytes()})
}

// MakeDir creates one directory as mkdir(1) does with a umask of 022, so that a default ACL decides
// who may change it. With forResult, it is MakeResultDir.
func (h *Host) MakeDir(name string, forResult bool) error {
	if forResult && !h.inWork(name) {
		return h.MakeResultDir(name)
	}
	return h.mkdir(name, 0o777, 0o022)
}

// MakeResultDir implements result.Files.
func (h *Host) MakeResultDir(name string) error {
	return h.atNew(makeDir, name, func(parent fs.Ino, base string) error {
		dir, err := h.c.GetAttr(h.ctx, parent)
		if err != nil {
			return err
		}
		above, err := h.dirInode(&dir)
		if err != nil {
			return err
		}
		isRoot := h.cred.UID == 0
		sameGroup := isRoot || dir.Mode&fs.ModeSetGID != 0 || dir.GID == h.cred.GID
		umask := result.DirUmask(&above, sameGroup)
		a, err := h.c.Make(h.ctx, &h.cred, &fs.Create{Parent: parent, Name: base, Mode: fs.ModeDir | 0o777, Umask: umask})
		if err != nil {
			return err
		}
		if isRoot && (a.UID != dir.UID || a.GID != dir.GID) {
			a, err = h.c.SetAttr(h.ctx, &h.cred, &fs.SetAttr{Ino: a.Ino, Set: fs.SetUID | fs.SetGID, UID: dir.UID, GID: dir.GID})
			if err != nil {
				return err
			}
		}
		h.reads.Made(parent, base, &a)
		return nil
	})
}
