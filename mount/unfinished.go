package mount

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"path"
	"regexp"
	"strconv"
	"strings"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
)

// The mount reports that a writer has broken off (client.Handle.BreakOff) if a write fails, or if a
// writer is killed or exits with an error while it has the file open. The writers of a handle are
// the process that has written last, and the process that has opened the handle, such as a script
// whose commands write for it. To create or truncate the file counts as a write. A later write
// takes the report back.
//
// An append counts only if it is a program's output, and not its log (appendsOutput). Even then a
// signal is no failure, because that is how a program that collects records usually ends. Such
// output does not complete a file that an earlier writer has left unfinished.
//
// A writer is judged when it lets go of the file: at the close of a descriptor, or at the release
// if it has written since, through a mapping or an io_uring.

// noteWrite records which thread has written through a handle, and with what result.
func (m *Mount) noteWrite(fh uint64, o *handle, thread uint32, err error) {
	noteFailure(o, err)
	if thread == 0 {
		m.noteUnseen(unseenNamespace)
	}
	hasAppended := o.appender.Swap(0) != 0
	if o.thread.Swap(thread) != thread || hasAppended {
		m.noteWriter(fh, o, m.threads.processOf(thread))
	}
}

func (m *Mount) noteWriter(fh uint64, o *handle, process uint32) {
	if process != o.writer.Load() || o.compared.Load() {
		o.compared.Store(process != o.file.Process() && comparers.MatchString(programOf(process)))
	}
	m.setWriter(fh, o, process)
	m.watchWriter(o)
}

// noteMappedWrite records that the kernel has written pages of a mapping. It does not say whose, so
// without an earlier writer they count as those of the process that has opened the handle.
func (m *Mount) noteMappedWrite(fh uint64, o *handle, err error) {
	noteFailure(o, err)
	if o.writer.Load() == 0 && o.file.Flags()&client.Append == 0 {
		m.setWriter(fh, o, o.file.Process())
	}
	m.watchWriter(o)

	// An exit waits for its last pages. Before Linux 6.15, the release may be too late to judge it.
	if writer := o.writer.Load(); hasLeftMemory(writer) {
		m.noteClose(o, writer)
	}
}

func (m *Mount) watchWriter(o *handle) {
	if writer := o.writer.Load(); writer != 0 && writer != fs.UnknownProcess {
		m.watched.watch(o, writer)
	}
}

// noteAppend records which thread has appended through a handle.
func (m *Mount) noteAppend(fh uint64, o *handle, thread uint32) {
	if o.thread.Swap(thread) == thread && o.appender.Load() != 0 {
		return
	}

	switch process := m.threads.processOf(thread); {
	case o.appender.Swap(process) == process:
	case appendsOutput(thread, o.file.Ino()):
		m.noteWriter(fh, o, process)
	default:
		m.setWriter(fh, o, 0)
	}
}

// noteGap comes before each write. It finds out whether the first one of a handle appends a
// program's output to an unfinished file.
func noteGap(ctx context.Context, o *handle, in *gofuse.WriteIn) error {
	isFirstAppend := in.Flags&unix.O_APPEND != 0 && in.Offset > 0 && o.appender.Load() == 0
	if !isFirstAppend || !appendsOutput(in.Pid, o.file.Ino()) {
		return nil
	}

	reason, err := o.file.WhyUnfinished(ctx)
	if reason != "" {
		o.gap.Store(&reason)
	}
	return err
}

// appendsOutput reports whether a file is the standard output of a thread, as with >>. It is a log
// instead if it takes the thread's errors too, or has the name of one.
func appendsOutput(thread uint32, ino fs.Ino) bool {
	var buf [128]byte
	if !bytes.Contains(readProc(thread, "fdinfo/1", buf[:]), fmt.Appendf(nil, "\nino:\t%d\n", uint64(ino))) {
		return false
	}

	output, err := os.Readlink(procPath(thread, "fd/1"))
	errorOutput, _ := os.Readlink(procPath(thread, "fd/2")) // it may be closed
	return err == nil && output != errorOutput && !strings.EqualFold(path.Ext(output), ".log")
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

// noteClose judges a writer if one of its threads lets go of the file because it exits.
func (m *Mount) noteClose(o *handle, thread uint32) {
	if reason := o.gap.Load(); reason != nil {
		o.file.BreakOff(*reason)
	}
	last := o.writer.Load()
	if last == 0 {
		return
	}
	isSilentCommand := o.thread.Load() == 0 && !hasThread(last, thread)
	if isSilentCommand {
		o.compared.Store(comparers.MatchString(programOf(thread)))
	}
	e, exiting := exitOf(thread)
	if !exiting {
		return
	}

	for _, writer := range []uint32{last, o.file.Process()} {
		if writer == 0 || writer == fs.UnknownProcess || !hasThread(writer, thread) {
			continue
		}
		if hidesStatus(thread) {
			m.noteUnseen(unseenStatus)
		}
		judge(o, programOf(writer), e)
		return
	}
}

// noteRelease judges a writer that has ended, unless it has closed the file after its last write.
func (m *Mount) noteRelease(o *handle) {
	defer m.watched.forget(o)
	p := o.watched.Load()
	if p == nil || o.flushed.Load() || p.id != o.writer.Load() {
		return
	}

	if program, e, ended := p.exit(); ended {
		judge(o, program, e)
	}
}

// judge reports a writer that has broken off.
func judge(o *handle, program string, e exit) {
	if o.compared.Load() && isComparersResult(program, e) || o.appender.Load() != 0 && e.signal() != 0 {
		return
	}
	if reason := whyBrokenOff(program, e); reason != "" {
		o.file.BreakOff(reason)
	}
}

// comparers matches diff, cmp, grep and their variants. Their exit code 1 is a result: the files
// differ, or no line matches. They report errors with 2, and git does so with 128.
var comparers = regexp.MustCompile(`^((z|bz|lz|xz|zstd)?(diff|cmp|[ef]?grep)|diff3|sdiff|rgrep|rg|git)$`)

// isComparersResult reports whether a program that has run a comparer passes on its exit code 1, as
// sudo or a shell does. xargs turns that code into 123.
func isComparersResult(program string, e exit) bool {
	code := e.status.ExitStatus()
	return code == 1 || code == 123 && program == "xargs"
}

// whyBrokenOff says why the file that a program has open at its exit is incomplete, or returns "".
func whyBrokenOff(program string, e exit) string {
	switch program {
	case "sftp-server", "sshd", "sshd-session": // they exit with 0, but close what the client closes
		return "the SFTP connection ended with the file open"
	}

	if signal := e.signal(); signal != 0 {
		return fmt.Sprintf("%s was ended by %s", subject(program), cmp.Or(unix.SignalName(signal), signal.String()))
	}
	code := e.status.ExitStatus()
	if code <= 0 || code == 1 && comparers.MatchString(program) {
		return ""
	}
	return fmt.Sprintf("%s exited with code %d before it closed the file", subject(program), code)
}

// subject names a program in a sentence. Its name is empty if it was gone before the mount asked.
func subject(program string) string {
	if program == "" {
		return "its writer"
	}
	return strconv.Quote(program)
}

func programOf(process uint32) string {
	var buf [64]byte
	return string(bytes.TrimSpace(readProc(process, "comm", buf[:])))
}
