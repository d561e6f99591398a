package mount

import (
	"bytes"
	"cmp"
	"fmt"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
)

// The mount reports that a writer has broken off (client.Handle.BreakOff) if a write fails, or if
// the process that has written last through a handle is killed with the file open. To create or
// truncate the file counts as a write. Appends do not, because loggers usually end by a signal.

// noteWrite records which thread has written through a handle, and with what result.
func (m *Mount) noteWrite(fh uint64, o *handle, thread uint32, err error) {
	noteFailure(o, err)
	if thread == 0 {
		m.noteUnseen(unseenNamespace)
	}
	if o.thread.Swap(thread) != thread {
		m.setWriter(fh, o, m.threads.processOf(thread))
	}
}

// noteAppend records that the last write through a handle was an append.
func (m *Mount) noteAppend(fh uint64, o *handle) {
	o.thread.Store(0)
	m.setWriter(fh, o, 0)
}

func (m *Mount) setWriter(fh uint64, o *handle, process uint32) {
	if o.writer.Swap(process) != process {
		m.handles.keep(fh, o)
	}
}

// noteFailure reports the error of a write, if there is one.
func noteFailure(o *handle, err error) {
	// After the loss of a lock, the content may be that of its next holder.
	if kind := fs.KindOf(err); err != nil && kind != fs.KindLockLost {
		o.file.BreakOff("its last write has failed: " + cmp.Or(errnos[kind], unix.EIO).Error())
	}
}

// noteClose reports a writer that closes a descriptor because it was killed.
func (m *Mount) noteClose(o *handle, thread uint32) {
	writer := o.writer.Load()
	if writer == 0 || writer == fs.UnknownProcess {
		return
	}

	e, exiting := exitOf(thread)
	if !exiting || !hasThread(writer, thread) {
		return
	}

	if hidesStatus(thread) {
		m.noteUnseen(unseenStatus)
	}

	var buf [64]byte
	program := string(bytes.TrimSpace(readProc(writer, "comm", buf[:])))
	if reason := whyBrokenOff(program, e); reason != "" {
		o.file.BreakOff(reason)
	}
}

// whyBrokenOff says why the file that a program has open at its exit is incomplete, or returns "".
func whyBrokenOff(program string, e exit) string {
	switch program {
	case "sftp-server", "sshd", "sshd-session": // they exit with 0, but close what the client closes
		return "the SFTP connection ended with the file open"
	}

	signal := e.signal()
	if signal == 0 {
		return ""
	}
	return fmt.Sprintf("%q was ended by %s", program, cmp.Or(unix.SignalName(signal), signal.String()))
}
