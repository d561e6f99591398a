package main

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"strings"
	"sync"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/mount/device"
)

// floorFS is the least that a FUSE server of durable files can do. It tracks names, replies at
// once, grants every lock, and appends closed or synced files to one log with group commit. Only
// files that were opened for reading can be read.
type floorFS struct {
	gofuse.RawFileSystem
	log *groupLog

	mu    sync.Mutex
	files []*floorFile // by number
	names map[floorEntry]*floorFile
}

type floorEntry struct {
	dir  uint64
	name string
}

// floorFile is guarded by floorFS.mu.
type floorFile struct {
	attr     gofuse.Attr
	unlogged []byte
	readable bool
	content  []byte // kept only if it is readable
}

func (f *floorFile) entry(out *gofuse.EntryOut) gofuse.Status {
	out.NodeId, out.Attr = f.attr.Ino, f.attr
	out.SetEntryTimeout(time.Second)
	out.SetAttrTimeout(time.Second)
	return gofuse.OK
}

func (f *floorFile) resize(size uint64) {
	if f.readable {
		f.content = append(f.content, make([]byte, size-min(size, f.attr.Size))...)[:size]
	}
	f.attr.Size = size
}

func (s *floorFS) make(at floorEntry, mode uint32, readable bool, out *gofuse.EntryOut) gofuse.Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := &floorFile{
		attr: gofuse.Attr{Ino: uint64(len(s.files)), Mode: mode, Nlink: 1, Owner: floorOwner}, readable: readable,
	}
	s.files, s.names[at] = append(s.files, f), f
	return f.entry(out)
}

var floorOwner = *gofuse.CurrentOwner()

func (s *floorFS) Mkdir(_ <-chan struct{}, in *gofuse.MkdirIn, name string, out *gofuse.EntryOut) gofuse.Status {
	return s.make(floorEntry{in.NodeId, name}, unix.S_IFDIR|0o755, false, out)
}

func (s *floorFS) Create(_ <-chan struct{}, in *gofuse.CreateIn, name string, out *gofuse.CreateOut) gofuse.Status {
	if !strings.HasSuffix(name, "-shm") { // which SQLite maps
		out.OpenFlags = gofuse.FOPEN_DIRECT_IO
	}
	return s.make(floorEntry{in.NodeId, name}, unix.S_IFREG|0o644, in.Flags&unix.O_ACCMODE == unix.O_RDWR, &out.EntryOut)
}

func (s *floorFS) Lookup(_ <-chan struct{}, in *gofuse.InHeader, name string, out *gofuse.EntryOut) gofuse.Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.names[floorEntry{in.NodeId, name}]
	if f == nil {
		return gofuse.ENOENT
	}
	return f.entry(out)
}

func (s *floorFS) Unlink(_ <-chan struct{}, in *gofuse.InHeader, name string) gofuse.Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.names, floorEntry{in.NodeId, name})
	return gofuse.OK
}

func (s *floorFS) GetAttr(_ <-chan struct{}, in *gofuse.GetAttrIn, out *gofuse.AttrOut) gofuse.Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	out.Attr = s.files[in.NodeId].attr
	out.SetTimeout(time.Second)
	return gofuse.OK
}

func (s *floorFS) SetAttr(_ <-chan struct{}, in *gofuse.SetAttrIn, out *gofuse.AttrOut) gofuse.Status {
	if size, ok := in.GetSize(); ok {
		s.mu.Lock()
		s.files[in.NodeId].resize(size)
		s.mu.Unlock()
	}
	return s.GetAttr(nil, &gofuse.GetAttrIn{InHeader: in.InHeader}, out)
}

func (s *floorFS) Read(_ <-chan struct{}, in *gofuse.ReadIn, buf []byte) (gofuse.ReadResult, gofuse.Status) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.files[in.NodeId]
	if !f.readable {
		return nil, gofuse.EIO
	}
	n := copy(buf[:in.Size], f.content[min(in.Offset, f.attr.Size):])
	return gofuse.ReadResultData(buf[:n]), gofuse.OK
}

func (s *floorFS) Write(_ <-chan struct{}, in *gofuse.WriteIn, data []byte) (uint32, gofuse.Status) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.files[in.NodeId]
	f.resize(max(f.attr.Size, in.Offset+uint64(len(data))))
	f.unlogged = append(f.unlogged, data...)
	if f.readable {
		copy(f.content[in.Offset:], data)
	}
	return uint32(len(data)), gofuse.OK
}

