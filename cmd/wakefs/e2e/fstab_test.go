package e2e

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestMountHelper runs the mount.wakefs link as mount(8) does for a line of /etc/fstab.
func TestMountHelper(t *testing.T) {
	testkit.NeedRoot(t) // only root mounts from /etc/fstab
	n := startNode(t)
	n.write("f", "x")
	dir := filepath.Join(n.dir, "a mount")
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	mount := func(options string) (string, int) {
		t.Helper()
		cmd := wakefsCommand(t.Context(), "mount")
		cmd.Args = []string{"mount.wakefs", n.data, dir, "-o", options}
		out, err := cmd.CombinedOutput()
		if exit := new(exec.ExitError); err != nil && !errors.As(err, &exit) {
			t.Fatal(err)
		}
		return string(out), cmd.ProcessState.ExitCode()
	}
	for options, want := range map[string]string{
		"fast": "unknown option fast", "patience=soon": "need a time such as 30s", "state": "needs a value",
	} {
		if out, code := mount(options); code != mountUsage || !strings.Contains(out, want) {
			t.Errorf("-o %s: exit %d, %s", options, code, out)
		}
	}
	if out, code := mount("durability=never"); code != mountFailed || !strings.Contains(out, "--durability never") {
		t.Errorf("what `wakefs mount` refuses: exit %d, %s", code, out)
	}
	defer unix.Unmount(dir, unix.MNT_DETACH) // if it is still mounted
	for range 2 {                            // `mount -a` asks for what is mounted, too
		if out, code := mount("ro,_netdev,x-systemd.automount,patience=1m"); code != 0 || out != "" {
			t.Fatalf("exit %d, %s", code, out)
		}
	}
	if b, err := os.ReadFile(filepath.Join(dir, "f")); err != nil || string(b) != "x" {
		t.Errorf("%q, %v", b, err)
	}
	if err := os.WriteFile(filepath.Join(dir, "g"), nil, 0o644); !errors.Is(err, unix.EROFS) {
		t.Errorf("writing to what is mounted read-only: %v", err)
	}
	if out, code := mount("remount,rw,patience=1m"); code != 0 || out != "" {
		t.Fatalf("remount: exit %d, %s", code, out)
	}
	if err := os.WriteFile(filepath.Join(dir, "g"), nil, 0o644); err != nil {
		t.Errorf("writing to what was mounted anew for that: %v", err)
	}
	if out, code := mount("ro"); code != mountFailed || !strings.Contains(out, "other options") {
		t.Errorf("mounting read-only over a writable mount: exit %d, %s", code, out)
	}
	for want, args := range map[string][]string{
		"already mounted": {newNode(t).data, dir},
		"nsenter":         {n.data, dir, "-N", "/proc/1/ns/mnt"},
	} {
		cmd := wakefsCommand(t.Context(), "mount")
		cmd.Args = append([]string{"mount.wakefs"}, args...)
		if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), want) {
			t.Errorf("%q: %v, %s", args, err, out)
		}
	}
	// without a line in fstab, mount(8) repeats what the kernel lists
	for _, restriction := range []string{"nosuid,", "nodev,", "noexec,"} {
		all := strings.Replace(mountOptions(t, strings.ReplaceAll(dir, " ", `\040`)), restriction, "", 1)
		for _, restricted := range []bool{true, false} {
			options := "remount," + all
			if restricted {
				options = restriction + options
			}
			out, code := mount(options)
			now := mountOptions(t, strings.ReplaceAll(dir, " ", `\040`))
			if code != 0 || strings.Contains(now, restriction) != restricted {
				t.Errorf("-o %s: exit %d, %s; the mount has %s", options, code, out, now)
			}
		}
	}
	n.ok("umount", dir) // which waits until what was written is stored
	if _, err := os.Stat(filepath.Join(dir, "f")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("it is mounted twice: %v", err)
	}
	n.stop()
}

// TestMountWaits checks that a mount with --wait retries until its node is up.
func TestMountWaits(t *testing.T) {
	at, m := testkit.Addr(t), newNode(t)
	n := startNode(t, "--disks", "1", "--listen", at)
	mount := append([]string{"mount", at, m.mnt}, n.asMachine()[2:]...)
	n.stop()
	if _, stderr, code := runWakefs(t, mount...); code != exitNoNode {
		t.Fatalf("no node is there: exit %d, %s", code, stderr)
	}
	cmd := wakefsCommand(t.Context(), append(mount, "--wait", "1m")...)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	n.start()
	n.write("f", "x")
	m.expect("f", "x")
	m.ok("umount", m.mnt)
	if err := cmd.Wait(); err != nil {
		t.Error(err)
	}
	n.stop()
}
