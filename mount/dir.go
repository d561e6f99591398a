package mount

import (
	"context"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
)

// OpenDir implements gofuse.RawFileSystem.
func (m *Mount) OpenDir(_ <-chan struct{}, in *gofuse.OpenIn, out *gofuse.OpenOut) gofuse.Status {
	r := m.begin("opendir", &in.InHeader)
	defer r.end()
	if err := m.mayNow(r.ctx, &in.InHeader, unix.R_OK); err != nil {
		return m.staleStatus("opendir", in.NodeId, err)
	}
	d, err := m.c.OpenDir(r.ctx, fs.Ino(in.NodeId))
	if err != nil {
		return m.status("opendir", in.NodeId, err)
	}
	o := &handle{dir: d}
	out.Fh = r.id
	m.handles.add(r.id, o)
	m.handles.keep(r.id, o)
	return gofuse.OK
}

// ReleaseDir implements gofuse.RawFileSystem.
func (m *Mount) ReleaseDir(in *gofuse.ReleaseIn) { m.release(in.Fh) }

// FsyncDir implements gofuse.RawFileSystem. It makes all namespace changes so far durable.
func (m *Mount) FsyncDir(_ <-chan struct{}, in *gofuse.FsyncIn) gofuse.Status {
	r := m.beginChange("fsyncdir", &in.InHeader)
	defer r.end()
	return m.status("fsyncdir", in.NodeId, m.c.Meta().Sync(r.ctx))
}

// Directory offsets: 0 is before ".", 1 is before "..", and 2 is before the first entry. An entry's
// client.Position is the offset after it.
const firstEntry = 2

// ReadDir implements gofuse.RawFileSystem.
func (m *Mount) ReadDir(_ <-chan struct{}, in *gofuse.ReadIn, out *gofuse.DirEntryList) gofuse.Status {
	r := m.begin("readdir", &in.InHeader)
	defer r.end()
	return m.readDir(r.ctx, in, func(e gofuse.DirEntry, _ *client.Place) bool { return out.AddDirEntry(e) })
}

// ReadDirPlus implements gofuse.RawFileSystem. It fetches attributes at this point, because they
// may have changed, or the name may have gone, since the directory was listed.
func (m *Mount) ReadDirPlus(_ <-chan struct{}, in *gofuse.ReadIn, out *gofuse.DirEntryList) gofuse.Status {
	r := m.begin("readdir", &in.InHeader)
	defer r.end()
	o := m.handles.get(in.Fh)
	return m.readDir(r.ctx, in, func(e gofuse.DirEntry, p *client.Place) bool {
		eo := out.AddDirLookupEntry(e)
		if eo == nil {
			return false
		}
		// "." and ".." are listed without attributes, as are entries that the kernel could not
		// cache.
		if p == nil || !m.cache.WorthPriming(o.dir.Len()) {
			return true
		}
		if a, err := o.dir.Stat(r.ctx, p); err == nil {
			m.entry(&r, o.dir.Ino(), p.Name, &a, 0, eo)
		}
		return true
	})
}

func (m *Mount) readDir(
	ctx context.Context, in *gofuse.ReadIn, add func(gofuse.DirEntry, *client.Place) bool,
) gofuse.Status {
	o := m.handles.get(in.Fh)
	if o == nil || o.dir == nil {
		return m.unusable(in.Fh)
	}
	pos := in.Offset
	if pos < firstEntry {
		if st := m.dots(ctx, o.dir, &pos, add); st != gofuse.OK || pos < firstEntry {
			return st
		}
	}
	if pos == firstEntry {
		pos = 0
	}
	err := o.dir.Read(ctx, client.Position(pos), func(p *client.Place) bool {
		if o.dir.Ino() == fs.RootIno && p.Name == fs.UploadDir[1:] {
			return true // other users may not enter it, which would make their find(1) fail
		}
		return add(gofuse.DirEntry{Name: p.Name, Ino: uint64(p.Ino), Mode: p.Type, Off: uint64(p.At)}, p)
	})
	return m.status("readdir", in.NodeId, err)
}

// dots adds "." and "..", depending on the offset and the space left.
func (m *Mount) dots(
	ctx context.Context, d *client.Dir, pos *uint64, add func(gofuse.DirEntry, *client.Place) bool,
) gofuse.Status {
	a, err := m.c.GetAttr(ctx, d.Ino())
	if err != nil {
		return m.status("readdir", uint64(d.Ino()), err)
	}
	for ; *pos < firstEntry; *pos++ {
		e := gofuse.DirEntry{Name: ".", Ino: uint64(a.Ino), Mode: fs.ModeDir, Off: *pos + 1}
		if *pos == 1 {
			e.Name, e.Ino = "..", uint64(a.Parent)
		}
		if !add(e, nil) {
			break
		}
	}
	return gofuse.OK
}
