package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestClusterTutorial pastes the tutorial's commands for a cluster, which are its blocks of sh,
// into one shell. They use fixed ports, so the shell runs in a network namespace.
func TestClusterTutorial(t *testing.T) {
	testkit.NeedFUSE(t)
	var script strings.Builder
	for _, b := range blocksOf(t, tutorialDoc) {
		if b.lang == "sh" {
			script.WriteString(b.text)
		}
	}
	dir, bin := t.TempDir(), t.TempDir()
	exe, err := os.Executable()
	if err := errors.Join(err, os.Symlink(exe, filepath.Join(bin, "wakefs"))); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*timeout)
	defer cancel()
	var out logBuffer
	sh := exec.CommandContext(ctx, "bash", "-e", "-c", script.String())
	sh.Dir, sh.Stdout, sh.Stderr, sh.WaitDelay = dir, &out, &out, time.Minute
	sh.Env = append(os.Environ(), beWakefs+"=1", "PATH="+bin+":"+os.Getenv("PATH"))
	sh.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := newNetns(t).do(sh.Start); err != nil {
		t.Fatal(err)
	}
	if err := sh.Wait(); err != nil {
		t.Errorf("the tutorial failed: %v\n%s", err, &out)
		_ = syscall.Kill(-sh.Process.Pid, syscall.SIGKILL) // the nodes that it left running
		for n := 1; n <= 3; n++ {
			_ = unix.Unmount(filepath.Join(dir, fmt.Sprint("mnt", n)), unix.MNT_DETACH)
			log, _ := os.ReadFile(filepath.Join(dir, fmt.Sprint("node", n, ".log")))
			t.Logf("node %d:\n%s", n, log)
		}
		return
	}
	for want, times := range map[string]int{
		"same on node 3": 1, `{"name": "Ada"}`: 1, "same without the leader": 1, `{"name": "Grace"}`: 2, "\nclean\n": 1,
	} {
		if got := strings.Count(out.String(), want); got != times {
			t.Errorf("the output has %q %d times, want %d:\n%s", want, got, times, &out)
		}
	}
}
