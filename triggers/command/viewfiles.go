package command

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"strings"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/triggers/command/internal/sandboxinit"
	"github.com/wakefs/wakefs/triggers/command/overlay"
	"github.com/wakefs/wakefs/triggers/command/terminal"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// maxOpen limits the files, and the directories, that the processes of a sandbox have open
// together.
const maxOpen = 2 * sandboxinit.MaxDescriptors

// readWrite is how files are opened for writing: the kernel reads a page to write part of it.
const readWrite = wake.OpenRead | wake.OpenWrite

func (v *view) Create(_ <-chan struct{}, in *fuse.CreateIn, name string, out *fuse.CreateOut) fuse.Status {
	if v.open >= maxOpen {
		return fuse.Status(unix.EMFILE)
	}
	dir := v.node(in.NodeId)
	p, err := v.mayName(dir, name)
	if err != nil {
		return v.status(err)
	}
	perm, restore := v.useUmask(in.Mode, in.Umask)
	defer restore()
	f, a, err := v.call.Host.OpenForProgram(p, readWrite|wake.OpenCreate|wake.OpenExcl, perm|0o600)
	if err != nil {
		return v.status(v.noteDenied(err, p))
	}
	n := v.add(dir, name, a)
	n.visible, n.created, n.written, n.opens = true, true, true, 1
	v.noteMaker(n, &in.InHeader)
	n.isAppended = in.Flags&unix.O_APPEND != 0
	if n.isAppended {
		v.call.Host.NoteAppend(f)
		v.noteAppender(in.Pid, n)
	}
	v.attach(n, f, readWrite)
	v.newFiles = append(v.newFiles, n)
	v.guards.NoteNamed(n.fileID(), name, false)
	v.noteMode(n, fs.FileMode(in.Mode&^in.Umask))
	if perm|0o600 != perm {
		perm = a.Mode.Perm()&^0o600 | perm&0o600
		n.attr.Mode, n.pending.Mode = perm, &perm
	}
	v.fillEntry(n, &out.EntryOut)
	out.OpenFlags = fuse.FOPEN_KEEP_CACHE
	return fuse.OK
}

// useUmask returns the permissions with which to create a file or directory. The Host applies the
// umask itself, until restore is called.
func (v *view) useUmask(mode, umask uint32) (perm fs.FileMode, restore func()) {
	perm, mask := fs.FileMode(mode).Perm(), fs.FileMode(umask).Perm()
	v.call.Host.SetUmask(mask & 0o077) // Create needs the owner's bits
	return perm &^ (mask & 0o700), func() { v.call.Host.SetUmask(0) }
}

func (v *view) Open(_ <-chan struct{}, in *fuse.OpenIn, out *fuse.OpenOut) fuse.Status {
	n, flag := v.node(in.NodeId), wake.OpenRead
	if n.isStub {
		return v.status(v.abort(errUninstalled(n.names[0].name)))
	}
	if in.Flags&openToExecute != 0 && !v.mayExecute(n) {
		return fuse.EACCES
	}
	if v.guards.Of(n.fileID()) != nil && in.Flags&unix.O_ACCMODE == unix.O_RDONLY {
		return v.status(v.checkRead(n))
	}
	if in.Flags&unix.O_ACCMODE == unix.O_RDONLY && v.abort(v.checkUnpacked(n, in.Pid, in.Flags)) != nil {
		return fuse.EIO
	}
	if in.Flags&unix.O_ACCMODE != unix.O_RDONLY {
		if err := n.mayChange(); err != nil {
			v.noteRefused(n.path())
			return v.status(err)
		}
		if err := v.copyUp(n); err != nil {
			return v.status(err)
		}
		flag = readWrite
		v.changes++
	}
	if v.onlyAppends(n, in.Flags) {
		flag, n.newAppender = wake.OpenWrite, true
	}
	if n.flag&flag != flag {
		err := v.reopen(n, flag|n.flag)
		if errors.Is(err, fs.ErrPermission) && in.Flags&unix.O_ACCMODE == unix.O_WRONLY {
			err = v.reopen(n, wake.OpenWrite) // it may write the file, but not read it
		}
		// SQLite first tries to open for writing what it only reads.
		if in.Flags&unix.O_ACCMODE == unix.O_WRONLY || errors.Is(err, wake.ErrReadOnly) {
			err = v.noteDenied(err, n.path())
		} else if in.Flags&unix.O_ACCMODE == unix.O_RDWR && errors.Is(err, fs.ErrPermission) {
			v.noteRefused(n.path())
		}
		if err != nil {
			return v.status(err)
		}
	}
	if err := v.noteSource(n, in.Flags); err != nil {
		return v.status(v.abort(err))
	}
	v.unpark(n)
	n.opens++
	n.again, n.isAppended = n.written, n.isAppended || in.Flags&unix.O_APPEND != 0
	if in.Flags&unix.O_APPEND != 0 {
		v.noteAppender(in.Pid, n)
	}
	out.OpenFlags = fuse.FOPEN_KEEP_CACHE
	// Otherwise the kernel would read a page to write part of it.
	if n.flag&wake.OpenRead == 0 || v.guards.Of(n.fileID()) != nil && in.Flags&unix.O_ACCMODE == unix.O_WRONLY {
		out.OpenFlags = fuse.FOPEN_DIRECT_IO
	}
	return fuse.OK
}

