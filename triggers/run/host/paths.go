package host

import (
	"context"
	"fmt"
	iofs "io/fs"
	"path"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/triggers/internal/memfs"
	"github.com/wakefs/wakefs/triggers/wake"
)

// Stat implements wake.Host.
func (h *Host) Stat(name string, follow bool) (wake.Attr, error) {
	return h.stat(name, follow, h.c.GetAttr)
}

// RecentStat is Stat for programs, which look at each file many times, and cannot ask about its
// writers. It does not follow a link, and OpenForWriting is not reliable.
func (h *Host) RecentStat(name string) (wake.Attr, error) { return h.stat(name, false, h.recall) }

// recall returns the attributes that a lookup has just found, unless they may be outdated.
func (h *Host) recall(ctx context.Context, ino fs.Ino) (fs.Attr, error) {
	a, ok := h.cache.attrs[ino]
	if !ok {
		return h.c.GetAttr(ctx, ino)
	}
	err := h.c.Overlay(ctx, &a)
	return a, err
}

func (h *Host) stat(name string, follow bool, getAttr func(context.Context, fs.Ino) (fs.Attr, error)) (wake.Attr, error) {
	if h.inWork(name) {
		return h.workFiles().Stat(name, follow)
	}
	if h.own.has(name) {
		return h.own.stat(name)
	}
	a, err := h.paths.Resolve(h.ctx, name, follow)
	if err != nil {
		return wake.Attr{}, toScript(err)
	}
	// The function depends on the attributes, so they become a precondition.
	if a, err = getAttr(h.ctx, a.Ino); err != nil {
		return wake.Attr{}, toScript(err)
	}
	h.reads.Saw(&a)
	h.appends.noteSize(&a)
	attr := toAttr(path.Base(name), &a)
	attr.OpenForWriting = a.Writing
	return attr, nil
}

// ReadDir implements wake.Host.
func (h *Host) ReadDir(name, after string, limit int) ([]wake.Attr, error) {
	if h.inWork(name) {
		return h.workFiles().ReadDir(name, after, limit)
	}
	if h.own.has(name) {
		return h.own.readDir(name, after, limit)
	}
	dir, err := h.paths.resolveFor(h.ctx, list, name, true)
	if fs.KindOf(err) == fs.KindNotFound {
		h.paths.missed.Keep()
	}
	if err != nil {
		return nil, toScript(err)
	}
	h.reads.Listed(dir.Ino)
	if !dir.IsDir() {
		return nil, wake.ErrNotDir
	}
	put(&h.inputs.listed, name, true)
	entries, err := h.listWhole(dir.Ino, after, limit)
	if err == nil {
		err = h.checkCurrent(name, &dir)
	}
	if err != nil {
		return nil, toScript(err)
	}
	out := make([]wake.Attr, len(entries))
	for i := range entries {
		if err := h.c.Overlay(h.ctx, &entries[i].Attr); err != nil {
			return nil, toScript(err)
		}
		out[i] = toAttr(entries[i].Name, &entries[i].Attr)
	}
	return out, nil
}

// atNew is like at, for a name that is to be created.
func (h *Host) atNew(what access, name string, do func(dir fs.Ino, base string) error) error {
	if name == "/" {
		return iofs.ErrExist
	}
	return h.at(what, name, do)
}

// at calls do with the directory and the last element of a path.
func (h *Host) at(what access, name string, do func(dir fs.Ino, base string) error) error {
	dir, base, err := h.paths.parentFor(h.ctx, what, name)
	if fs.KindOf(err) == fs.KindNotFound {
		h.paths.missed.Below(base)
	}
	if err != nil {
		return toScript(err)
	}
	err = do(dir.Ino, base)
	if fs.KindOf(err) == fs.KindNotFound {
		h.reads.Missed(dir.Ino, base, "")
	}
	return toScript(err)
}

// Mkdir implements wake.Host.
func (h *Host) Mkdir(name string, perm iofs.FileMode) error {
	return h.mkdir(name, fromMode(perm), h.umask)
}

func (h *Host) mkdir(name string, mode, umask uint32) error {
	if h.inWork(name) {
		return h.workFiles().Mkdir(name, toMode(mode&^umask))
	}
	return h.atNew(makeDir, name, func(dir fs.Ino, base string) error {
		a, err := h.c.Make(h.ctx, &h.cred, &fs.Create{Parent: dir, Name: base, Mode: fs.ModeDir | mode, Umask: umask})
		if err == nil {
			h.reads.Made(dir, base, &a)
		}
		if fs.KindOf(err) == fs.KindAccess && h.leadsToState(name) {
			return h.makeState()
		}
		return err
	})
}

