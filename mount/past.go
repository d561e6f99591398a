package mount

import (
	"context"
	"encoding/binary"
	"slices"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/internal/kcache"
)

// The kernel checks the permissions that an inode in the past had then. This file adds those that
// it has now, so that chmod also protects a file's history. Nothing invalidates the past in the
// kernel, so a change of permissions takes effect there within kcache.ShortTTL.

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

// mayNow checks a request for an inode in the past against the inode's present permissions.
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
	now, err := m.c.GetAttr(ctx, a.Now)
	var acl []byte
	if err == nil && now.HasXattr {
		acl, err = m.c.Meta().GetXattr(ctx, now.Ino, "system.posix_acl_access")
	}
	switch k := fs.KindOf(err); {
	case k == fs.KindNotFound: // it has just been deleted
		return nil
	case err != nil && k != fs.KindNoAttr:
		return err
	case !callerOf(h).permitted(&now, acl, want):
		return fs.KindAccess
	}
	return nil
}

// opLookup is FUSE_LOOKUP.
const opLookup = 1

// The tags of the entries of an ACL, in the order in which they come.
const (
	aclUser     = 0x02
	aclOwnGroup = 0x04
	aclGroup    = 0x08
)

// permitted applies an inode's mode and its ACL, which may be nil, to a request to read, search or
// execute. The mode's group bits are the ACL's mask. Capabilities do not count, because any user
// has them all in a user namespace.
func (c caller) permitted(a *fs.Attr, acl []byte, want uint32) bool {
	grants := func(bits uint32) bool { return want&^bits == 0 }
	mask := a.Mode >> 3 & 7
	switch {
	case c.uid == a.UID:
		return grants(a.Mode >> 6)
	case len(acl) < 4 || mask == 0:
		if slices.Contains(c.groups, a.GID) {
			return grants(mask)
		}
		return grants(a.Mode)
	}
	inGroup := false
	for e := range slices.Chunk(acl[4:len(acl)-(len(acl)-4)%8], 8) {
		tag, id := binary.LittleEndian.Uint16(e), binary.LittleEndian.Uint32(e[4:])
		bits := uint32(binary.LittleEndian.Uint16(e[2:])) & mask
		switch {
		case tag == aclUser && id == c.uid:
			return grants(bits)
		case tag == aclOwnGroup && slices.Contains(c.groups, a.GID), tag == aclGroup && slices.Contains(c.groups, id):
			if inGroup = true; grants(bits) {
				return true
			}
		}
	}
	return !inGroup && grants(a.Mode)
}
