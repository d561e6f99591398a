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

	"github.com/wakefs/wakefs/fs/testkit"
)

// newTerminal opens a pseudo-terminal and returns its master and slave sides.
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

// TestServiceHangup checks that a node without a terminal survives SIGHUP, which log rotation
// sends.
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

// TestMountPointIsSealed checks that even root cannot write to a service's mount point while
// nothing is mounted. Such files would be hidden, and would keep the node from starting.
func TestMountPointIsSealed(t *testing.T) {
	testkit.NeedRoot(t) // only root makes folders immutable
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
	// before the node was a service
	if err := os.WriteFile(n.path("stray"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	n.start()
	n.expect("log", "x")
	if !strings.Contains(n.log.String(), "stray") {
		t.Errorf("the log does not mention the file beneath the mount:\n%s", n.log)
	}
	n.stop()
}

// unseal makes a mount point an ordinary folder again.
func unseal(dir string) {
	if f, err := os.Open(dir); err == nil {
		// it may never have been sealed
		_ = unix.IoctlSetPointerInt(int(f.Fd()), unix.FS_IOC_SETFLAGS, 0)
		_ = f.Close()
	}
}

// TestCrashIsNoUsageError checks that a crash ends a node by a signal, after which systemd starts
// it again, and that the kernel dumps no core even where that is allowed.
func TestCrashIsNoUsageError(t *testing.T) {
	t.Setenv("GOTRACEBACK", "")
	n := newNode(t, "--disks", "1")
	n.bin = filepath.Join(n.dir, "with-core-dumps")
	wrapper := "#!/bin/sh\nulimit -c $(ulimit -Hc) && exec \"$WAKEFS_BIN\" \"$@\"\n"
	if err := os.WriteFile(n.bin, []byte(wrapper), 0o755); err != nil {
		t.Fatal(err)
	}
	n.start()
	if err := n.cmd.Process.Signal(syscall.SIGSEGV); err != nil {
		t.Fatal(err)
	}
	end := <-n.ended
	status := n.cmd.ProcessState.Sys().(syscall.WaitStatus)
	n.cmd = nil
	if status.Signal() != syscall.SIGABRT || status.CoreDump() {
		t.Errorf("the crash ends with %v", end)
	}
	if !strings.Contains(n.log.String(), "SIGSEGV") {
		t.Error("the log does not name the cause")
	}
}
