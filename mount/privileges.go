package mount

import (
	"context"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
)

// killPriv clears setuid and setgid before a change of a file's content by somebody who may not keep them, and has the
// kernel ask for the mode anew. security.capability goes with the change itself, whoever makes it.
func (m *Mount) killPriv(ctx context.Context, h *gofuse.InHeader, ino fs.Ino) error {
	a, err := m.c.Meta().GetAttr(ctx, ino)
	if err != nil || a.Mode&(fs.ModeSetUID|fs.ModeSetGID) == 0 {
		return err
	}
	op := &fs.SetAttr{Ino: ino, Set: fs.SetKillPriv}
	if a.Mode&(fs.ModeSetGID|0o010) == fs.ModeSetGID { // not executable by the group: its members may keep it
		if !member(h, a.GID) {
			op.Set |= fs.SetKillGroup
		} else if a.Mode&fs.ModeSetUID == 0 {
			return nil
		}
	}
	if _, err = m.c.SetAttr(ctx, cred(h), op); err == nil {
		m.cache.DropAttr(ino)
	}
	return err
}

// killPrivOf is killPriv for requests with which the kernel does not say whether the caller may keep the bits.
func (m *Mount) killPrivOf(ctx context.Context, h *gofuse.InHeader, ino fs.Ino) error {
	if h.Uid == 0 {
		return nil
	}
	return m.killPriv(ctx, h, ino)
}

// stillOwner refuses a change that only the owner may make, if another mount has given the file
// away. For chmod, chown, utimes and ACLs the kernel goes by the owner that it has cached, even
// after an invalidation (setattr_prepare in fs/attr.c).
func (m *Mount) stillOwner(ctx context.Context, h *gofuse.InHeader) error {
	if h.Uid == 0 || !m.shared() {
		return nil
	}
	ino := fs.Ino(h.NodeId)
	if !m.cache.CachedOwner(ino, h.Uid) { // the kernel has allowed it for another reason
		return nil
	}
	a, err := m.c.GetAttr(ctx, ino)
	if err != nil || a.UID == h.Uid || callerOf(h).caps&(1<<unix.CAP_FOWNER) != 0 {
		return err
	}
	return fs.E("setattr", fs.KindPermission, "", nil)
}
