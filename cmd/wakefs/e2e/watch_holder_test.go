package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

var heldWatch = []string{"watch", "/*.txt", "--on", "ready", "--name", "w"}

// A runningWatch is a run of heldWatch, in a process group of its own.
type runningWatch struct {
	*exec.Cmd
	n      *testNode
	output logBuffer
}

// startWatch runs a command for the events, in dir.
func (n *testNode) startWatch(dir, command string, flags ...string) *runningWatch {
	n.t.Helper()
	args := append(append([]string{}, heldWatch...), "--data", n.data, "--exec", command)
	w := &runningWatch{Cmd: wakefsCommand(n.t.Context(), append(args, flags...)...), n: n}
	w.Dir = dir
	w.Stdout = &w.output
	w.Stderr = &w.output
	w.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	w.Cancel = func() error { return syscall.Kill(-w.Process.Pid, syscall.SIGKILL) }
	if err := w.Start(); err != nil {
		n.t.Fatal(err)
	}
	return w
}

// awaitText returns the output once it has a text.
func (w *runningWatch) awaitText(text string) string {
	w.n.t.Helper()
	w.n.eventually("the watch says "+text, func() error {
		if !strings.Contains(w.output.String(), text) {
			return errors.New(w.output.String())
		}
		return nil
	})
	return w.output.String()
}

func (w *runningWatch) stop() {
	w.n.t.Helper()
	if err := errors.Join(w.Process.Signal(syscall.SIGTERM), w.Wait()); err != nil {
		w.n.t.Fatalf("%v\n%s", err, &w.output)
	}
}

// endlessJob has the lock "busy" while it runs, and prints the ID of its shell's parent.
const endlessJob = `flock busy sh -c "echo $PPID began; exec sleep 600"; true`

// nextJob fails beside endlessJob.
const nextJob = `flock -n busy echo "handled $WAKEFS_PATH"`

func (w *runningWatch) worker() int {
	w.n.t.Helper()
	before, _, _ := strings.Cut(w.awaitText(" began"), " began")
	pid, err := strconv.Atoi(before[strings.LastIndex(before, "\n")+1:])
	if err != nil {
		w.n.t.Fatal(err)
	}
	return pid
}

// TestWatchStandsBy ends a holder in each way while its command runs. The watch that stands by must
// get the event, and only after the command's processes have ended.
func TestWatchStandsBy(t *testing.T) {
	at := testkit.Addr(t)
	n := startNode(t, "--listen", at)
	n.ok(append(heldWatch, "--once")...)
	dir := t.TempDir()
	elsewhere := append(n.asMachine(), "--mount", n.mnt)
	killAll := func(watch, _ int) error { return syscall.Kill(-watch, syscall.SIGKILL) }

	for i, c := range []struct {
		how       string
		end       func(watch, worker int) error
		successor []string
		isLost    bool // only a person can tell
	}{
		{"SIGTERM", func(watch, _ int) error { return syscall.Kill(watch, syscall.SIGTERM) }, elsewhere, false},
		{"SIGTERM to all", func(watch, _ int) error { return syscall.Kill(-watch, syscall.SIGTERM) }, elsewhere, false},
		{"SIGKILL", func(watch, _ int) error { return syscall.Kill(watch, syscall.SIGKILL) }, elsewhere, false},
		{"SIGKILL to its child", func(_, worker int) error { return syscall.Kill(worker, syscall.SIGKILL) }, elsewhere, false},
		{"SIGKILL to all", killAll, nil, false},
		{"the loss of its machine", killAll, elsewhere, true},
	} {
		file := fmt.Sprint(i, ".txt")
		n.write(file, "x")
		first := n.startWatch(dir, endlessJob, "--attempts", "1")
		worker := first.worker()
		second := n.startWatch(dir, nextJob, append(c.successor, "--once")...)
		second.awaitText("stands by")

		if err := c.end(first.Process.Pid, worker); err != nil {
			t.Fatal(err)
		}
		_ = first.Wait() // most are killed
		if c.isLost {
			n.shows("watch list", fmt.Sprint("held by process ", first.Process.Pid))
			n.ok("watch", "release", "w")
		}
		if err := second.Wait(); err != nil || !second.output.hasLine("handled /"+file) {
			t.Fatalf("after %s: %v\n%s%s", c.how, err, &first.output, &second.output)
		}
	}
	n.says(exitFailed, []string{"watch", "release", "w"}, "no process holds")
	n.stop()
}