// Remove implements wake.Host.
func (h *Host) Remove(name string) error {
	if h.inWork(name) {
		return h.workFiles().Remove(name)
	}
	return h.at(change, name, func(dir fs.Ino, base string) error {
		a, err := h.c.Lookup(h.ctx, dir, base)
		if err != nil {
			return err
		}
		if err := h.checkFile(name, &a, h.mayDestroy); err != nil {
			return err
		}

		_, err = h.c.Unlink(h.ctx, &h.cred, dir, base, a.IsDir())
		if err == nil {
			h.wrote.Remove(name)
			h.outputs.noteUnlinked(name, a.Ino, a.IsRegular())
		}
		return err
	})
}

// rename is rename(2), without the guard of moves.go.
func (h *Host) rename(oldName, newName string) error {
	if h.inWork(oldName) || h.inWork(newName) {
		return h.withinWork((*memfs.FS).Rename, oldName, newName)
	}
	return h.at(change, oldName, func(from fs.Ino, base string) error {
		to, newBase, err := h.paths.parentFor(h.ctx, change, newName)
		if err != nil {
			return err
		}
		if err := h.checkName(oldName, from, base, h.mayUse); err != nil {
			return err
		}
		if err := h.checkName(newName, to.Ino, newBase, h.mayDestroy); err != nil {
			return err
		}

		moved, err := h.c.Lookup(h.ctx, from, base)
		if err != nil {
			return err
		}

		op := &fs.Rename{Parent: from, Name: base, NewParent: to.Ino, NewName: newBase}
		replaced, err := h.c.Rename(h.ctx, &h.cred, op)
		isScript := strings.HasPrefix(newName, fs.ScriptDir+"/") // the refusal has another reason there
		if fs.KindOf(err) == fs.KindCrossDevice && !isScript {
			h.paths.refused = fmt.Errorf("%q cannot move to another quota: the move would take more than %d files "+
				"and folders; move its files instead", oldName, fs.MaxCarried)
		}
		if err == nil {
			h.wrote.Rename(oldName, newName)
			h.outputs.noteUnlinked(newName, replaced.Ino, replaced.IsRegular())
			h.outputs.noteMoved(oldName, newName, &moved)
		}
		return err
	})
}

// Symlink implements wake.Host.
func (h *Host) Symlink(target, name string) error {
	if h.inWork(name) {
		return h.symlinkInWork(target, name)
	}
	return h.atNew(change, name, func(dir fs.Ino, base string) error {
		_, err := h.c.Make(h.ctx, &h.cred, &fs.Create{Parent: dir, Name: base, Mode: fs.ModeSymlink | 0o777, Target: target})
		return err
	})
}

// Readlink implements wake.Host.
func (h *Host) Readlink(name string) (string, error) {
	if h.inWork(name) {
		return h.workFiles().Readlink(name)
	}
	if h.own.has(name) {
		return "", h.own.ifExists(name, iofs.ErrInvalid)
	}
	a, err := h.paths.resolveFor(h.ctx, read, name, false)
	if err != nil {
		return "", toScript(err)
	}
	t, err := h.spec.Readlink(h.ctx, a.Ino)
	return t, toScript(err)
}

// link is link(2), without the guard of moves.go.
func (h *Host) link(oldName, newName string) error {
	if h.inWork(oldName) || h.inWork(newName) {
		return h.withinWork((*memfs.FS).Link, oldName, newName)
	}
	a, err := h.paths.resolveFor(h.ctx, change, oldName, false)
	if err != nil {
		return toScript(err)
	}
	if err := h.checkFile(oldName, &a, h.mayUse); err != nil {
		return toScript(err)
	}
	return h.atNew(change, newName, func(dir fs.Ino, base string) error {
		_, err := h.c.Link(h.ctx, &h.cred, a.Ino, dir, base)
		if err == nil {
			h.outputs.noteLinked(newName, a.Ino)
		}
		return err
	})
}

