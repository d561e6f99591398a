package e2e

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// holdPath returns an O_PATH descriptor, which references a dentry as a working directory does.
func holdPath(t *testing.T, path string) *os.File {
	t.Helper()
	f, err := os.OpenFile(path, unix.O_PATH, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.Close() })
	return f
}

// TestSecondMountDetachesNothing checks that programs keep the paths of their directories and open
// files, and the mounts below the first mount, when a second one appears.
func TestSecondMountDetachesNothing(t *testing.T) {
	testkit.NeedRoot(t) // to mount a tmpfs
	n := startNode(t)
	n.write("project/src/main.c", "x")
	n.write("app/cache/hidden", "x")
	if err := unix.Mount("tmpfs", n.path("app/cache"), "tmpfs", 0, "size=1m"); err != nil {
		t.Fatal(err)
	}
	defer unix.Unmount(n.path("app/cache"), unix.MNT_DETACH)
	n.write("app/cache/kept", "x")
	held := []*os.File{holdPath(t, n.path("project/src")), holdPath(t, n.path("project/src/main.c"))}

	m := n.mount()
	n.write("seen", "x")
	if err := os.Remove(m.path("seen")); err != nil {
		t.Fatal(err)
	}
	n.eventually("the first mount sees the second's change", func() error {
		if _, err := os.Stat(n.path("seen")); !errors.Is(err, os.ErrNotExist) {
			return errors.Join(err, errors.New("the file is still there"))
		}
		return nil
	})
	for _, f := range held {
		if path, err := os.Readlink(fmt.Sprint("/proc/self/fd/", f.Fd())); err != nil || path != f.Name() {
			t.Errorf("the path of %s is now %q, %v", f.Name(), path, err)
		}
	}
	if _, err := os.Stat(n.path("app/cache/kept")); err != nil {
		t.Errorf("the tmpfs is unmounted: %v", err)
	}
}

// TestDeletedFilesFreeTheirSpace deletes files that another mount has looked at. Only the one that
// is open there may keep its space, until it is closed.
func TestDeletedFilesFreeTheirSpace(t *testing.T) {
	n := startNode(t)
	m := n.mount()
	const size = 1 << 20
	content := strings.Repeat("x", size)
	for _, name := range []string{"seen", "linked", "open"} {
		n.write(name, content)
	}
	f, err := os.Open(m.path("open"))
	if err = errors.Join(err, os.Link(n.path("linked"), n.path("link"))); err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	names := []string{"seen", "linked", "link", "open"}
	for _, name := range names {
		if _, err := os.Stat(m.path(name)); err != nil {
			t.Fatal(err)
		}
	}
	time.Sleep(2 * fs.LeaseTTL) // or revoking their leases would drop the names
	for _, name := range names {
		if err := os.Remove(n.path(name)); err != nil {
			t.Fatal(err)
		}
	}
	awaitFiles := func(want uint64) {
		t.Helper()
		n.eventually("the space is free", func() error {
			if used := uint64(n.status().Used); used/size != want {
				return fmt.Errorf("%d bytes are in use, want those of %d files", used, want)
			}
			return nil
		})
	}
	awaitFiles(1)
	if b, err := io.ReadAll(f); err != nil || string(b) != content {
		t.Errorf("the open file has %d bytes, %v", len(b), err)
	}
	if err := f.Close(); err != nil {
		t.Error(err)
	}
	awaitFiles(0)
}

// TestLockEndsWithClose has two mounts take turns with a lock that only close releases. The next
// attempt, which does not block, must find it free.
func TestLockEndsWithClose(t *testing.T) {
	n := startNode(t)
	mounts := []*testNode{n, n.mount()}
	for name, lock := range map[string]func(*os.File) error{
		"flock": func(f *os.File) error { return unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) },
		"ofd": func(f *os.File) error {
			return unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_WRLCK})
		},
	} {
		for i := range 1000 {
			f, err := os.OpenFile(mounts[i%2].path(name), os.O_CREATE|os.O_RDWR, 0o644)
			if err == nil {
				err = errors.Join(lock(f), f.Close())
			}
			if err != nil {
				t.Fatalf("%s, turn %d: %v", name, i, err)
			}
		}
	}
}

// TestFullDiskErrorIsNotRepeated checks that neither a later fsync nor the node's stop repeats the
// error of a close, although a reader keeps the file open.
func TestFullDiskErrorIsNotRepeated(t *testing.T) {
	testkit.NeedRoot(t) // to mount a small disk
	disk := t.TempDir()
	if err := unix.Mount("tmpfs", disk, "tmpfs", 0, "size=16m"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Unmount(disk, unix.MNT_DETACH) })
	n := startNode(t, "--disk", disk)
	n.write("big", "")
	reader, err := os.Open(n.path("big"))
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	if err := os.WriteFile(n.path("big"), make([]byte, 20<<20), 0o644); !errors.Is(err, unix.ENOSPC) {
		t.Fatalf("writing more than fits: %v", err)
	}
	if err := reader.Sync(); err != nil {
		t.Errorf("a later fsync: %v", err)
	}
	n.stop()
}
