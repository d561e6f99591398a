package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestMetadataDiskDies checks that a node whose data directory's disk has failed asks for a
// restart, and stops on a signal.
func TestMetadataDiskDies(t *testing.T) {
	testkit.NeedRoot(t) // for a disk that fails
	dir := t.TempDir()
	sh := func(script string) string {
		t.Helper()
		out, err := exec.Command("sh", "-ec", "cd "+dir+"; "+script).CombinedOutput()
		if err != nil {
			t.Skipf("this machine cannot make a disk that fails: %v: %s", err, out)
		}
		return strings.TrimSpace(string(out))
	}
	sh("truncate -s 400M img; mkfs.ext4 -q img; mkdir disk; mount -o loop img disk")
	t.Cleanup(func() { sh("umount -l disk") })
	device := sh("losetup -n -O NAME -j img")

	n := newNode(t, "--metrics", "127.0.0.1:0", "--disk", filepath.Join(dir, "data"))
	n.data = filepath.Join(dir, "disk/data")
	n.start()
	if code, body := n.get("/healthz"); code != http.StatusOK {
		t.Errorf("it is healthy: %d %s", code, body)
	}
	sh("truncate -s 10M img; losetup -c " + device)
	n.eventually("it asks for a new start", func() error {
		_ = os.WriteFile(n.path("f"), nil, 0o644) // it fails
		if code, body := n.get("/healthz"); code != http.StatusServiceUnavailable ||
			!strings.Contains(body, "cannot write the raft log") {
			return fmt.Errorf("%d %s", code, body)
		}
		if _, body := n.get("/metrics"); !strings.Contains(body, "\nwakefs_metadata_stopped 1\n") {
			return errors.New(body)
		}
		return nil
	})
	if err := n.cmd.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	if err := <-n.ended; err == nil {
		t.Error("the failure to store is not reported")
	}
	n.cmd = nil
}
