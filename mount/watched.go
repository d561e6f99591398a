package mount

import (
	"slices"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/mount/internal/smbd"
)

// The kernel releases a file that only a mapping or an io_uring holds after its process has ended,
// and perhaps after /proc has forgotten that process. From Linux 6.15 on, a pidfd keeps the status.

// A watchedProcess is a process that has opened a file for writing, or has written to one.
type watchedProcess struct {
	id      uint32
	pidfd   int // -1 if the kernel has refused one
	kind    smbd.Kind
	handles int // guarded by watchedProcesses.mu
}

// maxIdleProcesses is how many processes stay watched without a handle. One that writes file after
// file is thus identified once, and costs one system call for each further file.
const maxIdleProcesses = 8

// watchedProcesses has one descriptor for each process, however many files that writes.
type watchedProcesses struct {
	mu   sync.Mutex
	byID map[uint32]*watchedProcess
	idle []*watchedProcess // oldest first
}

// watch makes a handle refer to a process, in place of the one that it had.
func (w *watchedProcesses) watch(o *handle, id uint32) *watchedProcess {
	if p := o.watched.Load(); p != nil && p.id == id {
		return p
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	p := w.byID[id]
	if p == nil || p.isGone() { // its ID has been used again
		p = &watchedProcess{id: id, pidfd: -1, kind: smbd.Identify(id, programOf(id))}
		if fd, err := unix.PidfdOpen(int(id), 0); err == nil {
			p.pidfd = fd
		}
		if w.byID == nil {
			w.byID = map[uint32]*watchedProcess{}
		}
		w.byID[id] = p
	}

	p.handles++
	w.idle = slices.DeleteFunc(w.idle, func(idle *watchedProcess) bool { return idle == p })
	w.dropLocked(o.watched.Swap(p))
	return p
}

// forget is for a handle that is released.
func (w *watchedProcesses) forget(o *handle) {
	if p := o.watched.Swap(nil); p != nil {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.dropLocked(p)
	}
}

func (w *watchedProcesses) dropLocked(p *watchedProcess) {
	if p == nil {
		return
	}
	p.handles--
	if p.handles > 0 {
		return
	}

	if p.pidfd < 0 { // nothing would show that its ID has been used again
		w.removeLocked(p)
		return
	}

	w.idle = append(w.idle, p)
	if len(w.idle) > maxIdleProcesses {
		w.removeLocked(w.idle[0])
		w.idle = slices.Delete(w.idle, 0, 1)
	}
}

// close forgets the processes that have no handle.
func (w *watchedProcesses) close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, p := range w.idle {
		w.removeLocked(p)
	}
	w.idle = nil
}

func (w *watchedProcesses) removeLocked(p *watchedProcess) {
	if w.byID[p.id] == p {
		delete(w.byID, p.id)
	}
	if p.pidfd >= 0 {
		_ = unix.Close(p.pidfd) // it has no data
	}
}

func (p *watchedProcess) isGone() bool { return unix.PidfdSendSignal(p.pidfd, 0, nil, 0) == unix.ESRCH }

// exit returns how the process has ended. It reports false if it has not, or the kernel does not
// say. program is empty if the process is gone.
func (p *watchedProcess) exit() (program string, e exit, ended bool) {
	// In this order, because the pidfd gets the status just before /proc loses it.
	if hasLeftMemory(p.id) {
		e, ended = exitOf(p.id)
		program = programOf(p.id)
	}

	info := unix.PidfdInfo{Mask: unix.PIDFD_INFO_EXIT}
	if err := unix.IoctlPidfdInfo(p.pidfd, &info); err == nil && info.Mask&unix.PIDFD_INFO_EXIT != 0 {
		return "", exit{status: syscall.WaitStatus(info.Exit_code)}, true
	}
	return program, e, ended
}
