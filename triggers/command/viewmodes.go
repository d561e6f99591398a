package command

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/triggers/command/internal/sandboxinit"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// A result gets the permissions of its sources. But if a command line closes one to the group or to
// others, by its mode or its umask, it stays closed, as in the terminal. Functions of release 0.8.0
// and earlier may rely on the sources alone, as when they move a file of mktemp into place.
//
// What it sets with chmod, chgrp or chown is applied last, as far as that gives nobody the right to
// read who cannot read the sources.

// closedXattr marks a result that its program has closed. One that is closed only for its sources
// must open again with them.
const closedXattr = "user.wakefs.closed"

// noteMode records the permissions that the program has chosen for a file or directory.
func (v *view) noteMode(n *node, perm fs.FileMode) {
	if !v.isStrict() || !v.typed.choosesModes() {
		return
	}

	n.withheld = 0
	for _, class := range []fs.FileMode{0o070, 0o007} {
		if mayRead := perm&class&0o044 != 0; !mayRead {
			n.withheld |= class &^ perm
		}
	}
}

// noteChosen records a command line's chmod, chgrp or chown. It precedes the change of n.attr.
func (v *view) noteChosen(n *node, in *fuse.SetAttrIn) {
	if v.typed == nil {
		return
	}

	if mode, ok := in.GetMode(); ok {
		perm := fs.FileMode(mode).Perm()
		v.noteMode(n, perm)
		if n.chosen.Mode == nil {
			n.unchosen = n.attr.Mode.Perm()
		}
		// mv gives its copy the mode that it has already, while it is open.
		if v.typed.choosesModes() || perm != n.attr.Mode.Perm() || n.opens == 0 {
			n.chosen.Mode = &perm
		}
		if mode&unix.S_ISGID != 0 && n.attr.Mode.IsDir() && n.created {
			n.chosen.Mode, mode = new(perm|fs.ModeSetgid), mode&^unix.S_ISGID
		}
		if mode&^unix.S_IFMT != uint32(perm) {
			record(&v.misses.access, n.path())
		}
	}

	if v.typed.inImage {
		n.showOwner(in)
		return
	}
	if uid, ok := in.GetUID(); ok {
		chooseID(&n.chosen.UID, uid, v.owner.Uid)
	}
	if gid, ok := in.GetGID(); ok {
		chooseID(&n.chosen.GID, gid, v.owner.Gid)
	}
}

// showOwner carries out a chown in a container. Its users mean nothing in wakefs, so they own files
// only in the view.
func (n *node) showOwner(in *fuse.SetAttrIn) {
	if uid, ok := in.GetUID(); ok && uid != sandboxinit.NoID {
		n.owner.Uid = uid
	}
	if gid, ok := in.GetGID(); ok && gid != sandboxinit.NoID {
		n.owner.Gid = gid
	}
}

// isGivenAway reports whether a user other than root asks for another owner. The kernel leaves that
// check to the view, and cp -p could then not set the permissions of its copy.
func (n *node) isGivenAway(in *fuse.SetAttrIn) bool {
	uid, ok := in.GetUID()
	return ok && in.Caller.Uid != 0 && uid != sandboxinit.NoID && uid != n.owner.Uid
}

// noteMaker shows a new file of a container with the user who has made it.
func (v *view) noteMaker(n *node, h *fuse.InHeader) {
	if v.typed.isInImage() {
		n.owner = h.Owner
	}
}

// chooseID ignores the program's own ID. All files seem to have it, so cp -p and tar ask for it.
func chooseID(chosen **uint32, id, own uint32) {
	if id != own && id != sandboxinit.NoID {
		*chosen = &id
	}
}

// SetXAttr serves only a chown that the init process passes on; see sandboxinit.OwnerXattr.
func (v *view) SetXAttr(cancel <-chan struct{}, in *fuse.SetXAttrIn, name string, value []byte) fuse.Status {
	chown := fuse.SetAttrInCommon{InHeader: in.InHeader, Valid: fuse.FATTR_UID | fuse.FATTR_GID}
	if _, err := fmt.Sscan(string(value), &chown.Uid, &chown.Gid); err != nil || name != sandboxinit.OwnerXattr || v.typed == nil {
		return fuse.ENOTSUP
	}
	return v.SetAttr(cancel, &fuse.SetAttrIn{SetAttrInCommon: chown}, new(fuse.AttrOut))
}

// applyChosen is called when the results have the permissions of their sources.
func (v *view) applyChosen(n *node, isResult bool) error {
	change, p, sources := n.chosen, n.path(), v.sourcesOf(n)
	if !isResult { // it has got its mode at once
		change.Mode, sources = nil, []string{p}
	}
	if change == (wake.Change{}) || p == "" || script.Within(p, wake.WorkDir) {
		return nil
	}

	isOwn := v.layers.InState(p) || n.isLayered() || n.lowerEntry() != nil
	if isOwn || n.missing || n.attr.Mode&fs.ModeSymlink != 0 {
		record(&v.misses.access, p)
		return nil
	}

	isWhole, err := v.call.Host.SetAccess(p, sources, change)
	if !isWhole && err == nil && !isResult && n.chosen.Mode != nil {
		isWhole, err = v.setOwnersBeforeMode(n, change)
	}
	if !isWhole {
		record(&v.misses.access, p)
	} else if v.typed.realHome != "" && os.Geteuid() != 0 && (change.UID != nil || change.GID != nil) {
		record(&v.misses.asRoot, p)
	}
	return err
}

// setOwnersBeforeMode is for an existing file that the program has also closed. Those who could
// read that file before gain nothing by its new owner or group.
func (v *view) setOwnersBeforeMode(n *node, owners wake.Change) (isWhole bool, err error) {
	p := n.path()
	a, err := v.call.Host.Stat(p, false)
	closed := a.Mode &^ fs.ModeType
	if err != nil || n.unchosen&^closed == 0 {
		return false, err
	}

	if err := v.call.Host.SetAttr(p, wake.Change{Mode: new(closed | n.unchosen)}); err != nil {
		return false, err
	}
	isWhole, err = v.call.Host.SetAccess(p, []string{p}, owners)
	return isWhole, errors.Join(err, v.call.Host.SetAttr(p, wake.Change{Mode: &closed}))
}

// recallMode notes the mode of an earlier result that the program overwrites, if it was its choice.
func (v *view) recallMode(n *node) error {
	if n.attr.Mode&0o044 == 0o044 {
		return nil
	}

	_, err := v.call.Host.GetXattr(n.path(), closedXattr)
	if err == nil {
		v.noteMode(n, n.attr.Mode)
	}
	if errors.Is(err, wake.ErrNoXattr) || errors.Is(err, fs.ErrPermission) {
		return nil
	}
	return err
}

// withhold takes from a result what its program has not given.
func (v *view) withhold(n *node) error {
	if n.withheld == 0 || script.Within(n.path(), wake.WorkDir) {
		return nil
	}

	a, err := v.call.Host.Stat(n.path(), false)
	if err == nil && a.Mode.IsRegular() {
		err = v.call.Host.SetXattr(n.path(), closedXattr, nil, 0)
	}
	if err != nil {
		return err
	}
	return v.call.Host.SetAttr(n.path(), wake.Change{Mode: new(a.Mode &^ fs.ModeType &^ n.withheld)})
}
