package datadir

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/mount"
)

// exitWait is how long a killed process may take to exit once its mount is aborted.
const exitWait = 10 * time.Second

// ReleaseStaleLock frees the data directory from a killed node that is stuck in the kernel. That
// happens if it was killed during a cache invalidation (see package mount). The zombie holds the
// lock and its mount, and exits only when the mount is aborted.
func ReleaseStaleLock(data, mountPoint string, log *slog.Logger) error {
	if mountPoint == "" {
		return nil
	}
	dir, err := disk.OpenDir(data)
	if err != nil {
		return nil // it does not exist yet, or a later step reports the error
	}
	defer dir.Close()
	free := func() bool {
		lock, err := dir.Lock("lock")
		if err == nil {
			_ = lock.Close()
		}
		return fs.KindOf(err) != fs.KindWouldBlock
	}
	if free() {
		return nil
	}
	pid, err := os.ReadFile(filepath.Join(data, "lock"))
	if err != nil || !isZombie(string(bytes.TrimSpace(pid))) {
		return nil
	}
	log.Warn("the previous node was killed and is stuck on its mount; aborting the mount",
		"pid", string(bytes.TrimSpace(pid)), "dir", mountPoint)
	if err := mount.Abort(mountPoint); err != nil {
		return err
	}
	for end := time.Now().Add(exitWait); !free(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(end) {
			return fmt.Errorf("process %s was killed but still locks %s; "+
				"if its mount was not %s, abort that mount with `sudo umount -f DIR`", bytes.TrimSpace(pid),
				data, mountPoint)
		}
	}
	return nil
}

// Lock locks a data directory. It retries while the recorded owner no longer exists, because a
// child that a killed node had just forked can hold the lock a moment longer.
func Lock(dir disk.FS, path string) (io.Closer, error) {
	for end := time.Now().Add(exitWait); ; time.Sleep(10 * time.Millisecond) {
		lock, err := dir.Lock("lock")
		if fs.KindOf(err) != fs.KindWouldBlock || time.Now().After(end) {
			return lock, err
		}
		pid, unknown := os.ReadFile(filepath.Join(path, "lock"))
		if _, there := os.Stat(filepath.Join("/proc", filepath.Base(string(bytes.TrimSpace(pid))))); unknown != nil ||
			there == nil {
			return nil, err
		}
	}
}

// isZombie reports whether a process has exited except for threads blocked in the kernel.
func isZombie(pid string) bool {
	b, err := os.ReadFile(filepath.Join("/proc", filepath.Base(pid), "stat"))
	_, rest, ok := bytes.Cut(b, []byte(") "))
	return err == nil && ok && bytes.HasPrefix(rest, []byte("Z"))
}
