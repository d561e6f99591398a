package e2e

import (
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
)

// awaitAttention waits until `status --check` fails with all of the texts.
func (n *testNode) awaitAttention(texts ...string) {
	n.t.Helper()
	n.eventually(fmt.Sprintf("the status says %q", texts), func() error {
		out, stderr, code := n.run("status", "--check")
		for _, text := range texts {
			if code == exitOK || !strings.Contains(out, text) {
				return fmt.Errorf("exit %d: %s%s", code, out, stderr)
			}
		}
		return nil
	})
}

func (n *testNode) hasLogged(text string) error {
	if !strings.Contains(n.log.String(), text) {
		return errors.New(n.log.String())
	}
	return nil
}

// TestWritesAndAStopThatWait freezes the file system of the data directory, which returns no error.
func TestWritesAndAStopThatWait(t *testing.T) {
	needLoopDevices(t)
	n := newNode(t)
	image := filepath.Join(n.dir, "image")
	n.script("truncate -s 300M data.img; mkfs.ext4 -q data.img; mkdir image; mount -o loop data.img image")
	t.Cleanup(func() { _ = unix.Unmount(image, unix.MNT_DETACH) })
	n.data = filepath.Join(image, "data")
	n.flags = []string{"--disk", filepath.Join(n.dir, "disk")}
	n.start()

	thaw := func() error { return exec.Command("fsfreeze", "--unfreeze", image).Run() }
	t.Cleanup(func() { _ = thaw() }) // it fails if the test has got that far
	n.script("fsfreeze --freeze image")
	writer := exec.Command("sh", "-c", `echo content | dd of="$0" status=none`, n.path("file"))
	succeed(t, writer.Start())
	n.awaitAttention("have not advanced", "they wait for the disk of its data directory")
	n.eventually("the log has the stall", func() error { return n.hasLogged("do not advance") })
	n.awaitAttention("have not advanced") // by now, the node's own sessions wait to be suspended

	succeed(t, thaw())
	succeed(t, writer.Wait())
	n.eventually("the status is healthy", func() error {
		if st := n.status(); !st.Healthy {
			return fmt.Errorf("%q", st.Problems)
		}
		return nil
	})

	n.script("fsfreeze --freeze image")
	succeed(t, n.cmd.Process.Signal(syscall.SIGTERM))
	n.awaitAttention("is stopping, and waits for the mount")
	n.eventually("the log says what the stop waits for", func() error { return n.hasLogged("the stop waits for the mount") })
	succeed(t, thaw())
	stopped := <-n.ended
	n.cmd = nil
	succeed(t, stopped)

	n.start()
	n.expect("file", "content\n")
}

// TestProcessThatCannotEnd freezes the disk of a mount's cache, for which its stop does not wait.
func TestProcessThatCannotEnd(t *testing.T) {
	needLoopDevices(t)
	n := startNode(t)
	image := filepath.Join(n.dir, "image")
	n.script("truncate -s 200M cache.img; mkfs.ext4 -q cache.img; mkdir image; mount -o loop cache.img image")
	t.Cleanup(func() { _ = unix.Unmount(image, unix.MNT_DETACH) })
	n.writeNoise("file", 1, 20<<20)
	m := n.mount("--cache", filepath.Join(image, "cache"), "--cache-size", "64MiB")

	thaw := func() error { return exec.Command("fsfreeze", "--unfreeze", image).Run() }
	t.Cleanup(func() { _ = thaw() }) // it fails if the test has got that far
	n.script("fsfreeze --freeze image; cmp mnt/file %s", m.path("file"))
	m.eventually("a thread waits for the cache", func() error {
		return exec.Command("sh", "-c", `grep -q 'State:.D' /proc/$0/task/*/status`, fmt.Sprint(m.cmd.Process.Pid)).Run()
	})

	succeed(t, m.cmd.Process.Signal(syscall.SIGTERM))
	m.eventually("the mount says why it does not end", func() error { return m.hasLogged("cannot end while it waits for a disk") })
	succeed(t, thaw())
	<-m.ended
	m.cmd = nil
}

// TestHangingPathsBlockNoCommand stops the server of a declared path, a --run-path and --scratch.
func TestHangingPathsBlockNoCommand(t *testing.T) {
	testkit.NeedRoot(t)
	nfs := startNode(t)
	nfs.script("chmod 755 .; cd mnt; mkdir declared shared scratch")
	n := startNode(t, "--run-path", nfs.path("shared"), "--scratch", nfs.path("scratch"))
	for name, path := range map[string]string{"near": "", "far": "//wake:allow path " + nfs.path("declared") + "\n"} {
		n.deploy(name, path+`//wake:on ready /in/*
//wake:allow run true
package main

import (
	"github.com/wakefs/wakefs/triggers/wake"
)

func Handle(c *wake.Context, e wake.Event) error { return c.WriteFile("/out/`+name+`", nil) }
`)
	}
	n.ok("function", "allow", "far", "--yes")
	n.ok("status", "--check") // it waits for the test of the sandbox, which uses the paths

	succeed(t, nfs.cmd.Process.Signal(syscall.SIGSTOP))
	defer func() { succeed(t, nfs.cmd.Process.Signal(syscall.SIGCONT)) }()
	n.awaitAttention(nfs.path("declared")+" does not answer", nfs.path("shared")+" does not answer")

	out, stderr, code := n.run("function", "allow", "far", "--yes")
	if code != exitFailed || !strings.Contains(out+stderr, nfs.path("declared")+" does not answer") {
		t.Errorf("allowing a path that hangs: exit %d\n%s%s", code, out, stderr)
	}
	n.run("function", "allow", "near", "--yes")
	n.ok("function", "allow", "far", "--revoke")
	if list := n.ok("function", "allow", "--list"); !strings.Contains(list, "near") || strings.Contains(list, "declared") {
		t.Errorf("the grants:\n%s", list)
	}
	n.ok("function", "list")
	n.awaitAttention(nfs.path("shared") + " does not answer")
	n.stop()
}

func TestHangingFolderOfScripts(t *testing.T) {
	testkit.NeedRoot(t)
	nfs := startNode(t)
	nfs.script("mkdir mnt/scripts")
	n := startNode(t, "--triggers", nfs.path("scripts"))

	succeed(t, nfs.cmd.Process.Signal(syscall.SIGSTOP))
	defer func() { succeed(t, nfs.cmd.Process.Signal(syscall.SIGCONT)) }()
	n.awaitAttention(nfs.path("scripts") + ": its scan has not ended")
}
