package mount

import (
	"context"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
)

// killPriv clears setuid and setgid before an unprivileged caller changes a file's content, and
// invalidates the kernel's cached mode. The change itself removes security.capability, for any
// caller.
func (m *Mount) killPriv(ctx context.Context, h *gofuse.InHeader, ino fs.Ino) error {
	a, err := m.c.Meta().GetAttr(ctx, ino)
	if err != nil || a.Mode&(fs.ModeSetUID|fs.ModeSetGID) == 0 {
		return err
	}
	op := &fs.SetAttr{Ino: ino, Set: fs.SetKillPriv}
	// not group-executable, so members of the group keep the bit
	if a.Mode&(fs.ModeSetGID|0o010) == fs.ModeSetGID {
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

// killPrivOf is like killPriv, for requests in which the kernel does not say whether the caller may
// keep the bits.
func (m *Mount) killPrivOf(ctx context.Context, h *gofuse.InHeader, ino fs.Ino) error {
	if h.Uid == 0 {
		return nil
	}
	return m.killPriv(ctx, h, ino)
}

// stillOwner refuses an owner-only change if another mount has changed the file's owner. For chmod,
// chown, utimes and ACLs, the kernel checks its cached owner even after an invalidation
// (setattr_prepare in fs/attr.c).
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
