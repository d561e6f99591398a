package host

import (
	"fmt"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

// A leader of release 0.7.0 or earlier lets no function rename a folder with entries to another
// quota. So a call makes such a folder anew, renames the entries into it, and removes the old one.
// A later leader refuses only a folder that is too large, and so does survey.

// A carriedFolder is a folder that is to be made anew.
type carriedFolder struct {
	attr    fs.Attr
	names   []string
	folders map[string]*carriedFolder // by name
}

// carry performs a rename that was refused because it takes a folder to another quota.
func (h *Host) carry(name string, op *fs.Rename) error {
	a, err := h.c.Lookup(h.ctx, op.Parent, op.Name)
	if err != nil {
		return err
	}
	if !a.IsDir() {
		return fs.KindCrossDevice
	}

	room := fs.MaxCarried
	folder, err := h.survey(name, a, &room)
	if err != nil {
		return err
	}

	_, err = h.c.Unlink(h.ctx, &h.cred, op.NewParent, op.NewName, true) // as the rename would
	if err != nil && fs.KindOf(err) != fs.KindNotFound {
		return err
	}

	if err := h.remake(folder, op); err != nil {
		h.halfDone = fmt.Errorf("cannot move %q to another quota: %w", name, toScript(err))
		return err
	}
	return nil
}

// HalfDone returns the error of an operation that has failed after some of its steps, or nil. The
// call must then fail, whatever it has made of the error.
func (h *Host) HalfDone() error { return h.halfDone }

// survey lists a folder and those below it. It refuses before anything has changed if they cannot
// be made anew with the same rights and limits.
func (h *Host) survey(name string, a fs.Attr, room *int) (*carriedFolder, error) {
	refuse := func(reason string) (*carriedFolder, error) {
		h.paths.refused = fmt.Errorf("%q cannot move to another quota: %s; move its files instead", name, reason)
		return nil, fs.KindCrossDevice
	}

	inGroup := a.GID == h.cred.GID || slices.Contains(h.cred.Groups, a.GID)
	if h.cred.UID != 0 && (a.UID != h.cred.UID || !inGroup) {
		return refuse("only a function of root can keep another user or group as its owner")
	}

	limited, err := h.hasQuota(a.Ino)
	if err != nil {
		return nil, err
	}
	if limited {
		return refuse("it has a quota of its own")
	}

	entries, err := h.spec.ReadDir(h.ctx, a.Ino, "", *room+1)
	if err != nil {
		return nil, err
	}
	*room -= len(entries)
	if *room < 0 {
		return refuse(fmt.Sprintf("the move would take more than %d files and folders", fs.MaxCarried))
	}

	folder := &carriedFolder{attr: a, folders: map[string]*carriedFolder{}}
	for _, e := range entries {
		folder.names = append(folder.names, e.Name)
		if !e.Attr.IsDir() {
			continue
		}
		folder.folders[e.Name], err = h.survey(name+"/"+e.Name, e.Attr, room)
		if err != nil {
			return nil, err
		}
	}
	return folder, nil
}

func (h *Host) hasQuota(dir fs.Ino) (bool, error) {
	quotas, err := h.meta.GetXattr(h.ctx, dir, fs.QuotaXattr)
	if fs.KindOf(err) == fs.KindNotFound { // the call has made the folder
		return false, nil
	}
	if err != nil || len(quotas) == 0 {
		return false, err
	}

	var nearest fs.Quota
	d := fs.Decoder{B: quotas}
	nearest.Decode(&d)
	return nearest.Dir == dir, d.Err
}

func (h *Host) remake(old *carriedFolder, op *fs.Rename) error {
	made, err := h.c.Make(h.ctx, &h.cred, &fs.Create{Parent: op.NewParent, Name: op.NewName, Mode: fs.ModeDir | 0o700})
	if err != nil {
		return err
	}

	for _, name := range old.names {
		move := &fs.Rename{Parent: old.attr.Ino, Name: name, NewParent: made.Ino, NewName: name}
		if below := old.folders[name]; below != nil {
			err = h.remake(below, move)
		} else {
			_, err = h.c.Rename(h.ctx, &h.cred, move)
		}
		if err != nil {
			return err
		}
	}

	if err := h.copyAttributes(&old.attr, made.Ino); err != nil {
		return err
	}
	_, err = h.c.Unlink(h.ctx, &h.cred, op.Parent, op.Name, true)
	return err
}

// copyAttributes makes a new folder like the old one. It keeps no ACL that it has inherited.
func (h *Host) copyAttributes(old *fs.Attr, made fs.Ino) error {
	inherited, err := h.spec.ListXattr(h.ctx, made)
	if err != nil {
		return err
	}
	names, err := h.spec.ListXattr(h.ctx, old.Ino)
	if err != nil {
		return err
	}

	var ops []fs.Op
	for _, name := range inherited {
		if name == acl.Access || name == acl.Default {
			ops = append(ops, &fs.SetXattr{Ino: made, Name: name, Flags: fs.XattrRemove})
		}
	}
	for _, name := range names {
		value, err := h.spec.GetXattr(h.ctx, old.Ino, name)
		if err != nil {
			return err
		}
		ops = append(ops, &fs.SetXattr{Ino: made, Name: name, Value: value})
	}
	if old.Flags&fs.NoDump != 0 {
		ops = append(ops, &fs.SetAttr{Ino: made, Set: fs.SetFlags, Flags: fs.NoDump})
	}

	ops = append(ops,
		&fs.SetAttr{Ino: made, Set: fs.SetUID | fs.SetGID, UID: old.UID, GID: old.GID},
		&fs.SetAttr{Ino: made, Set: fs.SetMode | fs.SetMtime, Mode: old.Mode &^ fs.ModeType, Mtime: old.Mtime})
	h.setDirACL = true
	_, err = h.spec.Propose(h.ctx, &fs.Tx{Ops: ops}, fs.Accepted)
	return err
}
