package e2e

import (
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/mountpoint"
)

// TestUmountWaits checks that `wakefs umount` returns only after the serving process has exited, so
// that it can be restarted at once.
func TestUmountWaits(t *testing.T) {
	t.Parallel()
	var names []net.Listener // held for all devices, as by exiting processes
	for device := range 500 {
		if l, err := net.Listen("unix", fmt.Sprintf("@wakefs-mount-0:%d", device)); err == nil {
			names = append(names, l)
		}
	}
	n := startNode(t, "--disks", "1")
	m := n.mount()
	for _, l := range names {
		_ = l.Close()
	}
	for _, x := range []*testNode{m, n} {
		n.eventually("umount can wait for "+x.mnt, func() error {
			s, err := mountpoint.ServerOf(x.mnt)
			if err == nil && s.Conn == nil {
				err = errors.New("no process listens")
			}
			s.Close()
			return err
		})
	}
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
