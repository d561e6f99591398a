package host

import (
	"errors"
	"io"
	iofs "io/fs"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/triggers/internal/memfs"
	"github.com/wakefs/wakefs/triggers/internal/wholefile"
	"github.com/wakefs/wakefs/triggers/wake"
)

// File is an open file of an invocation.
type File struct {
	h *Host
	f *client.Handle
	// flag is the mode in which the file was opened.
	flag    wake.OpenFlag
	name    string // the path by which it was opened
	written bool   // the host has it among the written files
	atEnd   bool   // see appends.go

	out   *output // nil unless it is open for writing
	trail Trail   // the way to it, until the call has noted that it reads the file
	// mayBeOutdated says that the directories in trail may have come from the cache.
	mayBeOutdated bool
	// isForProgram says that reads count only with NoteRead.
	isForProgram bool
}

func (f *File) noteWrite() {
	if !f.written {
		f.h.wrote.Add(f.name)
		f.written = true
	}
}

func (f *File) noteOwnRead() error {
	if f.isForProgram {
		return nil
	}
	return f.noteRead()
}

// noteContent records that the call has put data into the file.
func (f *File) noteContent() {
	f.noteWrite()
	if f.out != nil {
		f.out.isChanged, f.out.hasData = true, true
	}
}

// ReadAt implements wake.HostFile.
func (f *File) ReadAt(p []byte, off int64) (int, error) {
	if f.flag&wake.OpenRead == 0 {
		return 0, iofs.ErrPermission
	}
	if off < 0 {
		return 0, iofs.ErrInvalid
	}
	if err := f.noteOwnRead(); err != nil {
		return 0, toScript(err)
	}
	n, err := f.f.ReadAt(f.h.ctx, p, off)
	if err != nil {
		f.h.unread = true
		return n, toScript(err)
	}
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// WriteAt implements wake.HostFile.
func (f *File) WriteAt(p []byte, off int64) (int, error) {
	if f.flag&wake.OpenWrite == 0 {
		return 0, iofs.ErrPermission
	}
	if off < 0 {
		return 0, iofs.ErrInvalid
	}
	if err := f.f.WriteAt(f.h.ctx, p, off, f.atEnd); err != nil {
		return 0, toScript(err)
	}
	f.noteContent()
	return len(p), nil
}

// Share implements wake.Host.
func (h *Host) Share(dst, src wake.HostFile, size int64) (int64, error) {
	to, ok := dst.(*File)
	if !ok { // the function's own files and those of its work folder have no stripes
		return 0, wake.ErrNotSupported
	}
	from, ok := src.(*File)
	if !ok {
		buf := make([]byte, max(1, min(size, 1<<20)))
		return io.CopyBuffer(io.NewOffsetWriter(to, 0), io.NewSectionReader(src, 0, size), buf)
	}
	if from.flag&wake.OpenRead == 0 || to.flag&wake.OpenWrite == 0 {
		return 0, iofs.ErrPermission
	}
	if err := from.noteOwnRead(); err != nil {
		return 0, toScript(err)
	}
	to.noteContent()

	more := h.resized[from.f.Ino()].Added // no stripe has these bytes
	n, err := client.CopyRange(h.ctx, from.f, 0, to.f, 0, size-int64(len(more)))
	if err != nil || len(more) == 0 {
		return n, toScript(err)
	}
	added, err := to.WriteAt(more, n)
	return n + int64(added), err
}

// ReadWhole implements wake.Host.
func (h *Host) ReadWhole(name string) ([]byte, bool, error) { return wholefile.Read(h.Open, name) }

// WriteWhole implements wake.Host.
func (h *Host) WriteWhole(name string, data []byte, perm iofs.FileMode) error {
	return wholefile.Write(h.Open, name, data, perm)
}

// Truncate implements command.Host.
func (h *Host) Truncate(f wake.HostFile, size int64) error {
	switch f := f.(type) {
	case *File:
		return f.truncate(size)
	case *memfs.File:
		return f.Truncate(size)
	}
	return iofs.ErrPermission // it is one of the function's own files
}

func (f *File) truncate(size int64) error {
	if f.flag&wake.OpenWrite == 0 {
		return iofs.ErrPermission
	}
	_, err := f.h.c.SetAttr(f.h.ctx, &f.h.cred, &fs.SetAttr{Ino: f.f.Ino(), Set: fs.SetSize, Size: size})
	return toScript(err)
}

// Close implements wake.HostFile.
func (f *File) Close() error {
	if f.out != nil {
		f.h.outputs.noteClosed(f.out)
	}
	err := f.f.Flush(f.h.ctx)
	return toScript(errors.Join(err, f.f.Release(f.h.ctx)))
}