// openToExecute is the kernel's FMODE_EXEC, which it passes among the flags of an open.
const openToExecute = 0x20

// mayExecute reports whether a file can be executed. The mount allows that only for a program that
// is kept in the file system, or that has the function's own files.
func (v *view) mayExecute(n *node) bool {
	return v.scope.program != "" || v.typed.isInImage() ||
		n.lowerEntry() != nil || script.Within(n.path(), wake.FilesDir) || v.layers.InState(n.path())
}

// reopen opens a file in the Host, in place of the handle that its node has.
func (v *view) reopen(n *node, flag wake.OpenFlag) error {
	switch {
	case n.path() == "" || !n.visible:
		return fs.ErrNotExist
	case n.file == nil && v.open >= maxOpen:
		return unix.EMFILE
	}
	if err := v.countOp(); err != nil {
		return err
	}
	if e := n.lowerEntry(); e != nil && e.Kind != "" {
		v.attach(n, recordedFile{strings.NewReader(e.Data)}, flag)
		return nil
	}
	f, _, err := v.call.Host.OpenForProgram(n.path(), flag, 0)
	if err != nil {
		return err
	}
	v.detach(n)
	v.attach(n, f, flag)
	if flag&wake.OpenWrite != 0 && !n.created {
		return v.abort(v.call.Host.Claim(f))
	}
	return nil
}

func (v *view) attach(n *node, f wake.HostFile, flag wake.OpenFlag) {
	n.file, n.flag = f, flag
	v.open++
	if flag&wake.OpenWrite != 0 {
		v.writers++
	}
}

// detach closes a node's handle. No program would hear of an error, so the command fails.
func (v *view) detach(n *node) {
	if n.file == nil {
		return
	}
	v.unpark(n)
	v.lost(n, "write", n.file.Close())
	v.open--
	if n.flag&wake.OpenWrite != 0 {
		v.writers--
	}
	n.file, n.flag = nil, 0
}

// lost fails the command if err is not nil.
func (v *view) lost(n *node, op string, err error) {
	if err != nil {
		_ = v.abort(&fs.PathError{Op: op, Path: n.path(), Err: err})
	}
}

func (v *view) Release(_ <-chan struct{}, in *fuse.ReleaseIn) {
	n := v.node(in.NodeId)
	n.opens--
	if n.opens == 0 && !v.park(n) {
		v.detach(n)
		v.lost(n, "change", v.applyPending(n))
	}
}

func (v *view) Read(_ <-chan struct{}, in *fuse.ReadIn, buf []byte) (fuse.ReadResult, fuse.Status) {
	n := v.node(in.NodeId)
	if n.file == nil || v.failed {
		return nil, fuse.EIO
	}
	if err := v.checkRead(n); err != nil {
		return nil, v.status(err)
	}

	v.reads++
	n.read, n.firstRead = true, cmp.Or(n.firstRead, v.reads)
	v.readInput = v.readInput || n.inputPath != "" && script.Within(n.inputPath, v.from[0])
	v.noteRead(n)
	if n.mayBeRead {
		if err := v.noteSource(n, unix.O_RDONLY); err != nil {
			return nil, v.status(v.abort(err))
		}
	}
	got, err := n.file.ReadAt(buf[:in.Size], int64(in.Offset))
	if in.Offset == 0 {
		n.head = terminal.Digest(buf[:min(got, headSize)])
	}
	if err != nil && err != io.EOF {
		v.lost(n, "read", err)
	} else {
		_ = v.abort(v.call.Meter.CountRead(got))
	}
	if v.failed {
		return nil, fuse.EIO
	}
	return fuse.ReadResultData(buf[:got]), fuse.OK
}

// Write fails the command on any error: the kernel writes back after the program's write has
// succeeded.
func (v *view) Write(_ <-chan struct{}, in *fuse.WriteIn, data []byte) (uint32, fuse.Status) {
	n := v.node(in.NodeId)
	if n.flag&wake.OpenWrite == 0 {
		v.lost(n, "write", fs.ErrClosed)
	}
	v.lost(n, "lock", v.takeTurnIfLocked(n, in.Pid))
	if v.failed || v.abort(v.call.Meter.CountWrite(len(data))) != nil {
		return 0, fuse.EIO
	}

	offset := int64(in.Offset)
	if g := v.guards.Of(n.fileID()); g != nil {
		offset -= g.Skip
	}
	if offset < 0 {
		return 0, v.status(v.checkRead(n))
	}
	v.guards.NoteWritten(n.fileID())
	n.lastWrite = v.reads
	if _, err := n.file.WriteAt(data, offset); err != nil {
		v.lost(n, "write", err)
		return 0, fuse.EIO
	}
	n.attr.Size, n.written = max(n.attr.Size, int64(in.Offset)+int64(len(data))), true
	return uint32(len(data)), fuse.OK
}