func (s *floorFS) Flush(_ <-chan struct{}, in *gofuse.FlushIn) gofuse.Status {
	return s.keep(in.NodeId)
}
func (s *floorFS) Fsync(_ <-chan struct{}, in *gofuse.FsyncIn) gofuse.Status {
	return s.keep(in.NodeId)
}

func (s *floorFS) keep(ino uint64) gofuse.Status {
	s.mu.Lock()
	data := s.files[ino].unlogged
	s.files[ino].unlogged = nil
	s.mu.Unlock()
	if err := s.log.add(data); err != nil {
		return gofuse.EIO
	}
	return gofuse.OK
}

func (s *floorFS) SetLk(<-chan struct{}, *gofuse.LkIn) gofuse.Status { return gofuse.OK }

func (s *floorFS) GetLk(_ <-chan struct{}, _ *gofuse.LkIn, out *gofuse.LkOut) gofuse.Status {
	out.Lk.Typ = unix.F_UNLCK
	return gofuse.OK
}

// groupLog is a log with group commit: a caller that finds no write in progress writes for all
// waiters.
type groupLog struct {
	f    *os.File
	sync bool
	ring int64 // size at which it wraps around; 0 for never
	end  int64 // owned by the current writer

	mu      sync.Mutex
	cond    *sync.Cond
	waiting []byte
	added   int // files
	written int // of them
	busy    bool
	err     error
}

func (l *groupLog) add(p []byte) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.waiting = append(l.waiting, p...)
	l.added++
	for mine := l.added; l.written < mine; {
		if l.busy {
			l.cond.Wait()
			continue
		}
		group, through := l.waiting, l.added
		l.waiting, l.busy = nil, true
		l.mu.Unlock()
		err := l.write(group)
		l.mu.Lock()
		l.err = errors.Join(l.err, err)
		l.written, l.busy = through, false
		l.cond.Broadcast()
	}
	return l.err
}

func (l *groupLog) write(p []byte) error {
	if l.ring > 0 && l.end+int64(len(p)) > l.ring {
		l.end = 0
	}
	n, err := l.f.WriteAt(p, l.end)
	l.end += int64(n)
	if err != nil || !l.sync {
		return err
	}
	return unix.Fdatasync(int(l.f.Fd()))
}

// prezero turns the log into a zeroed ring, so that its syncs write only data.
func (l *groupLog) prezero() error {
	l.ring = 16 << 20
	if err := disk.WriteZeros(l.f, 0, l.ring); err != nil {
		return err
	}
	return l.f.Sync()
}

// floorKind says how the server works.
type floorKind string

const (
	floorUnsynced floorKind = "unsynced"
	floorDurable  floorKind = "durable"
	// floorTuned is durable, and reads requests and writes its log as a node does. It is as fast as
	// a node whose own work took no time.
	floorTuned floorKind = "tuned"
)

// serveFloor mounts the server at dir and serves until it is unmounted.
func serveFloor(ctx context.Context, dir, log string, kind floorKind) error {
	f, err := os.Create(log)
	if err != nil {
		return err
	}
	defer f.Close()
	s := &floorFS{
		RawFileSystem: gofuse.NewDefaultRawFileSystem(), files: make([]*floorFile, gofuse.FUSE_ROOT_ID),
		names: map[floorEntry]*floorFile{},
	}
	s.make(floorEntry{}, unix.S_IFDIR|0o755, false, new(gofuse.EntryOut))
	s.log = &groupLog{f: f, sync: kind != floorUnsynced}
	s.log.cond = sync.NewCond(&s.log.mu)
	o := &gofuse.MountOptions{
		FsName: "floor", Name: "floor", MaxWrite: 1 << 20, DirectMountStrict: os.Geteuid() == 0,
		Options: []string{"default_permissions"}, DisableSplice: true, EnableLocks: true,
	}
	var server interface{ Serve() }
	if kind != floorTuned {
		server, err = gofuse.NewServer(s, dir, o)
	} else if err = s.log.prezero(); err == nil {
		server, err = device.Open(s, dir, o, slog.Default())
	}
	if err != nil {
		return err
	}
	// fails if already unmounted
	defer context.AfterFunc(ctx, func() { _ = device.Unmount(dir, true) })()
	server.Serve()
	return nil
}
