package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestRootDirectory checks that with --suid and --dev the mount works as a chroot and as an
// overlay's upper layer.
func TestRootDirectory(t *testing.T) {
	testkit.NeedRoot(t) // only root may mount so
	n := startNode(t, "--suid", "--dev")
	if opts := mountOptions(t, n.mnt); strings.Contains(opts, "nosuid") || strings.Contains(opts, "nodev") ||
		!strings.Contains(opts, "noatime") {
		t.Errorf("mounted with %s", opts)
	}

	id, err := exec.LookPath("id")
	if err != nil {
		t.Fatal(err)
	}
	program, err := os.ReadFile(id)
	if err != nil {
		t.Fatal(err)
	}
	n.write("id", string(program))
	if err := os.Chmod(n.path("id"), 0o755|os.ModeSetuid); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(n.dir, 0o755); err != nil { // another user must reach it
		t.Fatal(err)
	}
	cmd := exec.Command(n.path("id"), "-u")
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 20001, Gid: 20001}}
	if out, err := cmd.CombinedOutput(); err != nil || strings.TrimSpace(string(out)) != "0" {
		t.Errorf("a setuid program of root's runs as %q, %v", out, err)
	}

	if err := unix.Mknod(n.path("null"), unix.S_IFCHR|0o666, int(unix.Mkdev(1, 3))); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(n.path("null"), []byte("x"), 0); err != nil {
		t.Errorf("a device file: %v", err)
	}
	checkOverlay(t, n.path("overlay"))
	n.stop()
}

// checkOverlay uses a directory as the upper layer of an overlay and replaces what the lower one
// has.
func checkOverlay(t *testing.T, dir string) {
	for _, d := range []string{"lower", "upper", "work", "merged"} {
		if err := os.MkdirAll(filepath.Join(dir, d), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(filepath.Join(dir, "lower/a"), []byte("below"), 0o644); err != nil {
		t.Fatal(err)
	}
	merged := filepath.Join(dir, "merged")
	err := unix.Mount("overlay", merged, "overlay", 0, "lowerdir="+dir+"/lower,upperdir="+dir+"/upper,workdir="+dir+"/work")
	if err == unix.ENODEV {
		t.Log("not checked as an upper layer: the kernel has no overlayfs")
		return
	}
	if err != nil {
		t.Fatalf("the mount as the upper layer of an overlay: %v", err)
	}
	defer func() {
		if err := unix.Unmount(merged, 0); err != nil {
			t.Error(err)
		}
	}()
	a := filepath.Join(merged, "a")
	if err := os.Remove(a); err != nil {
		t.Fatal(err)
	}
	var st unix.Stat_t
	if err := unix.Lstat(filepath.Join(dir, "upper/a"), &st); err != nil || st.Mode&unix.S_IFMT != unix.S_IFCHR ||
		st.Rdev != 0 {
		t.Errorf("what was removed is not a device 0:0 in the upper layer: mode %o, %v", st.Mode, err)
	}
	if err := os.Mkdir(a, 0o755); err != nil {
		t.Fatal(err)
	}
	if entries, err := os.ReadDir(a); err != nil || len(entries) > 0 {
		t.Errorf("a new directory has %d entries, %v", len(entries), err)
	}
}

// mountOptions are those that the kernel shows of a mount.
func mountOptions(t *testing.T, dir string) string {
	t.Helper()
	table, err := os.ReadFile("/proc/self/mounts")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(table)) {
		if f := strings.Fields(line); f[1] == dir {
			return f[3]
		}
	}
	t.Fatalf("%s is not mounted", dir)
	return ""
}
