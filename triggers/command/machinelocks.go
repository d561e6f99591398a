package command

import (
	"encoding/binary"
	"os"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// A program's lock on a file of machineFS is taken on the machine's file, so that the program does
// not read a database while the machine writes it. As with NFS, a new lock also drops the pages
// that the kernel has cached of changed files.

const (
	// lockPoll is the interval between attempts. A blocking call could not be interrupted.
	lockPoll = 10 * time.Millisecond
	// repliesLater is the status of a request that another goroutine answers.
	repliesLater = fuse.Status(unix.EINPROGRESS)
)

func (m *machineFS) SetLk(_ <-chan struct{}, in *fuse.LkIn) fuse.Status  { return m.lock(*in, false) }
func (m *machineFS) SetLkw(_ <-chan struct{}, in *fuse.LkIn) fuse.Status { return m.lock(*in, true) }

func (m *machineFS) GetLk(_ <-chan struct{}, in *fuse.LkIn, out *fuse.LkOut) fuse.Status {
	var lock syscall.Flock_t
	in.Lk.ToFlockT(&lock)
	err := syscall.FcntlFlock(m.handles[in.Fh].Fd(), unix.F_OFD_GETLK, &lock)

	lock.Pid = 0 // the sandbox does not have that process
	out.Lk.FromFlockT(&lock)
	return fuse.ToStatus(err)
}

func (m *machineFS) lock(in fuse.LkIn, mayWait bool) fuse.Status {
	file := m.handles[in.Fh].File
	err := tryLock(file, &in)
	waits := mayWait && err == unix.EAGAIN
	if in.Lk.Typ == unix.F_UNLCK || (err != nil && !waits) {
		return fuse.ToStatus(err)
	}

	var stale []uint64
	for _, h := range m.handles { // a lock may guard other files, as that of SQLite's WAL mode does
		if m.hasChanged(h) || waits {
			stale = append(stale, h.id)
		}
	}
	if stale == nil {
		return fuse.OK
	}

	// Dropping a page waits for its read, which the serving goroutine must answer.
	m.waiting.Store(in.Unique, true)
	go func() {
		defer m.waiting.Delete(in.Unique)
		for err == unix.EAGAIN {
			time.Sleep(lockPoll)
			err = unix.EINTR
			if _, isWanted := m.waiting.Load(in.Unique); isWanted {
				err = tryLock(file, &in)
			}
		}

		// The locked file may have changed through a mapping, which leaves no time stamp. These
		// writes fail only if the kernel no longer has the file or the request.
		for _, id := range append(stale, in.NodeId) {
			const code = 2 // FUSE_NOTIFY_INVAL_INODE; the offset and length of 0 stand for all pages
			_, _ = m.device.Write(message(code, 0, append(binary.NativeEndian.AppendUint64(nil, id), make([]byte, 16)...)))
		}
		_, _ = m.device.Write(message(-int32(fuse.ToStatus(err)), in.Unique, nil))
	}()
	return repliesLater
}

// tryLock sets or removes a lock without waiting. A program cannot write, so a shared range serves
// it as an exclusive one, which a read-only descriptor cannot have.
func tryLock(file *os.File, in *fuse.LkIn) (err error) {
	var lock syscall.Flock_t
	in.Lk.ToFlockT(&lock)
	how := map[int16]int{unix.F_RDLCK: unix.LOCK_SH, unix.F_WRLCK: unix.LOCK_EX, unix.F_UNLCK: unix.LOCK_UN}[lock.Type]
	if lock.Type == unix.F_WRLCK {
		lock.Type = unix.F_RDLCK
	}

	raw, _ := file.SyscallConn() // fails only for nil
	err = os.ErrClosed           // it stays if the sandbox has ended
	_ = raw.Control(func(fd uintptr) {
		if in.LkFlags&fuse.LK_FLOCK != 0 {
			err = unix.Flock(int(fd), how|unix.LOCK_NB)
		} else {
			err = syscall.FcntlFlock(fd, unix.F_OFD_SETLK, &lock)
		}
	})
	return err
}
