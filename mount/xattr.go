package mount

import (
	"context"
	"strings"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

// capability is the extended attribute that holds a program's file capabilities.
const capability = "security.capability"

// GetXAttr implements gofuse.RawFileSystem.
func (m *Mount) GetXAttr(_ <-chan struct{}, h *gofuse.InHeader, name string, dest []byte) (uint32, gofuse.Status) {
	r := m.begin("getxattr", h)
	defer r.end()
	if name == capability && m.c.Dirty(fs.Ino(h.NodeId)) {
		return 0, gofuse.ENODATA // committing the buffered writes will remove it
	}
	if name == capability && m.disarms(fs.Ino(h.NodeId)) {
		return 0, gofuse.ENODATA
	}
	if strings.HasPrefix(name, "user.") {
		if err := m.mayNow(r.ctx, h, unix.R_OK); err != nil {
			return 0, m.status("getxattr", h.NodeId, err)
		}
	}
	v, err := m.c.Meta().GetXattr(r.ctx, fs.Ino(h.NodeId), name)
	if err != nil && name == acl.Access { // the kernel asks for it while it walks a path
		return 0, m.staleStatus("getxattr", h.NodeId, err)
	}
	if err != nil {
		return 0, m.status("getxattr", h.NodeId, err)
	}
	return copyOut(dest, v)
}

// ListXAttr implements gofuse.RawFileSystem.
func (m *Mount) ListXAttr(_ <-chan struct{}, h *gofuse.InHeader, dest []byte) (uint32, gofuse.Status) {
	r := m.begin("listxattr", h)
	defer r.end()
	names, err := m.c.Meta().ListXattr(r.ctx, fs.Ino(h.NodeId))
	if err != nil {
		return 0, m.status("listxattr", h.NodeId, err)
	}
	var b []byte
	for _, n := range names {
		if h.Uid != 0 && strings.HasPrefix(n, "trusted.") {
			continue // hidden from this caller
		}
		if n == capability && (m.c.Dirty(fs.Ino(h.NodeId)) || m.disarms(fs.Ino(h.NodeId))) {
			continue // about to be removed
		}
		b = append(append(b, n...), 0)
	}
	return copyOut(dest, b)
}

// copyOut copies v to dest if it fits. It returns the length of v either way.
func copyOut(dest, v []byte) (uint32, gofuse.Status) {
	if len(v) > len(dest) {
		return uint32(len(v)), gofuse.ERANGE
	}
	return uint32(copy(dest, v)), gofuse.OK
}

// SetXAttr implements gofuse.RawFileSystem.
func (m *Mount) SetXAttr(_ <-chan struct{}, in *gofuse.SetXAttrIn, name string, data []byte) gofuse.Status {
	r := m.beginChange("setxattr", &in.InHeader)
	defer r.end()
	if r.settled() {
		return gofuse.OK
	}
	if err := m.mayChangeXattr(r.ctx, &in.InHeader, name); err != nil {
		return m.status("setxattr", in.NodeId, err)
	}
	if mode, ok := plainACL(name, data); ok { // cp and install set the mode this way
		if _, ok := m.c.DeferSetAttr(cred(&in.InHeader),
			&fs.SetAttr{Ino: fs.Ino(in.NodeId), Set: fs.SetMode, Mode: mode}); ok {
			return gofuse.OK
		}
	}
	op := &fs.SetXattr{Ino: fs.Ino(in.NodeId), Name: name, Value: data}
	if in.Flags&unix.XATTR_CREATE != 0 {
		op.Flags |= fs.XattrCreate
	}
	if in.Flags&unix.XATTR_REPLACE != 0 {
		op.Flags |= fs.XattrReplace
	}
	// The kernel sends the flag with a default ACL too, which leaves the mode alone.
	if in.SetXAttrFlags&gofuse.SETXATTR_ACL_KILL_SGID != 0 && name == acl.Access {
		op.Flags |= fs.XattrKillGID
	}
	return m.status("setxattr", in.NodeId, m.c.SetXattr(r.effect(), m.actor(&in.InHeader), op))
}

// mayChangeXattr calls stillOwner for ACLs. For other attributes, the kernel refreshes the inode
// before its check.
func (m *Mount) mayChangeXattr(ctx context.Context, h *gofuse.InHeader, name string) error {
	if !acl.IsName(name) {
		return nil
	}
	return m.stillOwner(ctx, h)
}

// plainACL returns the permission bits of an ACL that has only the owner, group and other entries.
func plainACL(name string, v []byte) (mode uint32, ok bool) {
	if name != acl.Access {
		return 0, false
	}
	list, err := acl.Parse(v)
	if err != nil || !list.Minimal() {
		return 0, false
	}
	return list.Mode(), true
}

// RemoveXAttr implements gofuse.RawFileSystem.
func (m *Mount) RemoveXAttr(_ <-chan struct{}, h *gofuse.InHeader, name string) gofuse.Status {
	r := m.beginChange("removexattr", h)
	defer r.end()
	if r.settled() {
		return gofuse.OK
	}
	if err := m.mayChangeXattr(r.ctx, h, name); err != nil {
		return m.status("removexattr", h.NodeId, err)
	}
	op := &fs.SetXattr{Ino: fs.Ino(h.NodeId), Name: name, Flags: fs.XattrRemove}
	return m.status("removexattr", h.NodeId, m.c.SetXattr(r.effect(), m.actor(h), op))
}
