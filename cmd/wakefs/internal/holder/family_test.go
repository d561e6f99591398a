package holder

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newFamily(t *testing.T) *Family {
	t.Chdir(t.TempDir())
	f, err := Adopt()
	must(t, err)
	f.Grace = 0
	t.Cleanup(func() {
		f.daemons = nil
		must(t, errors.Join(f.End(), f.Release()))
	})
	return f
}

// run returns when the shell of a script has exited.
func run(t *testing.T, f *Family, script string, env ...string) {
	t.Helper()
	must(t, f.StartCommand("/bin/sh", []string{"sh", "-c", script}, append(os.Environ(), env...)))
	_, err := f.Wait(t.Context())
	must(t, err)
}

// sleeper is a command that writes its process ID to a file, and ignores SIGTERM.
func sleeper(file string) string {
	return `sh -c 'trap "" TERM; echo $$ >` + file + `; exec sleep 600'`
}

func pidIn(t *testing.T, file string) (pid int) {
	t.Helper()
	testkit.Eventually(t, "a process writes "+file, func() error {
		text, _ := os.ReadFile(file) // then it is no number
		var err error
		pid, err = strconv.Atoi(strings.TrimSpace(string(text)))
		return err
	})
	return pid
}

func isAlive(pid int) bool { return !errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) }

func TestEndReachesAllButEarlierDaemons(t *testing.T) {
	f := newFamily(t)
	run(t, f, "setsid "+sleeper("agent")+" &")
	must(t, f.Await(t.Context()))

	run(t, f, "("+sleeper("orphan")+" &); (setsid "+sleeper("detached")+" &); ("+sleeper("grandchild")+"; true) &")
	stays := map[string]bool{"agent": true, "orphan": false, "detached": false, "grandchild": false}
	for name := range stays {
		pidIn(t, name)
	}
	must(t, f.End())
	for name, want := range stays {
		if isAlive(pidIn(t, name)) != want {
			t.Errorf("the %s is alive: %v", name, !want)
		}
	}
}

func TestAwaitOutlastsBackgroundProcesses(t *testing.T) {
	f := newFamily(t)
	run(t, f, "(until [ -e go ]; do sleep 0.01; done; (sleep 0.05; : >result) &) &")
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if f.Await(ended) == nil {
		t.Fatal("Await has returned while a process runs")
	}

	must(t, os.WriteFile("go", nil, 0o644))
	must(t, f.Await(t.Context()))
	_, err := os.Stat("result")
	must(t, err)
}

func TestProofNeedsAllProcessesEnded(t *testing.T) {
	f := newFamily(t)
	locked, err := NewProof(".")
	must(t, err)
	if locked.HasEnded() {
		t.Error("a holder that runs has ended")
	}

	unlocked := Proof{Dir: ".", ID: strings.ToUpper("a" + locked.ID)}
	if unlocked.HasEnded() {
		t.Error("a holder of another machine has ended")
	}
	must(t, os.WriteFile(unlocked.path(), nil, 0o644))
	run(t, f, "sh -c 'echo $$ >pid; kill -STOP $$' &", Variable+"="+unlocked.ID)
	pidIn(t, "pid")
	if unlocked.HasEnded() {
		t.Error("a holder has ended, although one of its processes is left")
	}
	must(t, f.End())
	if !unlocked.HasEnded() {
		t.Error("a holder without processes has not ended")
	}
}

func TestProofStaysInItsDirectory(t *testing.T) {
	file := filepath.Join(t.TempDir(), "other.lock")
	must(t, os.WriteFile(file, nil, 0o644))
	p := Proof{Dir: filepath.Dir(file), ID: "/../other"}
	must(t, p.Remove())
	if _, err := os.Stat(file); err != nil || p.HasEnded() {
		t.Errorf("an ID with a path has reached another file: %v", err)
	}
}
