package e2e

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// unfinishedReason returns the reason in a file's mark, or "".
func (n *testNode) unfinishedReason(name string) string {
	n.t.Helper()
	mark := make([]byte, 256)
	size, err := unix.Getxattr(n.path(name), fs.UnfinishedXattr, mark)
	if errors.Is(err, unix.ENODATA) {
		return ""
	}
	n.must(err)

	_, reason, _ := strings.Cut(string(mark[:size]), " ")
	return reason
}

func (n *testNode) awaitUnfinished(name, reason string) {
	n.t.Helper()
	testkit.Until(n.t, name+" is marked", func() bool { return n.unfinishedReason(name) != "" })
	if got := n.unfinishedReason(name); !strings.Contains(got, reason) {
		n.t.Errorf("%s is unfinished because %s, want %s", name, got, reason)
	}
}

// stalledWriter starts a script that copies its input to the file $0, and returns when the file has
// the content. end sends it a signal, and waits for its exit.
func (n *testNode) stalledWriter(name, script, content string) (end func(syscall.Signal)) {
	n.t.Helper()
	cmd := exec.Command("sh", "-c", script, n.path(name))
	cmd.Stderr = os.Stderr
	input, err := cmd.StdinPipe()
	n.must(err)
	n.must(cmd.Start())
	n.t.Cleanup(func() { _ = input.Close() }) // Wait may have closed it

	_, err = io.WriteString(input, content)
	n.must(err)
	n.expect(name, content)

	return func(signal syscall.Signal) {
		n.t.Helper()
		n.must(cmd.Process.Signal(signal))
		if cmd.Wait() == nil {
			n.t.Fatalf("%s has survived %v", script, signal)
		}
	}
}

const (
	copyInput     = `exec cp /dev/stdin "$0"`
	redirectInput = `exec cat > "$0"`
)

// publishScript copies the whole files of /inbox/lab to the root.
const publishScript = `//wake:on ready /inbox/lab/*
package main

import "github.com/wakefs/wakefs/triggers/wake"

func Handle(c *wake.Context, e wake.Event) error {
	data, err := c.ReadFile(e.Path)
	if err != nil {
		return err
	}
	return c.WriteFile("/"+e.Name, data)
}
`

const watched = "inbox/lab/"

func (n *testNode) deployPublish() {
	n.t.Helper()
	n.must(os.MkdirAll(n.path(watched), 0o755))
	n.deploy("publish", publishScript)
}

// holdsBack checks that a file is marked, and that publishScript has a dead letter for it.
func (n *testNode) holdsBack(name, reason string) {
	n.t.Helper()
	n.awaitUnfinished(watched+name, reason)
	testkit.Until(n.t, name+" is listed", func() bool {
		return strings.Contains(n.ok("function", "dead"), watched+name)
	})

	if _, err := os.Stat(n.path(name)); !os.IsNotExist(err) {
		n.t.Errorf("the function has taken %s: %v", name, err)
	}
}

func TestKilledWritersAreMarked(t *testing.T) {
	n := startNode(t)
	n.deployPublish()
	n.write("inbox/long", strings.Repeat("old", 100))

	const mapInput = `exec python3 -c '
import mmap, sys
f = open(sys.argv[1], "w+b")
f.truncate(4)
m = mmap.mmap(f.fileno(), 4)
m[:] = sys.stdin.buffer.read(4)
m.flush()
sys.stdin.read()' "$0"`
	for _, tt := range []struct {
		name, script, content string
		signal                syscall.Signal
		reason                string
	}{
		{"copy", copyInput, "half", unix.SIGTERM, `"cp" was ended by SIGTERM`},
		{"empty", copyInput, "", unix.SIGKILL, `"cp" was ended by SIGKILL`},
		{"redirected", redirectInput, "half", unix.SIGKILL, `"cat" was ended by SIGKILL`},
		{"mapped", mapInput, "half", unix.SIGKILL, "was ended by SIGKILL"},
	} {
		n.stalledWriter(watched+tt.name, tt.script, tt.content)(tt.signal)
		n.holdsBack(tt.name, tt.reason)
	}

	n.stalledWriter("inbox/long", copyInput, "")(unix.SIGKILL)
	n.awaitUnfinished("inbox/long", "SIGKILL")

	n.script(`cd %q; { sh -c 'echo half; kill -9 $$' || true; } > child`, n.path(watched))
	n.holdsBack("child", `"sh" was ended by SIGKILL`)
	n.script(`cd %q; sh -c 'echo half; exit 143' > caught || true`, n.path(watched))
	n.holdsBack("caught", `"sh" was ended by SIGTERM`)

	n.script(`cd %q; cp -a copy duplicate; mv redirected moved`, n.path(watched))
	n.holdsBack("duplicate", "copy of an unfinished file")
	n.holdsBack("moved", `"cat" was ended by SIGKILL`)

	n.script(`cd %q; printf whole > copy; : > empty; mv mapped mapped.part; mv mapped.part renamed`, n.path(watched))
	for name, content := range map[string]string{"copy": "whole", "empty": "", "renamed": "half"} {
		n.expect(name, content)
		if reason := n.unfinishedReason(watched + name); reason != "" {
			t.Errorf("%s has a mark: %s", name, reason)
		}
	}
	n.stop()
}

