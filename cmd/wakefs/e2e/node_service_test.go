package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// newTerminal makes a terminal: what its window has, and what programs in it have. The first is closed with the window.
func newTerminal(t *testing.T) (screen, terminal *os.File) {
	t.Helper()
	screen, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	if err := unix.IoctlSetPointerInt(int(screen.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	n, err := unix.IoctlGetInt(int(screen.Fd()), unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	terminal, err = os.OpenFile(fmt.Sprint("/dev/pts/", n), os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	return screen, terminal
}

// TestServiceHangup: SIGHUP is what services are sent when their log was rotated. A node that is one goes on.
func TestServiceHangup(t *testing.T) {
	n := newNode(t, "--disks", "1")
	n.service = true
	n.start()
	if err := n.cmd.Process.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	n.write("f", "x")
	n.ok("status", "--ready")
	n.stop()
}

// TestNothingBeneath: what is written to the mount point of a service while nothing is mounted there would be hidden by the mount, and keep the
// node from starting. So it is refused, to root too.
func TestNothingBeneath(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root makes folders immutable")
	}
	t.Setenv("NOTIFY_SOCKET", filepath.Join(t.TempDir(), "nobody listens"))
	n := startNode(t, "--disks", "1")
	for range 2 {
		n.write("log", "x")
		n.stop()
		if err := os.WriteFile(n.path("log"), nil, 0o644); !errors.Is(err, unix.EPERM) {
			t.Fatalf("writing beneath the mount: %v", err)
		}
		n.start()
	}
	n.stop()
	unseal(n.mnt)
	if err := os.WriteFile(n.path("stray"), nil, 0o644); err != nil { // before the node was a service
		t.Fatal(err)
	}
	n.start()
	n.expect("log", "x")
	if !strings.Contains(n.log.String(), "stray") {
		t.Errorf("nothing tells of the file beneath the mount:\n%s", n.log)
	}
	n.stop()
}

// unseal makes a mount point an ordinary folder again.
func unseal(dir string) {
	if f, err := os.Open(dir); err == nil {
		_ = unix.IoctlSetPointerInt(int(f.Fd()), unix.FS_IOC_SETFLAGS, 0) // it may never have been sealed
		_ = f.Close()
	}
}
