package e2e

import (
	"errors"
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestHandleOfDeletedFileIsStale opens a file as an NFS server does. A reader on another mount
// keeps the inode from the reaper.
func TestHandleOfDeletedFileIsStale(t *testing.T) {
	testkit.NeedRoot(t)
	n := startNode(t)
	m := n.mount()
	n.write("f", "text")

	reader, err := os.Open(n.path("f"))
	root, other := os.Open(m.mnt)
	handle, _, third := unix.NameToHandleAt(unix.AT_FDCWD, n.path("f"), 0)
	if err := errors.Join(err, other, third, os.Remove(n.path("f"))); err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	defer root.Close()

	fd, err := unix.OpenByHandleAt(int(root.Fd()), handle, unix.O_RDONLY)
	if err == nil {
		defer unix.Close(fd)
	}
	if err != unix.ESTALE {
		t.Errorf("opening the handle returns %v, want ESTALE", err)
	}
}