// TestWatchOutageUsesNoAttempt restarts the node under a command with one attempt, which then fails
// when all is well again. The watch that stands by must get no event meanwhile.
func TestWatchOutageUsesNoAttempt(t *testing.T) {
	n := startNode(t)
	n.ok(append(heldWatch, "--once")...)
	n.write("a.txt", "first")
	n.write("b.txt", "second")
	dir := t.TempDir()
	job := `[ -e go ] && exec awk 1 "$WAKEFS_FILE"; echo began; until [ -e go ]; do sleep 0.05; done; false`
	first := n.startWatch(dir, job, "--attempts", "1")
	first.awaitText("began")
	second := n.startWatch(dir, "echo intruder")
	second.awaitText("stands by")

	n.kill()
	n.start()
	if err := os.WriteFile(filepath.Join(dir, "go"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	if out := first.awaitText("second\n"); !first.output.hasLine("first") {
		t.Errorf("the first file was not handled:\n%s", out)
	}
	second.stop()
	first.stop()
	if second.output.hasLine("intruder") {
		t.Errorf("two watches got events:\n%s", &second.output)
	}
	n.stop()
}

// TestWatchNeedsItsMount takes away a mount while the cluster runs. A command must neither run on
// the empty folder, nor use an attempt if the mount was replaced under it.
func TestWatchNeedsItsMount(t *testing.T) {
	at := testkit.Addr(t)
	n := startNode(t, "--listen", at)
	m := n.mountAt(at, n.asMachine()[2:]...)
	n.ok(append(heldWatch, "--once")...)
	m.stop()
	n.write("a.txt", "content")

	dir := t.TempDir()
	job := `[ -e "$WAKEFS_FILE" ] || exit 0; [ -e go ] && exec awk 1 "$WAKEFS_FILE"
		echo began; until [ -e go ]; do sleep 0.05; done; false`
	w := n.startWatch(dir, job, append(n.asMachine(), "--attempts", "1", "--mount", m.mnt)...)
	w.awaitText("nothing is mounted there")
	m.start()
	w.awaitText("began")

	m.stop()
	m.start()
	if err := os.WriteFile(filepath.Join(dir, "go"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	w.awaitText("content\n")
	w.stop()
	m.stop()
	n.stop()
}

// TestWatchDeadLetters follows two files that a watch gives up on: one is retried, one dropped.
func TestWatchDeadLetters(t *testing.T) {
	n := startNode(t)
	once := func(flags ...string) string { return n.ok(append(append(heldWatch, "--once"), flags...)...) }
	once()
	n.write("a.txt", "x")
	n.write("b.txt", "x")
	once("--attempts", "1", "--exec", "exit 9")

	n.says(exitAttention, []string{"status", "--check"}, "watch w has given up on 2 events")
	n.shows("watch list", "has given up on 2 events")
	n.shows("watch dead w", `arrive "/a.txt"  1 attempt`, "exit status 9")
	n.shows("function dead", "watch:w", "wakefs watch retry w")
	n.exits(exitAttention, "files watch:w --check", "failed    /a.txt", "wakefs watch retry w ")
	n.exits(exitOK, "why /a.txt", "watch:w  failed")
	var letters []struct{ ID uint64 }
	if err := json.Unmarshal([]byte(n.ok("watch", "dead", "w", "--json")), &letters); err != nil || len(letters) != 2 {
		t.Fatalf("the dead letters are %v: %v", letters, err)
	}

	n.says(exitOK, []string{"watch", "drop", "w", fmt.Sprint(letters[0].ID)}, "1 discarded")
	n.says(exitOK, []string{"watch", "retry", "w"}, "1 queued again")
	if out := once("--exec", `(sleep 0.1; echo "$WAKEFS_PATH") & `); out != "/b.txt\n" {
		t.Errorf("after the retry, the watch handled %q", out)
	}
	n.exits(exitOK, "files watch:w", "2 files: 1 done, 1 skipped")
	var list []admin.Watch
	if err := json.Unmarshal([]byte(n.ok("watch", "list", "--json")), &list); err != nil ||
		len(list) != 1 || list[0].Dead+list[0].Waiting > 0 || list[0].Holder.ID != "" {
		t.Errorf("in the end, the watches are %+v: %v", list, err)
	}
	if left, err := filepath.Glob(filepath.Join(n.data, "watch-*")); len(left) > 0 || err != nil {
		t.Errorf("the watches have left %v: %v", left, err)
	}
	n.stop()
}
