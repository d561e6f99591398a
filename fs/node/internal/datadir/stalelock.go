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

// hangingFor is how long what is left of a killed process may take to end once its mount has.
const hangingFor = 10 * time.Second

// endKilled frees the data directory from a node that was killed at the one moment in which the kernel does not let go of it (see package mount,
// invalidator): it holds the directory and its mount, and cannot be killed once more.
func ReleaseStaleLock(data, mountPoint string, log *slog.Logger) error {
	if mountPoint == "" {
		return nil
	}
	dir, err := disk.OpenReal(data)
	if err != nil {
		return nil // there is none yet, or others say what is wrong with it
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
	log.Warn("the node before was killed and hangs over its mount: that is ended", "pid", string(bytes.TrimSpace(pid)), "dir", mountPoint)
	if err := mount.Abort(mountPoint); err != nil {
		return err
	}
	for end := time.Now().Add(hangingFor); !free(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(end) {
			return fmt.Errorf("process %s was killed and still holds %s; if it had another mount than %s, end that with `sudo umount -f DIR`", bytes.TrimSpace(pid), data, mountPoint)
		}
	}
	return nil
}

// lockData takes the lock of a data directory. A process that a killed node was just about to start can have it for a moment longer than the node.
func Lock(dir disk.FS, path string) (io.Closer, error) {
	for end := time.Now().Add(hangingFor); ; time.Sleep(10 * time.Millisecond) {
		lock, err := dir.Lock("lock")
		if fs.KindOf(err) != fs.KindWouldBlock || time.Now().After(end) {
			return lock, err
		}
		pid, unknown := os.ReadFile(filepath.Join(path, "lock"))
		if _, there := os.Stat(filepath.Join("/proc", filepath.Base(string(bytes.TrimSpace(pid))))); unknown != nil || there == nil {
			return nil, err
		}
	}
}

// isZombie tells whether a process has ended but for what waits in the kernel.
func isZombie(pid string) bool {
	b, err := os.ReadFile(filepath.Join("/proc", filepath.Base(pid), "stat"))
	_, rest, ok := bytes.Cut(b, []byte(") "))
	return err == nil && ok && bytes.HasPrefix(rest, []byte("Z"))
}
