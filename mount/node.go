package mount

import (
	"context"
	"math"
	"slices"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/internal/kcache"
)

func cred(h *gofuse.InHeader) *fs.Cred { return &fs.Cred{UID: h.Uid, GID: h.Gid} }

func fill(a *fs.Attr, out *gofuse.Attr) {
	*out = gofuse.Attr{
		Ino: uint64(a.Ino), Size: uint64(a.Size), Blocks: uint64(a.Used+511) / 512,
		Mode: a.Mode, Nlink: a.Nlink, Owner: gofuse.Owner{Uid: a.UID, Gid: a.GID}, Rdev: a.Rdev, Blksize: 4096,
	}
	out.Atime, out.Atimensec = split(a.Atime)
	out.Mtime, out.Mtimensec = split(a.Mtime)
	out.Ctime, out.Ctimensec = split(a.Ctime)
}

// split converts ns into seconds, rounded down, and the remaining nanoseconds.
func split(ns int64) (sec uint64, nsec uint32) {
	s, n := ns/1e9, ns%1e9
	if n < 0 {
		s, n = s-1, n+1e9
	}
	return uint64(s), uint32(n)
}

// The range of representable times, in the years 1677 and 2262.
const (
	firstSecond = math.MinInt64 / int64(1e9)
	lastSecond  = math.MaxInt64 / int64(1e9)
)

// join converts seconds and nanoseconds into ns. Like Linux's own file systems, it clamps a time
// that is out of range.
func join(sec uint64, nsec uint32) int64 {
	switch s := int64(sec); {
	case s >= lastSecond:
		return lastSecond * 1e9
	case s <= firstSecond:
		return firstSecond * 1e9
	default:
		return s*1e9 + int64(nsec)
	}
}

// entry fills in the reply for a directory entry.
func (m *Mount) entry(r *request, dir fs.Ino, name string, a *fs.Attr, kind kcache.ReplyKind, out *gofuse.EntryOut) {
	out.NodeId = uint64(a.Ino)
	out.SetAttrTimeout(m.grantAttr(r, a, kind|kcache.NamesInode))
	out.Generation = m.cache.Generation(a)
	if a.Ino.IsPast() {
		out.SetEntryTimeout(m.pastNameTTL(r.ctx, dir))
	} else {
		out.SetEntryTimeout(m.cache.GrantName(&r.cache, dir, name, a))
	}
	if a.IsRegular() && name != "" && name != "." {
		evicted := m.names.grant(a.Ino, kcache.Dentry{Dir: dir, Name: name}, out.EntryTimeout())
		if len(evicted) > 0 {
			go m.prune(evicted)
		}
	}
	fill(a, &out.Attr)
}

// Lookup implements gofuse.RawFileSystem.
func (m *Mount) Lookup(_ <-chan struct{}, h *gofuse.InHeader, name string, out *gofuse.EntryOut) gofuse.Status {
	r := m.begin("lookup", h)
	defer r.end()
	if err := m.mayNow(r.ctx, h, unix.X_OK); err != nil {
		return m.staleStatus("lookup", h.NodeId, err)
	}
	a, err := m.lookupFor(r.ctx, h.Pid, kcache.Dentry{Dir: fs.Ino(h.NodeId), Name: name})
	if fs.KindOf(err) == fs.KindNotFound {
		if t := m.cache.GrantNegative(&r.cache, fs.Ino(h.NodeId), name); t > 0 {
			out.SetEntryTimeout(t) // a reply without an inode is a negative dentry
			return gofuse.OK
		}
	}
	if err != nil {
		return m.status("lookup", h.NodeId, err)
	}
	if a.IsDir() && name != "." && name != ".." {
		m.cache.FoundDir(a.Ino, kcache.Dentry{Dir: fs.Ino(h.NodeId), Name: name})
	}
	m.entry(&r, fs.Ino(h.NodeId), name, &a, 0, out)
	return gofuse.OK
}

// lookup resolves one name. The kernel looks up "." and ".." only when the mount is exported
// through NFS.
func (m *Mount) lookup(ctx context.Context, dir fs.Ino, name string) (fs.Attr, error) {
	switch name {
	case ".":
		a, err := m.c.GetAttr(ctx, dir)
		if err == nil && a.Nlink == 0 { // it only waits for the reaper, so its handles are stale
			return fs.Attr{}, fs.E("lookup", fs.KindNotFound, name, nil)
		}
		return a, err
	case "..":
		a, err := m.c.GetAttr(ctx, dir)
		if err != nil {
			return a, err
		}
		return m.c.GetAttr(ctx, a.Parent)
	}
	return m.c.Lookup(ctx, dir, name)
}

