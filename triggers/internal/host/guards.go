package host

import (
	iofs "io/fs"
	"path"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/triggers/wake"
)

// Guards returns the attributes of source, followed by those of the folders that restrict access
// to it but would not restrict access to result. Package wake derives a result's permissions from
// them. Results get no ACL, so each mode has only what the inode's ACL grants to a whole class.
func (h *Host) Guards(source, result string) ([]wake.Attr, error) {
	from, err := h.paths.Trail(h.ctx, source, true)
	if err != nil {
		return nil, toScript(err)
	}
	// The function depends on the source's attributes, so they become a precondition.
	file, err := h.c.GetAttr(h.ctx, from.End().Ino)
	if err != nil {
		return nil, toScript(err)
	}
	h.reads.Saw(&file)
	to, err := h.paths.Trail(h.ctx, path.Dir(result), true)
	if err != nil && fs.KindOf(err) != fs.KindNotFound {
		to = nil // no folder counts as shared; writing the result reports the error
	}
	folders := from[:len(from)-1]
	for len(folders) > 0 && len(to) > 0 && folders[0].Ino == to[0].Ino {
		folders, to = folders[1:], to[1:]
	}
	var guards []wake.Attr
	for i, a := range append(Trail{file}, folders...) {
		guard := toAttr("", &a)
		denied, err := h.deniedByACL(&a)
		if err != nil {
			return nil, toScript(err)
		}
		guard.Mode &^= denied
		if i == 0 || guard.Mode&0o011 != 0o011 {
			guards = append(guards, guard)
		}
	}
	return guards, nil
}

// deniedByACL returns the group and other bits that an inode's ACL denies to some user of that
// class. With an ACL the group bits of a mode are its mask, not what the group may do.
func (h *Host) deniedByACL(a *fs.Attr) (iofs.FileMode, error) {
	list, err := acl.Read(h.ctx, h.spec, a, acl.Access)
	if fs.KindOf(err) == fs.KindAccess { // it may deny anything
		return 0o077, nil
	}
	h.reads.SawACL(a.Ino, list)
	return iofs.FileMode(list.Denied()), err
}