// SetAttr implements wake.Host.
func (h *Host) SetAttr(name string, ch wake.Change) error {
	if h.inWork(name) {
		return h.workFiles().SetAttr(name, ch)
	}
	a, err := h.paths.resolveFor(h.ctx, change, name, true)
	if err != nil {
		return toScript(err)
	}
	op := &fs.SetAttr{Ino: a.Ino}
	if ch.Mode != nil {
		op.Set, op.Mode = op.Set|fs.SetMode, fromMode(*ch.Mode)
	}
	if ch.UID != nil {
		op.Set, op.UID = op.Set|fs.SetUID, *ch.UID
	}
	if ch.GID != nil {
		op.Set, op.GID = op.Set|fs.SetGID, *ch.GID
	}
	if ch.Size != nil {
		op.Set, op.Size = op.Set|fs.SetSize|fs.SetClose, *ch.Size
	}
	if ch.AccessTime != nil {
		op.Set, op.Atime = op.Set|fs.SetAtime, ch.AccessTime.UnixNano()
	}
	if ch.ModTime != nil && h.touchesMarker(name, &a, *ch.ModTime) {
		op.Set |= fs.SetMtimeNow
	} else if ch.ModTime != nil {
		op.Set, op.Mtime = op.Set|fs.SetMtime, ch.ModTime.UnixNano()
	}
	if _, err = h.c.SetAttr(h.ctx, &h.cred, op); err != nil {
		return toScript(err)
	}
	h.noteChange(name, &a, ch)
	return nil
}

// touchesMarker reports whether a program sets the time of an empty file from before the call to
// the present. As on a mount, that file then arrives again.
func (h *Host) touchesMarker(name string, a *fs.Attr, to time.Time) bool {
	p, out := h.inputs.program, h.outputs.byIno[a.Ino]
	isMarker := a.IsRegular() && a.Size == 0 && (out == nil || !out.isChanged) && !h.isEventFile(name)
	return p != nil && isMarker && to.After(p.began.Add(-time.Second)) && time.Until(to) < time.Second
}

// SetUmask sets the bits that new files and directories lack, unless they inherit a default ACL.
func (h *Host) SetUmask(mask iofs.FileMode) { h.umask = uint32(mask) }

// Lchown gives a symbolic link that a program has created to the owner of its sources.
func (h *Host) Lchown(name string, uid, gid uint32) error {
	if h.inWork(name) {
		return nil
	}
	a, err := h.paths.resolveFor(h.ctx, change, name, false)
	if err == nil {
		_, err = h.c.SetAttr(h.ctx, &h.cred, &fs.SetAttr{Ino: a.Ino, Set: fs.SetUID | fs.SetGID, UID: uid, GID: gid})
	}
	return toScript(err)
}

// GetXattr implements wake.Host.
func (h *Host) GetXattr(name, attr string) ([]byte, error) {
	if h.inWork(name) {
		return h.workFiles().GetXattr(name, attr)
	}
	if h.own.has(name) {
		return nil, h.own.ifExists(name, wake.ErrNoXattr)
	}
	a, err := h.paths.resolveFor(h.ctx, read, name, true)
	if err != nil {
		return nil, toScript(err)
	}
	h.reads.SawXattrs(a.Ino)
	v, err := h.spec.GetXattr(h.ctx, a.Ino, attr)
	return v, toScript(err)
}

// SetXattr implements wake.Host.
func (h *Host) SetXattr(name, attr string, value []byte, flag wake.XattrFlag) error {
	op := &fs.SetXattr{Name: attr, Value: value}
	switch flag {
	case wake.XattrCreate:
		op.Flags = fs.XattrCreate
	case wake.XattrReplace:
		op.Flags = fs.XattrReplace
	}
	return h.setXattr(name, op)
}

// RemoveXattr implements wake.Host.
func (h *Host) RemoveXattr(name, attr string) error {
	return h.setXattr(name, &fs.SetXattr{Name: attr, Flags: fs.XattrRemove})
}

func (h *Host) setXattr(name string, op *fs.SetXattr) error {
	if h.inWork(name) {
		return wake.ErrNotSupported
	}
	a, err := h.paths.resolveFor(h.ctx, change, name, true)
	if err != nil {
		return toScript(err)
	}
	op.Ino = a.Ino
	if a.IsDir() && acl.IsName(op.Name) {
		h.setDirACL = true
	}
	if out := h.outputs.byIno[a.Ino]; out != nil && acl.IsName(op.Name) {
		out.hasMode = true
	}
	err = h.c.SetXattr(h.ctx, &h.cred, op)
	if fs.KindOf(err) == fs.KindRange {
		if len(op.Name) > fs.MaxName {
			return wake.ErrNameTooLong
		}
		return wake.ErrFileTooLarge
	}
	return toScript(err)
}

// ListXattr implements wake.Host.
func (h *Host) ListXattr(name string) ([]string, error) {
	if h.inWork(name) {
		return h.workFiles().ListXattr(name)
	}
	if h.own.has(name) {
		return nil, h.own.ifExists(name, nil)
	}
	a, err := h.paths.resolveFor(h.ctx, read, name, true)
	if err != nil {
		return nil, toScript(err)
	}
	h.reads.SawXattrs(a.Ino)
	names, err := h.spec.ListXattr(h.ctx, a.Ino)
	return names, toScript(err)
}