// After ENOSYS the kernel stops sending these, and reports success to programs. Nothing is durable
// before the function's transaction, and everything is with it.
func (v *view) Flush(<-chan struct{}, *fuse.FlushIn) fuse.Status    { return fuse.ENOSYS }
func (v *view) Fsync(<-chan struct{}, *fuse.FsyncIn) fuse.Status    { return fuse.ENOSYS }
func (v *view) FsyncDir(<-chan struct{}, *fuse.FsyncIn) fuse.Status { return fuse.ENOSYS }

// SetAttr ignores access times, and leaves owners and special bits to noteChosen.
func (v *view) SetAttr(_ <-chan struct{}, in *fuse.SetAttrIn, out *fuse.AttrOut) fuse.Status {
	n := v.node(in.NodeId)
	if n.isTransient() { // no other user can reach it
		v.fillAttr(n, &out.Attr)
		return fuse.OK
	}

	if v.typed.isInImage() && n.isGivenAway(in) {
		return fuse.EPERM
	}

	err := n.mayChange()
	if err == nil && changesFile(n, in) {
		err = v.copyUp(n)
	}
	if err == nil {
		v.noteChosen(n, in)
	}
	if err == nil && n.attr.Mode&fs.ModeSymlink == 0 { // the Host would follow a link
		err = v.noteDenied(v.change(n, in), n.path())
	}
	out.SetTimeout(cacheTimeout)
	v.fillAttr(n, &out.Attr)
	return v.status(err)
}

// changesFile reports whether a request sets another size, mode or time of modification.
func changesFile(n *node, in *fuse.SetAttrIn) bool {
	size, setsSize := in.GetSize()
	mode, setsMode := in.GetMode()
	mtime, setsTime := in.GetMTime()
	return setsSize && int64(size) != n.attr.Size || setsMode && fs.FileMode(mode).Perm() != n.attr.Mode.Perm() ||
		setsTime && !mtime.Equal(n.attr.ModTime)
}

func (v *view) change(n *node, in *fuse.SetAttrIn) error {
	if size, ok := in.GetSize(); ok {
		if err := v.truncate(n, int64(size)); err != nil {
			return err
		}
	}
	if mode, ok := in.GetMode(); ok && fs.FileMode(mode).Perm() != n.attr.Mode.Perm() {
		n.pending.Mode = new(fs.FileMode(mode).Perm())
		n.attr.Mode = n.attr.Mode&^fs.ModePerm | *n.pending.Mode
	}
	if t, ok := in.GetMTime(); ok && !t.Equal(n.attr.ModTime) {
		n.attr.ModTime, n.pending.ModTime = t, &t
		// The kernel reports the time of the last write, which the transaction records anyway.
		if n.written && t.After(v.started.Add(-time.Second)) && time.Until(t) < time.Second {
			n.pending.ModTime = nil
		}
	}
	if n.opens > 0 {
		return nil
	}
	return v.applyPending(n)
}

func (v *view) applyPending(n *node) error {
	change := n.pending
	n.pending = wake.Change{}
	if change == (wake.Change{}) || n.path() == "" || n.attr.Mode.IsDir() && (n.isLayered() || n.lowerEntry() != nil) {
		return nil
	}
	if change.Mode != nil && v.typed != nil && v.layers.InState(n.path()) {
		*change.Mode |= n.attr.Mode & overlay.Mark
	}
	v.closeParked(n)
	if err := errors.Join(v.countOp(), v.makeDir(n)); err != nil {
		return err
	}
	return v.call.Host.SetAttr(n.path(), change)
}

func (v *view) truncate(n *node, size int64) error {
	if v.guards.Of(n.fileID()) != nil && size > 0 {
		return v.checkRead(n)
	}
	if err := v.abort(v.guards.Lift(n.fileID(), n.place())); err != nil {
		return err
	}

	overwrite := size == 0 && len(v.from) > 0 && !n.created && n.links() == 1 && !v.layers.InState(n.path())
	if size == n.attr.Size && !overwrite {
		return nil
	}
	err := v.countOp()
	switch {
	case err != nil:
	case overwrite:
		err = v.recreate(n)
	case n.path() != "":
		err = v.call.Host.SetAttr(n.path(), wake.Change{Size: &size})
	case n.file != nil:
		err = v.call.Host.Truncate(n.file, size)
	default:
		err = fs.ErrPermission
	}
	if err == nil {
		n.attr.Size, n.written = size, true
	}
	return err
}
