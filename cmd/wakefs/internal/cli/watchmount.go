package cli

import (
	"context"
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// A node answers before it has mounted, and a mount may end while its cluster runs. A command would
// then find an empty folder, and fail or even succeed on it. So a durable watch looks at the mount
// before each command, and again after a failure.

// A mountCheck remembers a mount, without keeping it busy.
type mountCheck struct {
	device  uint64
	wasFUSE bool
	// unmounts is an inotify descriptor that reports the end of the mount, or 0. The kernel gives
	// the device number of a mount that has ended to the next.
	unmounts int
}

// checkMount returns an outage unless commands can find their files below dir.
func (w *watcher) checkMount(ctx context.Context, dir string) error {
	if dir == "" || !w.q.Keep {
		return nil
	}

	err := w.mounted.remember(ctx, dir, w.ownMount)
	if err != nil {
		return &exitError{exitNoNode, fmt.Errorf(
			"the mount at %s is unavailable: %w (name another with --mount, or none with --mount '')", dir, err)}
	}
	return nil
}

// remember checks that wakefs is mounted at dir. With anyKind, dir may show the files in another
// way, as through NFS.
func (m *mountCheck) remember(ctx context.Context, dir string, anyKind bool) error {
	now, err := lookAtMount(ctx, dir)
	if err != nil {
		return err
	}
	isOtherKind := anyKind && !m.wasFUSE && !now.isEmpty
	if !now.isFUSE && !isOtherKind {
		return errors.New("nothing is mounted there")
	}
	m.device = now.device
	m.wasFUSE = now.isFUSE

	if m.unmounts <= 0 { // without inotify, the device and the leader still show most outages
		m.unmounts, _ = unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK)
	}
	for m.hasEnded() { // earlier mounts
	}
	_, _ = unix.InotifyAddWatch(m.unmounts, dir, unix.IN_UNMOUNT)
	return nil
}

func (m *mountCheck) hasEnded() bool {
	n, _ := unix.Read(m.unmounts, make([]byte, 4096)) // EAGAIN if there is no event
	return n > 0
}

// isUnchanged reports whether the mount at dir works, and is the remembered one.
func (m *mountCheck) isUnchanged(ctx context.Context, dir string) bool {
	now, err := lookAtMount(ctx, dir)
	return err == nil && now.device == m.device && !m.hasEnded()
}

type mountLook struct {
	device  uint64
	isFUSE  bool
	isEmpty bool // only if it is not FUSE
}

// lookAtMount returns early if ctx ends, because a mount blocks while its cluster is unreachable.
func lookAtMount(ctx context.Context, dir string) (mountLook, error) {
	var state mountLook
	looked := make(chan error, 1)
	go func() { looked <- state.read(dir) }()

	select {
	case err := <-looked:
		return state, err
	case <-ctx.Done():
		return mountLook{}, ctx.Err()
	}
}

func (s *mountLook) read(dir string) error {
	root, err := os.OpenFile(dir, unix.O_PATH, 0)
	if err != nil {
		return errors.Unwrap(err) // without the path
	}
	defer root.Close()

	var volume unix.Statfs_t
	if err := unix.Fstatfs(int(root.Fd()), &volume); err != nil { // never cached
		return err
	}
	var attr unix.Stat_t
	if err := unix.Fstat(int(root.Fd()), &attr); err != nil {
		return err
	}

	s.device = attr.Dev
	s.isFUSE = volume.Type == unix.FUSE_SUPER_MAGIC
	if !s.isFUSE {
		entries, _ := os.ReadDir(dir) // then it shows no files
		s.isEmpty = len(entries) == 0
	}
	return nil
}
