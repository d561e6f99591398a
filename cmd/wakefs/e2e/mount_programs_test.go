package e2e

import (
	"errors"
	"fmt"
	"os"
	"testing"

	"golang.org/x/sys/unix"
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
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("needs root to mount a tmpfs")
	}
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
