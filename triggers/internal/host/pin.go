package host

import (
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

// A new file inherits the default ACL that its directory has at the commit, which may name readers
// whom Guards has not seen. A precondition on the directory would make all calls that write there
// conflict. So once a call has a source that only a group may read, its Tx sets the ACL of each new
// file to what the call has seen.
type pinnedACLs struct {
	needed  bool
	pending []fs.Ino // new files whose ACLs are not yet set
}

// pinACLs sets the ACLs of the new files, if that is needed.
func (h *Host) pinACLs() error {
	if !h.acls.needed {
		return nil
	}
	for _, ino := range h.acls.pending {
		err := h.pinACL(ino)
		gone := fs.KindOf(err) == fs.KindNotFound
		if err != nil && !gone {
			return err
		}
	}
	h.acls.pending = nil
	return nil
}

func (h *Host) pinACL(ino fs.Ino) error {
	a, err := h.spec.GetAttr(h.ctx, ino)
	if err != nil || a.Nlink == 0 {
		return err
	}
	list, err := acl.Read(h.ctx, h.spec, &a, acl.Access)
	if fs.KindOf(err) == fs.KindAccess { // not even its owner may read it
		list, err = nil, nil
	}
	if err != nil {
		return err
	}
	if list == nil {
		list = acl.FromMode(a.Mode)
	}
	return h.c.SetXattr(h.ctx, &h.cred, &fs.SetXattr{Ino: ino, Name: acl.Access, Value: list.Bytes()})
}
