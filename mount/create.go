package mount

import (
	"slices"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/mount/internal/kcache"
)

// Create implements gofuse.RawFileSystem.
func (m *Mount) Create(_ <-chan struct{}, in *gofuse.CreateIn, name string, out *gofuse.CreateOut) gofuse.Status {
	r := m.beginChange("create", &in.InHeader)
	defer r.end()
	h, a, err := r.openOnce(&in.InHeader, in.Flags, func() (*client.Handle, fs.Attr, error) {
		return m.createOrOpen(&r, in, name)
	})
	if err != nil {
		return m.status("create", in.NodeId, err)
	}
	m.entry(&r, fs.Ino(in.NodeId), name, &a, kcache.AlwaysApplied, &out.EntryOut)
	m.created(&r, h, &a, in.Flags, out)
	return gofuse.OK
}

// createOrOpen creates a file or, without O_EXCL, opens the one that another mount or a function
// has created since the kernel looked the name up.
func (m *Mount) createOrOpen(r *request, in *gofuse.CreateIn, name string) (*client.Handle, fs.Attr, error) {
	at := kcache.Dentry{Dir: fs.Ino(in.NodeId), Name: name}
	defer m.endRetry(m.retries.take(in.Pid, func(r *retry) bool { return r.name == at }))

	for races := 0; ; races++ {
		h, a, err := m.c.Create(r.effect(), m.actor(&in.InHeader), fs.Ino(in.NodeId), name, in.Mode, in.Umask, openFlags(in.Flags))
		if fs.KindOf(err) != fs.KindExists || in.Flags&unix.O_EXCL != 0 {
			return h, a, err
		}
		if h, a, err = m.openExisting(r, in, name, races); fs.KindOf(err) != fs.KindNotFound {
			return h, a, err
		}
	}
}

// openExisting opens the existing file that a CREATE has found. The kernel treats it as new and
// skips the permission check (do_open in fs/namei.c), so the mount makes that check.
func (m *Mount) openExisting(r *request, in *gofuse.CreateIn, name string, races int) (*client.Handle, fs.Attr, error) {
	dir, err := m.c.GetAttr(r.ctx, fs.Ino(in.NodeId))
	if err != nil {
		return nil, fs.Attr{}, err
	}
	a, err := m.c.Lookup(r.ctx, dir.Ino, name)
	if err != nil {
		return nil, a, err
	}
	if err := mayOpen(callerOf(&in.InHeader), &dir, &a, in.Flags); err != nil {
		return nil, a, err
	}
	if in.Flags&unix.O_TRUNC != 0 {
		if err := m.killPrivOf(r.ctx, &in.InHeader, a.Ino); err != nil {
			return nil, a, err
		}
	}
	if races < maxNameRaces {
		return m.c.OpenNamed(r.effect(), m.actor(&in.InHeader), dir.Ino, name, a.Ino, openFlags(in.Flags))
	}
	return m.c.Open(r.effect(), m.actor(&in.InHeader), a.Ino, openFlags(in.Flags))
}

// mayOpen checks an open(O_CREAT) of an existing file if the mode bits are enough to decide. In
// other cases, such as ACLs, symbolic links and fs.protected_regular, it returns KindStale, so that
// the kernel repeats the path walk and opens the file normally. The kernel retries only once, so
// not every case can be left to it.
func mayOpen(c caller, dir, a *fs.Attr, flags uint32) error {
	askKernel := fs.E("open", fs.KindStale, "", nil)
	if a.IsDir() {
		return fs.E("open", fs.KindIsDir, "", nil)
	}
	owner := c.uid == a.UID
	if !a.IsRegular() || !owner && (a.HasXattr || c.unknown) {
		return askKernel
	}
	var want uint32
	if flags&unix.O_ACCMODE != unix.O_WRONLY {
		want |= unix.R_OK
	}
	if flags&unix.O_ACCMODE != unix.O_RDONLY || flags&unix.O_TRUNC != 0 {
		want |= unix.W_OK
	}
	have := a.Mode
	if owner {
		have >>= 6
	} else if slices.Contains(c.groups, a.GID) {
		have >>= 3
	}
	allowed := want&^have == 0 || c.uid == 0 && c.caps&(1<<unix.CAP_DAC_OVERRIDE) != 0
	switch {
	case !allowed && c.caps&(1<<unix.CAP_DAC_OVERRIDE|1<<unix.CAP_DAC_READ_SEARCH) == 0 && !c.unknown:
		return fs.E("open", fs.KindAccess, "", nil)
	case !allowed, dir.Mode&fs.ModeSticky != 0 && !owner && a.UID != dir.UID:
		return askKernel
	}
	return nil
}
