package e2e

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
)

// hangUp closes each connection, so that the commands of other tests do not wait for l.
func hangUp(l net.Listener) {
	for c, err := l.Accept(); err == nil; c, err = l.Accept() {
		_ = c.Close()
	}
}

// TestUmountWaits checks that `wakefs umount` returns only after the serving process has exited, so
// that it can be restarted at once.
func TestUmountWaits(t *testing.T) {
	for device := range 500 { // the names are held for all devices, as by exiting processes
		if l, err := net.Listen("unix", fmt.Sprintf("@wakefs-mount-0:%d", device)); err == nil {
			defer l.Close()
			go hangUp(l)
		}
	}

	n := startNode(t, "--disks", "1")
	m := n.mount()
	for _, x := range []*testNode{m, n} {
		x.write("f", strings.Repeat(block("f"), 1000)) // enough to trigger a garbage collection
		pid := x.cmd.Process.Pid
		n.ok("umount", x.mnt)
		if b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid)); err == nil && !strings.Contains(string(b), ") Z ") {
			t.Errorf("unmounted, %s still runs: %s", x.mnt, b)
		}
		if err := <-x.ended; err != nil {
			t.Errorf("unmounted, it ends with %v", err)
		}
		x.cmd = nil
	}
	n.start()
	n.stop()
}

// TestUmountWithCopyInNamespace unmounts a node of whose mount a container has a copy. A bind mount
// comes first, whose end must not stop the node.
func TestUmountWithCopyInNamespace(t *testing.T) {
	testkit.NeedRoot(t) // for a mount namespace
	n := startNode(t, "--disks", "1")
	n.write("f", "content")
	bound := t.TempDir()
	if err := unix.Mount(n.mnt, bound, "", unix.MS_BIND, ""); err != nil {
		t.Fatal(err)
	}
	defer unix.Unmount(bound, unix.MNT_DETACH)
	n.ok("umount", bound)
	n.expect("f", "content")

	container := exec.CommandContext(t.Context(), "sleep", "infinity")
	container.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	if err := container.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = container.Wait() }) // it is killed by then
	n.ok("umount", n.mnt)
	if err := <-n.ended; err != nil {
		t.Errorf("unmounted, the node ends with %v", err)
	}
	n.cmd = nil
}