// GetAttr implements gofuse.RawFileSystem.
func (m *Mount) GetAttr(_ <-chan struct{}, in *gofuse.GetAttrIn, out *gofuse.AttrOut) gofuse.Status {
	r := m.begin("getattr", &in.InHeader)
	defer r.end()
	a, err := m.c.GetAttr(r.ctx, fs.Ino(in.NodeId))
	if err != nil {
		return m.staleStatus("getattr", in.NodeId, err)
	}
	var kind kcache.ReplyKind
	if in.Flags()&gofuse.FUSE_GETATTR_FH != 0 {
		kind = kcache.BeforeRead
	}
	out.SetTimeout(m.grantAttr(&r, &a, kind))
	fill(&a, &out.Attr)
	return gofuse.OK
}

// SetAttr implements gofuse.RawFileSystem.
func (m *Mount) SetAttr(_ <-chan struct{}, in *gofuse.SetAttrIn, out *gofuse.AttrOut) gofuse.Status {
	r := m.beginChange("setattr", &in.InHeader)
	defer r.end()
	if a, is, err := m.isRollback(r.ctx, in); err != nil {
		return m.status("setattr", in.NodeId, err)
	} else if is {
		m.replyToSetAttr(&r, &a, out)
		return gofuse.OK
	}

	op := &fs.SetAttr{Ino: fs.Ino(in.NodeId)}
	set := func(flag uint32, mask fs.SetMask) bool {
		if in.Valid&flag == 0 {
			return false
		}
		op.Set |= mask
		return true
	}
	if set(gofuse.FATTR_MODE, fs.SetMode) {
		op.Mode = in.Mode &^ fs.ModeType
	}
	if set(gofuse.FATTR_UID, fs.SetUID) {
		op.UID = in.Uid
	}
	if set(gofuse.FATTR_GID, fs.SetGID) {
		op.GID = in.Gid
	}
	if set(gofuse.FATTR_SIZE, fs.SetSize) {
		op.Size = int64(in.Size)
		if in.Valid&gofuse.FATTR_FH == 0 {
			op.Set |= fs.SetClose // truncate(2): no close will follow
		}
	}
	if !set(gofuse.FATTR_ATIME_NOW, fs.SetAtimeNow) && set(gofuse.FATTR_ATIME, fs.SetAtime) {
		op.Atime = join(in.Atime, in.Atimensec)
	}
	if !set(gofuse.FATTR_MTIME_NOW, fs.SetMtimeNow) && set(gofuse.FATTR_MTIME, fs.SetMtime) {
		op.Mtime = join(in.Mtime, in.Mtimensec)
	}
	if op.Set&fs.SetSize == 0 && op.Set&(fs.SetMode|fs.SetUID|fs.SetGID|fs.SetAtime|fs.SetMtime) != 0 && !r.settled() {
		if err := m.stillOwner(r.ctx, &in.InHeader); err != nil {
			return m.status("setattr", in.NodeId, err)
		}
	}
	// The kernel sets the flag for a truncation without privileges, but for every chown.
	isRootsChown := in.Uid == 0 && op.Set&fs.SetSize == 0
	if in.Valid&gofuse.FATTR_KILL_SUIDGID != 0 && !isRootsChown {
		if err := m.killPriv(r.ctx, &in.InHeader, op.Ino); err != nil {
			return m.status("setattr", in.NodeId, err)
		}
	}
	setAttr := m.c.SetAttr
	if in.Valid&gofuse.FATTR_FH != 0 {
		if h := m.handles.file(in.Fh); h != nil {
			setAttr = h.SetAttr
		} else if m.isLost(in.Fh) {
			return gofuse.EIO
		}
	}
	a, err := r.changeOnce(func(ctx context.Context) (fs.Attr, error) { return setAttr(ctx, m.actor(&in.InHeader), op) })
	if err != nil {
		return m.status("setattr", in.NodeId, err)
	}
	if op.Set&fs.SetSize != 0 && in.Valid&gofuse.FATTR_FH != 0 {
		m.noteSambaResize(in.Fh, a.Size)
	}
	m.replyToSetAttr(&r, &a, out)
	return gofuse.OK
}

func (m *Mount) replyToSetAttr(r *request, a *fs.Attr, out *gofuse.AttrOut) {
	m.handles.markShown(a.Ino)
	out.SetTimeout(m.cache.GrantAttr(r.ctx, &r.cache, a, kcache.AlwaysApplied|kcache.KeepsPages))
	fill(a, &out.Attr)
}

func (m *Mount) make(r *request, h *gofuse.InHeader, op *fs.Create, out *gofuse.EntryOut) gofuse.Status {
	op.Parent = fs.Ino(h.NodeId)
	a, err := r.changeOnce(func(ctx context.Context) (fs.Attr, error) { return m.c.Make(ctx, m.actor(h), op) })
	if err != nil {
		return m.status("create", h.NodeId, err)
	}
	if a.IsDir() {
		m.cache.MadeDir(a.Ino, kcache.Dentry{Dir: op.Parent, Name: op.Name})
	}
	m.entry(r, op.Parent, op.Name, &a, 0, out)
	return gofuse.OK
}

