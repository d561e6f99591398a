package host

import (
	"errors"
	"fmt"
	iofs "io/fs"
	"path"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/internal/result"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// A file that leaves a closed folder gains no reader; see result.Deriver.Guard.

// Rename implements wake.Host. If the function cannot close a file that leaves a closed folder, the
// file is copied and removed, as mv does between two disks.
func (h *Host) Rename(old, name string) error {
	err := h.RenameItself(old, name)
	if !errors.Is(err, result.ErrUnguarded) {
		return err
	}
	if a, statErr := h.Stat(old, false); statErr != nil || a.Mode.IsDir() {
		return h.explainUnguarded(old, name, err)
	}
	return h.moveByCopy(old, name)
}

// RenameItself implements command.Host.
func (h *Host) RenameItself(old, name string) error { return h.guard(old, name, h.rename) }

// MoveGuarded implements wake.Host.
func (h *Host) MoveGuarded(old, name string) error {
	return h.deriver().WithParents(name, func() error { return h.RenameItself(old, name) })
}

// Link implements wake.Host. A function that has read two files, and puts a link to one in place of
// the other, has found them equal. The readers of the other file then learn nothing new.
func (h *Host) Link(old, name string) error {
	if h.inputs.inodes[h.outputs.earlier[name]] && h.inputs.paths[old] {
		return h.link(old, name)
	}
	return h.explainUnguarded(old, name, h.guard(old, name, h.link))
}

// guard calls move, which is a rename or a link. The function's state keeps no reader out, and
// neither does the folder in which the call has written a file, since finish decides about that.
func (h *Host) guard(old, name string, move func(old, name string) error) error {
	isExempt := h.inWork(old) || h.inWork(name) || h.own.has(old) || h.inState(old) || h.publishes(name)
	if isExempt || path.Dir(h.paths.present(old)) == path.Dir(h.paths.present(name)) {
		return move(old, name)
	}

	a, err := h.paths.resolveFor(h.ctx, change, old, false)
	if err != nil {
		return toScript(err)
	}
	if out := h.outputs.byIno[a.Ino]; out != nil && out.isFresh && !out.isNamed {
		return move(old, name)
	}
	return h.deriver().Guard(old, name, move)
}

func (h *Host) explainUnguarded(old, name string, err error) error {
	if errors.Is(err, result.ErrUnguarded) {
		h.paths.refused = fmt.Errorf("as %q, more users could read %q, and the function cannot close it; "+
			"copy the content instead, or add //wake:publish %s", name, old, script.QuotePath(path.Dir(name)))
	}
	return err
}

// moveByCopy replaces a regular file with a result of that file at another name.
func (h *Host) moveByCopy(old, name string) error {
	src, a, err := h.OpenForProgram(old, wake.OpenRead, 0)
	if err != nil {
		return err
	}

	dst, err := h.CreateResult(name, []string{old})
	if err == nil {
		_, err = h.Share(dst, src, a.Size)
		err = errors.Join(err, dst.Close())
	}
	if err = errors.Join(err, src.Close()); err == nil {
		err = h.copyDetails(old, name, &a)
	}
	if err != nil {
		return err
	}
	return h.Remove(old)
}

// renew replaces the regular file at name with a new file, which has the permissions of like, and
// its owner and group as far as the function may give them. content may be nil.
func (h *Host) renew(name string, like *result.Inode, content wake.HostFile) (ino fs.Ino, err error) {
	temporary := targetOf(name, fmt.Sprintf(".wakefs-%d.tmp", like.Ino))
	dst, made, err := h.OpenForProgram(temporary, wake.OpenWrite|wake.OpenCreate|wake.OpenExcl, 0o600)
	if err != nil {
		return 0, err
	}
	if content != nil {
		_, err = h.Share(dst, content, like.Size)
	}
	if err = errors.Join(err, dst.Close()); err == nil {
		err = h.resemble(temporary, name, like)
	}
	if err == nil {
		err = h.rename(temporary, name)
	}
	if err != nil {
		return 0, errors.Join(err, h.Remove(temporary))
	}

	out := h.outputs.byIno[fs.Ino(made.Ino)]
	out.hasMode, out.hasOwner = false, false // the function has chosen neither
	out.isReadBack = true                    // nor has it made this file for one of its events
	return out.ino, nil
}

// resemble gives a new file the details of the file at old, and the access of like.
func (h *Host) resemble(name, old string, like *result.Inode) error {
	a := toAttr("", &like.Attr)
	if err := h.copyDetails(old, name, &a); err != nil {
		return err
	}

	change := wake.Change{GID: &like.GID}
	if h.cred.UID == 0 {
		change.UID = &like.UID
	}
	if err := h.SetAttr(name, change); err != nil && !errors.Is(err, iofs.ErrPermission) {
		return err
	}

	made, err := h.Inode(name)
	if err != nil {
		return err
	}
	if made.UID == like.UID && made.GID == like.GID {
		return h.SetACL(name, like.List())
	}
	return h.SetACL(name, like.ListFor(made.UID, made.GID))
}

// copyDetails gives a copy the extended attributes of users, and the times in a.
func (h *Host) copyDetails(from, to string, a *wake.Attr) error {
	names, err := h.ListXattr(from)
	if err != nil {
		return err
	}
	for _, attr := range names {
		if !strings.HasPrefix(attr, "user.") {
			continue
		}
		value, err := h.GetXattr(from, attr)
		if err == nil {
			err = h.SetXattr(to, attr, value, wake.XattrAny)
		}
		if err != nil {
			return err
		}
	}
	return h.SetAttr(to, wake.Change{AccessTime: &a.AccessTime, ModTime: &a.ModTime})
}
