package e2e

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestRefusals checks that bad input is refused with a clear message and the documented exit code,
// and that nothing is lost.
func TestRefusals(t *testing.T) {
	n := startNode(t)
	n.write("keep", "kept")
	other := t.TempDir()
	file := filepath.Join(other, "file")
	full := filepath.Join(other, "full")
	if err := errors.Join(os.WriteFile(file, nil, 0o644), os.Mkdir(full, 0o755),
		os.WriteFile(filepath.Join(full, "x"), nil, 0o644), os.Mkdir(filepath.Join(other, "m"), 0o755)); err != nil {
		t.Fatal(err)
	}
	newer := filepath.Join(other, "newer")
	if err := errors.Join(os.Mkdir(newer, 0o755),
		os.WriteFile(filepath.Join(newer, "node.json"), []byte(`{"version": 99}`), 0o644)); err != nil {
		t.Fatal(err)
	}
	fresh := filepath.Join(other, "fresh")
	for _, c := range []struct {
		args []string
		code int
		want string // a substring of the message
	}{
		{[]string{"up", "--data", n.data}, exitFailed, fmt.Sprint(n.cmd.Process.Pid)},
		{[]string{"up", "--data", fresh, "--mount", filepath.Join(other, "none", "mnt")}, exitFailed, "mkdir -p"},
		{[]string{"up", "--data", fresh, "--mount", file}, exitFailed, "not a directory"},
		{[]string{"up", "--data", fresh, "--mount", full}, exitFailed, "not empty"},
		{[]string{"up", "--data", fresh, "--mount", n.mnt}, exitFailed, "already a mount point"},
		{
			[]string{"up", "--data", filepath.Join(other, "m", "data"), "--mount", filepath.Join(other, "m")}, exitUsage,
			"below the mount point",
		},
		{[]string{"up", "--data", newer}, exitFailed, "newer wakefs"},
		{[]string{"up", "--data", n.dir}, exitUsage, n.data + " is: use that"},
		{[]string{"status", "--data", n.dir}, exitNoNode, "did you mean --data " + n.data},
		{[]string{"up", "--data", fresh, "--disks", "0"}, exitUsage, "--disks 0"},
		{[]string{"up", "--data", fresh, "--disk", other, "--disk", other}, exitUsage, "given twice"},
		{[]string{"up", "--data", fresh, "--disk", other + "," + fresh}, exitUsage, "looks like several folders"},
		{[]string{"up", "--data", fresh, "--listen", "7400"}, exitUsage, "a port, such as"},
		{[]string{"up", "--data", fresh, "--allow-http", "example.com"}, exitUsage, "such as https://"},
		{[]string{"secret", "add", "a/b", "--data", n.data}, exitUsage, "is not a valid secret name"},
		{[]string{"secret", "remove", "none", "--data", n.data}, exitFailed, "wakefs secret list"},
		{[]string{"up", "--data", fresh, "--durability", "never"}, exitUsage, "--durability never"},
		{[]string{"up", "--data", fresh, "--triggers", filepath.Join(other, "none")}, exitFailed, "does not exist"},
		{[]string{"status", "--data", filepath.Join(other, "nothing")}, exitNoNode, "wakefs up --data"},
		{[]string{"function", "show", "nobody", "--data", n.data}, exitFailed, "wakefs function list"},
		{[]string{"function", "retry", "--data", n.data}, exitUsage, "--help"},
		{[]string{"function", "drop", "x", "seven", "--data", n.data}, exitUsage, "seven"},
		{[]string{"function", "rollback", "nobody", "--data", n.data}, exitFailed, "no such function"},
		{[]string{"backup", other, "--data", n.data}, exitUsage, "is a directory: give a file, such as"},
		{[]string{"frobnicate"}, exitUsage, "wakefs --help"},
		{[]string{"status", "--nonsense"}, exitUsage, "--help"},
	} {
		_, stderr, code := runWakefs(t, c.args...)
		if code != c.code || !strings.Contains(stderr, c.want) {
			t.Errorf("wakefs %s: exit %d, want %d with %q:\n%s", strings.Join(c.args, " "), code, c.code, c.want, stderr)
		}
	}
	n.expect("keep", "kept")
	n.stop()
	// A directory that is another node's disk.
	if _, stderr, code := runWakefs(t, "up", "--data", fresh, "--disk", filepath.Join(n.data, "meta")); code == 0 {
		t.Errorf("a folder with foreign files was taken as a disk: %s", stderr)
	}
}

// TestContainerLacks checks that a node names what its container lacks.
func TestContainerLacks(t *testing.T) {
	testkit.NeedRoot(t) // to take things away
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ take, want string }{
		{"mount -t tmpfs none /dev &&", "modprobe fuse"},
		{"exec setpriv --bounding-set -sys_admin", "--cap-add SYS_ADMIN"},
		{`mkdir "$1/data" && mount --bind "$1/data" "$1/data" && mount -o remount,bind,ro "$1/data" &&`, "read-only"},
	} {
		cmd := exec.Command("unshare", "-m", "sh", "-c", c.take+` "$0" up --data "$1/data" --mount "$1/mnt" 2>&1`,
			exe, t.TempDir())
		cmd.Env = append(os.Environ(), beWakefs+"=1")
		if out, err := cmd.Output(); err == nil || !strings.Contains(string(out), c.want) {
			t.Errorf("after %s\n%v\n%s", c.take, err, out)
		}
	}
}