// Mknod implements gofuse.RawFileSystem.
func (m *Mount) Mknod(_ <-chan struct{}, in *gofuse.MknodIn, name string, out *gofuse.EntryOut) gofuse.Status {
	r := m.beginChange("mknod", &in.InHeader)
	defer r.end()
	return m.make(&r, &in.InHeader, &fs.Create{Name: name, Mode: in.Mode, Umask: in.Umask, Rdev: in.Rdev}, out)
}

// Mkdir implements gofuse.RawFileSystem.
func (m *Mount) Mkdir(_ <-chan struct{}, in *gofuse.MkdirIn, name string, out *gofuse.EntryOut) gofuse.Status {
	r := m.beginChange("mkdir", &in.InHeader)
	defer r.end()
	return m.make(&r, &in.InHeader, &fs.Create{Name: name, Mode: fs.ModeDir | in.Mode&^fs.ModeType, Umask: in.Umask}, out)
}

// Symlink implements gofuse.RawFileSystem.
func (m *Mount) Symlink(_ <-chan struct{}, h *gofuse.InHeader, target, name string, out *gofuse.EntryOut) gofuse.Status {
	r := m.beginChange("symlink", h)
	defer r.end()
	return m.make(&r, h, &fs.Create{Name: name, Mode: fs.ModeSymlink | 0o777, Target: target}, out)
}

// Readlink implements gofuse.RawFileSystem.
func (m *Mount) Readlink(_ <-chan struct{}, h *gofuse.InHeader) ([]byte, gofuse.Status) {
	r := m.begin("readlink", h)
	defer r.end()
	t, err := m.c.Meta().Readlink(r.ctx, fs.Ino(h.NodeId))
	return []byte(t), m.status("readlink", h.NodeId, err)
}

// Link implements gofuse.RawFileSystem.
func (m *Mount) Link(_ <-chan struct{}, in *gofuse.LinkIn, name string, out *gofuse.EntryOut) gofuse.Status {
	r := m.beginChange("link", &in.InHeader)
	defer r.end()
	if err := m.awaitReleases(r.ctx, m.order.all()); err != nil {
		return m.status("link", in.Oldnodeid, err)
	}
	a, err := m.withGroups(&in.InHeader, func(caller *fs.Cred) (fs.Attr, error) {
		return r.changeOnce(func(ctx context.Context) (fs.Attr, error) {
			return m.c.Link(ctx, caller, fs.Ino(in.Oldnodeid), fs.Ino(in.NodeId), name)
		})
	})
	if err != nil {
		return m.status("link", in.Oldnodeid, err)
	}
	m.entry(&r, fs.Ino(in.NodeId), name, &a, kcache.AlwaysApplied, out)
	return gofuse.OK
}

// Unlink implements gofuse.RawFileSystem.
func (m *Mount) Unlink(_ <-chan struct{}, h *gofuse.InHeader, name string) gofuse.Status {
	r := m.beginChange("unlink", h)
	defer r.end()
	if r.settled() {
		return gofuse.OK
	}
	a, err := m.c.Unlink(r.effect(), m.actor(h), fs.Ino(h.NodeId), name, false)
	if err == nil {
		m.names.remove(kcache.Dentry{Dir: fs.Ino(h.NodeId), Name: name})
		m.cache.Unlinked(&a)
	}
	return m.status("unlink", h.NodeId, err)
}

// Rmdir implements gofuse.RawFileSystem.
func (m *Mount) Rmdir(_ <-chan struct{}, h *gofuse.InHeader, name string) gofuse.Status {
	r := m.beginChange("rmdir", h)
	defer r.end()
	if r.settled() {
		return gofuse.OK
	}
	removed, err := m.c.Unlink(r.effect(), m.actor(h), fs.Ino(h.NodeId), name, true)
	if err == nil {
		m.cache.RemovedDir(removed.Ino)
	}
	return m.status("rmdir", h.NodeId, err)
}

