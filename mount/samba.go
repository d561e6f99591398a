package mount

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/mount/internal/smbd"
)

// smbd's close does not mean that its client has finished; see package smbd. A file that it closes
// without a connection is unfinished, and so is a copy with a range that was never written. A file
// that it leaves empty stays open for its content.

const (
	smbEnded = "the SMB connection ended in the middle of a copy"
	smbHole  = "an SMB client closed it before it had sent all parts, or it is a sparse file"
)

// identifyOpener notes whether smbd has opened a new handle for writing.
func (m *Mount) identifyOpener(ctx context.Context, o *handle, a *fs.Attr) {
	process := o.file.Process()
	known := process != 0 && process != fs.UnknownProcess
	if !known || !o.writes() || o.file.Flags()&client.Append != 0 {
		return
	}

	o.opener = m.watched.watch(o, process).kind
	if o.opener == smbd.Hidden {
		m.noteUnseen(unseenStatus)
	}
	if o.opener != smbd.Other && a.Size > 0 {
		isWhole, _ := o.file.IsWhole(ctx) // after an error, the close checks the file as a copy
		o.edits.Store(isWhole)
	}
}

// noteSambaResize counts a change of size as a write. To replace a file, smbd opens it without
// O_TRUNC, and Windows sets the final size before it sends a byte.
func (m *Mount) noteSambaResize(fh uint64, size int64) {
	o := m.handles.get(fh)
	if o == nil || o.opener == smbd.Other {
		return
	}

	m.setWriter(fh, o, o.file.Process())
	if size == 0 {
		o.edits.Store(false)
	}
}

// noteSambaHole reports a copy that lacks a part, whatever has closed it. A program that edits a
// whole file in place, such as a disk image or a database, may leave holes.
func (m *Mount) noteSambaHole(ctx context.Context, o *handle) {
	if o.opener == smbd.Other || o.writer.Load() == 0 || o.edits.Load() {
		return
	}

	hasHole, err := o.file.HasHole(ctx)
	switch {
	case err != nil:
		o.file.BreakOff("it could not be checked for parts that an SMB client has not sent: " + err.Error())
	case hasHole:
		o.file.BreakOff(smbHole)
	}
}

// noteSambaHangup reports a file that smbd closes because its client is gone.
func (m *Mount) noteSambaHangup(ctx context.Context, fh uint64, o *handle) {
	if o.opener != smbd.Connected {
		return
	}

	connected, err := smbd.IsConnected(o.file.Process())
	if err != nil {
		m.log.Warn("cannot see whether Samba's client has finished a file, so it counts as whole; "+
			"`find MOUNT -inum INO` names it", "ino", o.ino(), "err", err)
		return
	}
	if connected {
		return
	}

	o.abandoned.Store(true)
	m.handles.keep(fh, o)
	if o.writer.Load() != 0 || o.file.WouldArriveEmpty(ctx) {
		o.file.BreakOff(smbEnded)
		m.placeholders.Abandon(o.file.Process())
	}
}

// noteSambaWrite keeps a file unfinished after a write that has followed that close. An smbd that
// exits does not wait for its threads' writes (assert_no_pending_aio in source3/smbd/close.c).
func noteSambaWrite(o *handle) {
	if o.abandoned.Load() {
		o.file.BreakOff(smbEnded)
	}
}

// releaseOrHold ends a handle of a file that the kernel has released, and frees its record. For a
// file that smbd has changed, both happen later.
func (m *Mount) releaseOrHold(fh uint64, o *handle) {
	release := func() {
		m.releaseFile(m.ctx, o.file)
		m.memory.Free(o.record)
	}

	isSamba := o.opener != smbd.Other && !o.abandoned.Load()
	isEmpty := isSamba && o.file.WouldArriveEmpty(m.ctx)
	isWritten := isSamba && o.writer.Load() != 0
	if !isEmpty && !isWritten {
		if o.writes() {
			m.placeholders.Release(o.ino())
		}
		release()
		return
	}

	o.held = true
	m.handles.keep(fh, o)
	o.file.DelayRelease(m.ctx)
	if !isEmpty {
		m.placeholders.Linger(o.ino(), o.file.Process(), release)
		return
	}

	m.placeholders.Hold(o.ino(), o.file.Process(), release, func() {
		if o.file.WouldArriveEmpty(m.ctx) { // else the release of its writer is still to come
			o.file.BreakOff(smbEnded)
		}
	})
	if !o.file.WouldArriveEmpty(m.ctx) { // the next writer has overtaken this release
		m.placeholders.Release(o.ino())
	}
}
