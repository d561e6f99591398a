package mount

import (
	"context"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/mount/internal/kcache"
)

// The kernel checks the permissions that an inode in the past had then. This file has the leader
// check the last ones since, so that chmod also protects a file's history. Nothing invalidates the
// past in the kernel, so a change of permissions takes effect there within kcache.ShortTTL.

// recentAttr is the result of a GetAttr.
type recentAttr struct {
	attr fs.Attr
	at   time.Time
}

// pastDirAttr returns the attributes of a directory in the past. Each lookup in it and each entry
// of its listing needs them, so the last result is reused for a moment.
func (m *Mount) pastDirAttr(ctx context.Context, dir fs.Ino) (fs.Attr, error) {
	now := time.Now()
	if last := m.pastDir.Load(); last != nil && last.attr.Ino == dir && now.Sub(last.at) < kcache.ShortTTL/20 {
		return last.attr, nil
	}
	a, err := m.c.GetAttr(ctx, dir)
	if err == nil {
		m.pastDir.Store(&recentAttr{a, now})
	}
	return a, err
}

// pastNameTTL returns the TTL of a name that leads to an inode in the past. A cached name would
// bypass mayNow, and the names of snapshots and in the trash come and go.
func (m *Mount) pastNameTTL(ctx context.Context, dir fs.Ino) time.Duration {
	switch dir.Partition() {
	case fs.RootIno.Partition():
		return kcache.ShortTTL
	case fs.PastIno.Partition(), fs.TrashIno.Partition():
		return 0
	}
	if a, err := m.pastDirAttr(ctx, dir); err != nil || a.Now != 0 {
		return 0
	}
	return kcache.ShortTTL
}

// disarms reports whether an inode's setuid bits and capabilities must be hidden, because the
// kernel would honor them. An old copy of a privileged program must not outlive its security fix.
func (m *Mount) disarms(ino fs.Ino) bool { return m.o.Suid && ino.IsPast() }

// grantAttr is kcache.Cache.GrantAttr. It also removes from an inode in the past what the kernel
// would act on without asking.
func (m *Mount) grantAttr(r *request, a *fs.Attr, kind kcache.ReplyKind) time.Duration {
	m.handles.markShown(a.Ino)
	ttl := m.cache.GrantAttr(r.ctx, &r.cache, a, kind)
	switch typ := a.Mode & fs.ModeType; {
	case typ == fs.ModeRegular && m.disarms(a.Ino):
		a.Mode &^= fs.ModeSetUID | fs.ModeSetGID
	case (typ == fs.ModeChar || typ == fs.ModeBlock) && m.o.Dev && a.Now != 0:
		a.Mode &^= fs.ModePerm
	}
	return ttl
}

// execFlag is FMODE_EXEC, which the kernel adds to the flags of an open for execve(2).
const execFlag = 0x20

// accessOf returns the permission that an open needs, as for access(2).
func accessOf(flags uint32) uint32 {
	switch {
	case flags&unix.O_ACCMODE != unix.O_RDONLY || flags&unix.O_TRUNC != 0:
		return unix.W_OK
	case flags&execFlag != 0:
		return unix.X_OK
	}
	return unix.R_OK
}

// mayNow checks a request for an inode in the past against the inode's last permissions.
func (m *Mount) mayNow(ctx context.Context, h *gofuse.InHeader, want uint32) error {
	ino := fs.Ino(h.NodeId)
	switch {
	case !ino.IsPast():
		return nil
	case want == unix.W_OK:
		return fs.KindReadOnly
	case h.Uid == 0:
		return nil
	}
	get := m.c.GetAttr
	if h.Opcode == opLookup {
		get = m.pastDirAttr
	}
	a, err := get(ctx, ino)
	if err != nil || a.Now == 0 {
		return err
	}
	// Capabilities do not count, because any user has them all in a user namespace.
	who := fs.Cred{UID: h.Uid, GID: h.Gid, Groups: callerOf(h).groups}
	_, err = m.c.Meta().GetXattr(ctx, ino, fs.AccessXattr(&who, want))
	if fs.KindOf(err) == fs.KindNoAttr {
		return m.mayPresent(ctx, a.Now, &who, want)
	}
	return err
}

// mayPresent checks the permissions of a present inode, for a leader that cannot do more.
func (m *Mount) mayPresent(ctx context.Context, ino fs.Ino, who *fs.Cred, want uint32) error {
	now, err := m.c.GetAttr(ctx, ino)
	var list acl.List
	if err == nil {
		list, err = acl.Read(ctx, m.c.Meta(), &now, acl.Access)
	}
	if fs.KindOf(err) == fs.KindNotFound { // it has just been deleted
		return nil
	}
	if err != nil {
		return err
	}
	if !list.Permits(&now, who, want) {
		return fs.KindAccess
	}
	return nil
}

// opLookup is FUSE_LOOKUP.
const opLookup = 1
