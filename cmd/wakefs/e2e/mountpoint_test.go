package e2e

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestOrdinaryUser checks that a user who may not mount or use a data directory gets the reason and
// a remedy.
func TestOrdinaryUser(t *testing.T) {
	testkit.NeedRoot(t) // to be another user
	const user = 20001
	dir, err := os.MkdirTemp("", "wakefs-test-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	home, roots, empty := filepath.Join(dir, "home"), filepath.Join(dir, "root"), filepath.Join(dir, "empty")
	taken := filepath.Join(home, "lent") // the user's, where root ran a node once
	err = errors.Join(os.Chmod(dir, 0o755), os.Mkdir(home, 0o755), os.Chown(home, user, user), os.Mkdir(roots, 0o755),
		os.Mkdir(empty, 0o755),
		os.WriteFile(filepath.Join(roots, "node.json"), []byte(`{"version": 1}`), 0o600),
		os.Mkdir(taken, 0o700), os.Chown(taken, user, user),
		os.WriteFile(filepath.Join(taken, "node.json"), []byte(`{"version": 1}`), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		flags []string
		want  []string // one of them
	}{
		{
			[]string{"--data", filepath.Join(home, "data"), "--mount", roots},
			[]string{"`chmod 666 /dev/fuse`", "install the package fuse3", "`chown` it", "there is no /dev/fuse"},
		},
		{[]string{"--data", taken}, []string{"`sudo chown -R 20001 " + taken + "`"}},
		{[]string{"--data", roots}, []string{"belongs to another user: run this as that user"}},
		{[]string{"--data", filepath.Join(home, "data"), "--disk", empty}, []string{"belongs to another user: `chown` it"}},
	} {
		cmd := wakefsCommand(t.Context(), append([]string{"up"}, c.flags...)...)
		cmd.Dir = home
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: user, Gid: user}}
		out, err := cmd.CombinedOutput()
		if exit := new(exec.ExitError); !errors.As(err, &exit) || exit.ExitCode() != exitFailed {
			t.Errorf("up %s: %v\n%s", c.flags, err, out)
		}
		output := false
		for _, want := range c.want {
			output = output || strings.Contains(string(out), want)
		}
		if !output {
			t.Errorf("up %s says %s", c.flags, out)
		}
	}
}