// Rename implements gofuse.RawFileSystem.
func (m *Mount) Rename(_ <-chan struct{}, in *gofuse.RenameIn, oldName, newName string) gofuse.Status {
	r := m.beginChange("rename", &in.InHeader)
	defer r.end()
	if r.settled() {
		return gofuse.OK
	}
	if in.Flags&^(unix.RENAME_NOREPLACE|unix.RENAME_EXCHANGE|unix.RENAME_WHITEOUT) != 0 {
		return gofuse.EINVAL
	}
	if err := m.awaitReleases(r.ctx, m.order.all()); err != nil {
		return m.status("rename", in.NodeId, err)
	}
	op := &fs.Rename{
		Parent: fs.Ino(in.NodeId), Name: oldName, NewParent: fs.Ino(in.Newdir), NewName: newName,
		NoReplace: in.Flags&unix.RENAME_NOREPLACE != 0, Exchange: in.Flags&unix.RENAME_EXCHANGE != 0,
	}
	sealable, err := m.sealableBy(r.ctx, op)
	if err != nil {
		return m.status("rename", in.NodeId, err)
	}
	if in.Flags&unix.RENAME_WHITEOUT != 0 {
		if op.Whiteout, _, err = m.c.Meta().Alloc(r.ctx); err != nil {
			return m.status("rename", in.NodeId, err)
		}
	}
	from, to := kcache.Dentry{Dir: op.Parent, Name: op.Name}, kcache.Dentry{Dir: op.NewParent, Name: op.NewName}
	m.cache.Renaming(from, to)
	replaced, err := m.withGroups(&in.InHeader, func(caller *fs.Cred) (fs.Attr, error) {
		return m.c.Rename(r.effect(), caller, op)
	})
	for _, ino := range sealable {
		m.cache.DropAttr(ino)
	}
	if err == nil {
		m.names.rename(from, to, op.Exchange)
		m.cache.Renamed(from, to, op.Exchange)
		m.cache.Unlinked(&replaced)
	}
	if err == nil && replaced.IsDir() && !op.Exchange {
		m.cache.RemovedDir(replaced.Ino)
	}
	return m.status("rename", in.NodeId, err)
}

// blockSize is the unit of StatFs, in bytes.
const blockSize = 4096

// StatFs implements gofuse.RawFileSystem.
func (m *Mount) StatFs(_ <-chan struct{}, h *gofuse.InHeader, out *gofuse.StatfsOut) gofuse.Status {
	r := m.begin("statfs", h)
	defer r.end()
	st, err := m.c.Meta().StatFS(r.ctx)
	if err != nil {
		return m.status("statfs", h.NodeId, err)
	}
	const inodes = 1 << 40 // inode numbers never run out
	*out = gofuse.StatfsOut{
		Blocks: st.Capacity / blockSize, Bfree: st.Free / blockSize, Bavail: st.Free / blockSize,
		Files: inodes, Ffree: inodes - st.Inodes, Bsize: blockSize, Frsize: blockSize, NameLen: fs.MaxName,
	}
	quotas, err := m.c.Quotas(r.ctx, fs.Ino(h.NodeId))
	if err != nil && fs.KindOf(err) != fs.KindNotFound { // a removed directory has none
		return m.status("statfs", h.NodeId, err)
	}
	// The nearest limit is the size, and all of them bound the room.
	for _, q := range slices.Backward(quotas) {
		if q.MaxBytes > 0 {
			out.Blocks, out.Bfree = (uint64(q.MaxBytes)+blockSize-1)/blockSize, uint64(q.BytesLeft())/blockSize
			out.Bavail = min(out.Bavail, out.Bfree)
		}
		if q.MaxFiles > 0 {
			out.Files, out.Ffree = uint64(q.MaxFiles), min(out.Ffree, uint64(q.FilesLeft()))
		}
	}
	return gofuse.OK
}

// Statx implements gofuse.RawFileSystem. From 6.6, the kernel sends it instead of GETATTR when the
// caller wants the birth time.
func (m *Mount) Statx(_ <-chan struct{}, in *gofuse.StatxIn, out *gofuse.StatxOut) gofuse.Status {
	r := m.begin("getattr", &in.InHeader)
	defer r.end()
	a, err := m.c.GetAttr(r.ctx, fs.Ino(in.NodeId))
	if err != nil {
		return m.status("statx", in.NodeId, err)
	}
	out.SetTimeout(m.grantAttr(&r, &a, 0))
	out.Statx = gofuse.Statx{
		Mask: unix.STATX_BASIC_STATS | unix.STATX_BTIME, Blksize: 4096, Nlink: a.Nlink, Uid: a.UID, Gid: a.GID,
		Mode: uint16(a.Mode), Ino: uint64(a.Ino), Size: uint64(a.Size), Blocks: uint64(a.Used+511) / 512,
		Atime: statxTime(a.Atime), Mtime: statxTime(a.Mtime), Ctime: statxTime(a.Ctime), Btime: statxTime(a.Btime),
		RdevMajor: unix.Major(uint64(a.Rdev)), RdevMinor: unix.Minor(uint64(a.Rdev)),
	}
	return gofuse.OK
}

func statxTime(ns int64) (t gofuse.SxTime) {
	t.Sec, t.Nsec = split(ns)
	return t
}