func TestWholeFilesAreNotMarked(t *testing.T) {
	n := startNode(t)
	n.deployPublish()

	const exitsWithThreads = `python3 -c '
import os, signal, threading
for _ in range(8): threading.Thread(target=signal.pause).start()
os.write(os.open("threads", os.O_CREAT | os.O_WRONLY), b"whole")
os._exit(0)'`
	for name, script := range map[string]string{
		"log":       `sh -c 'printf whole; kill -9 $$' >> log || true`,
		"inherited": `{ printf whole; sh -c 'kill -9 $$' || true; } > inherited`,
		"continued": `{ sh -c 'printf wh; kill -9 $$' || true; printf ole; } > continued`,
		"threads":   exitsWithThreads,
	} {
		n.script("cd %q; %s", n.path(watched), script)
		n.expect(name, "whole")
		if reason := n.unfinishedReason(watched + name); reason != "" {
			t.Errorf("%s has a mark: %s", name, reason)
		}
	}
	n.stop()
}

func TestAppendedOutputCompletesNoFile(t *testing.T) {
	n := startNode(t)
	n.deployPublish()

	n.script(`cd %q; sh -c 'printf ha; exit 3' >> joined || true; printf l >> joined`, n.path(watched))
	n.holdsBack("joined", "exited with code 3")
	n.script(`cd %q; printf f >> joined`, n.path(watched))
	n.holdsBack("joined", "exited with code 3")

	// A program that opens the file itself may resume a download.
	n.script(`cd %q; sh -c 'printf wh; exit 3' > resumed || true; printf ole | tee -a resumed`, n.path(watched))
	n.expect("resumed", "whole")
	n.stop()
}

func TestRefusedWritesAreMarked(t *testing.T) {
	n := startNode(t)
	n.deployPublish()
	n.ok("quota", "add", "/inbox", "64KiB")

	n.script(`head -c 1M /dev/urandom > large; if cp large %q; then exit 1; fi`, n.path(watched))
	n.holdsBack("large", "its last write")
	n.stop()
}

func TestFullDiskMarksFile(t *testing.T) {
	testkit.NeedRoot(t) // to mount a small disk
	small := t.TempDir()
	succeed(t, unix.Mount("tmpfs", small, "tmpfs", 0, "size=128m"))
	t.Cleanup(func() { succeed(t, unix.Unmount(small, unix.MNT_DETACH)) })

	n := startNode(t, "--disk", small)
	n.deployPublish()

	n.script(`if cp /dev/urandom %q; then exit 1; fi`, n.path(watched, "large"))
	n.holdsBack("large", "its last write")
}

func TestCrashMarksOpenFiles(t *testing.T) {
	n := startNode(t)
	n.deployPublish()
	end := n.stalledWriter(watched+"open", copyInput, "half")
	n.write(watched+"closed", "whole")

	n.kill()
	end(unix.SIGKILL)
	n.start()

	if n.unfinishedReason(watched+"open") == "" {
		t.Error("the start has not ended the session of the previous process")
	}
	n.holdsBack("open", "its mount ended")
	n.expect("closed", "whole")
	n.stop()
}

func TestKeeperRemembersWriters(t *testing.T) {
	k := newNode(t).keep()
	k.deployPublish()
	end := k.stalledWriter(watched+"after", copyInput, "half")
	const failsLater = `trap 'exit 3' USR1; exec > "$0"; head -c 4; while :; do sleep 0.1; done`
	fail := k.stalledWriter(watched+"script", failsLater, "half")
	whole := k.buffered(watched + "whole")

	before, err := os.Create(k.path(watched + "before"))
	k.must(err)
	child := exec.Command("sh", "-c", "echo half; kill -9 $$")
	child.Stdout = before
	if child.Run() == nil {
		t.Fatal("the writer has survived")
	}

	k.restart(unix.SIGKILL)
	end(unix.SIGKILL)
	fail(unix.SIGUSR1)
	k.must(errors.Join(before.Close(), whole.Close()))

	k.holdsBack("before", `"sh" was ended by SIGKILL`)
	k.holdsBack("after", `"cp" was ended by SIGKILL`)
	k.holdsBack("script", `"sh" exited with code 3`)
	k.expect("whole", "buffered")
}

func TestFolderTokenMarksReadOnlyFile(t *testing.T) {
	n := startNode(t, "--disks", "1", "--listen", testkit.Addr(t))
	m := n.labMachine()
	n.deployPublish()
	m.start()

	m.asLab(`umask 222; sh -c 'echo half; kill -9 $$' > scan || true`)
	n.holdsBack("scan", `"sh" was ended by SIGKILL`)
}

// TestOldKernelTellsExecFromExit has a writer call execve, which closes its file while older
// kernels hold a lock that reading /proc/PID/stat needs.
func TestOldKernelTellsExecFromExit(t *testing.T) {
	n := startNode(t)

	// During a redirection, a shell keeps the former output in a descriptor with O_CLOEXEC.
	const execs = `exec > "$0"; printf whole; { exec /bin/true; } > /dev/null`
	n.must(exec.Command("sh", "-c", execs, n.path("whole")).Run())
	n.expect("whole", "whole")

	n.stalledWriter("half", `exec tee "$0"`, "half")(unix.SIGKILL)
	n.awaitUnfinished("half", "was ended by SIGKILL")
	if reason := n.unfinishedReason("whole"); reason != "" {
		t.Errorf("the whole file has a mark: %s", reason)
	}
	n.stop()
}
