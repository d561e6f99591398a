package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// collectScript appends what arrives to one file, and fails for what cannot be read.
const collectScript = `//wake:on arrive /in/**
package main

import "github.com/wakefs/wakefs/triggers/wake"

func Handle(c *wake.Context, e wake.Event) error {
	data, err := c.ReadFile(e.Path)
	if err != nil {
		return err
	}
	out, err := c.Append("/out")
	if err != nil {
		return err
	}
	if _, err := out.Write(append([]byte("<"+e.Name+">"), data...)); err != nil {
		return err
	}
	return out.Close()
}
`

// TestArrivals checks that a function gets every file that arrives after its save, once, when the
// last writer has closed it. A file that is removed before its turn is not a failure.
func TestArrivals(t *testing.T) {
	n := startNode(t)
	if err := os.Mkdir(n.path("in"), 0o755); err != nil {
		t.Fatal(err)
	}
	expect := func(want string) {
		t.Helper()
		n.ok("function", "wait")
		if b, err := os.ReadFile(n.path("out")); err != nil || string(b) != want {
			t.Fatalf("the function has seen %q, %v; want %q", b, err, want)
		}
	}
	n.write("triggers/collect.go", collectScript)
	if out := n.ok("function", "list"); !strings.Contains(out, "collect") {
		t.Errorf("a function that was just saved is not listed:\n%s", out)
	}
	n.write("in/a", "1 ")
	expect("<a>1 ")

	f, err := os.Create(n.path("in/loop"))
	if err != nil {
		t.Fatal(err)
	}
	// each of these closes a descriptor of its own, as in for …; do echo …; done > loop
	for range 3 {
		cmd := exec.Command("echo", "-n", "x")
		cmd.Stdout = f
		if err := cmd.Run(); err != nil {
			t.Fatal(err)
		}
	}
	if _, errs, code := n.run("function", "wait", "--timeout", "2s"); code != exitFailed ||
		!strings.Contains(errs, `"/in/loop" is being closed for collect`) {
		t.Errorf("waiting for a file that is still written: exit %d, %s", code, errs)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	expect("<a>1 <loop>xxx")

	n.ok("function", "disable", "collect")
	n.write("in/back", "taken back")
	if err := os.Remove(n.path("in/back")); err != nil {
		t.Fatal(err)
	}
	n.ok("function", "enable", "collect")
	expect("<a>1 <loop>xxx")
	if out := n.ok("function", "dead"); strings.Contains(out, "collect") {
		t.Errorf("a file that was taken back left a dead letter:\n%s", out)
	}
	if out := n.ok("function", "logs", "collect"); strings.Count(out, "the file is gone") != 1 {
		t.Errorf("the log does not say once that the file is gone:\n%s", out)
	}
	n.stop()
}

// TestMovedFolder: a folder that is moved in wakes a function for each file in it, once, also if
// the node dies meanwhile.
func TestMovedFolder(t *testing.T) {
	n := startNode(t)
	const files = 700 // more than one Unfold handles
	for i := range files {
		dir := fmt.Sprintf("trip/day %d", i%3)
		if i < 3 {
			if err := os.MkdirAll(n.path(dir), 0o755); err != nil {
				t.Fatal(err)
			}
		}
		n.write(fmt.Sprintf("%s/%d", dir, i), "")
	}
	if err := os.Mkdir(n.path("in"), 0o755); err != nil {
		t.Fatal(err)
	}
	n.deploy("collect", strings.Replace(collectScript, "on arrive", "on arrive,folder", 1))
	if err := os.Rename(n.path("trip"), n.path("in/trip")); err != nil {
		t.Fatal(err)
	}
	if dir, err := os.Open(n.path("in")); err != nil || dir.Sync() != nil || dir.Close() != nil {
		t.Fatal("the move cannot be synced", err)
	}
	n.kill()
	n.start()
	n.ok("function", "wait")
	b, err := os.ReadFile(n.path("out"))
	if err != nil {
		t.Fatal(err)
	}
	for i := range files {
		if name := fmt.Sprintf("<%d>", i); strings.Count(string(b), name) != 1 {
			t.Fatalf("%s was handled %d times", name, strings.Count(string(b), name))
		}
	}
	n.stop()
}

// TestArrivalOfLinks: what is written to a file arrives under each of its names.
func TestArrivalOfLinks(t *testing.T) {
	n := startNode(t)
	for name, settle := range map[string]string{"copy": "", "calm": "\n//wake:settle 50ms"} {
		n.deploy(name, `//wake:on arrive /in/*`+settle+`
package `+name+`

import "github.com/wakefs/wakefs/triggers/wake"

func Handle(c *wake.Context, e wake.Event) error {
	b, err := c.ReadFile(e.Path)
	if err != nil {
		return err
	}
	return c.WriteFile("/`+name+`/"+e.Name, b)
}
`)
	}
	n.write("in/a", "one")
	n.write("snapshot/x", "")
	for _, link := range []string{"in/b", "snapshot/a"} {
		if err := os.Link(n.path("in/a"), n.path(link)); err != nil {
			t.Fatal(err)
		}
	}
	n.ok("function", "wait")
	n.write("in/a", "two")
	n.ok("function", "wait")
	for _, copied := range []string{"copy/a", "copy/b", "calm/a", "calm/b"} {
		n.expect(copied, "two")
	}
	n.stop()
}

// TestFilesComeAndGo: a function that looks at a folder where files come and go does not fail over
// those that are gone when it opens them.
func TestFilesComeAndGo(t *testing.T) {
	n := startNode(t)
	n.write("busy/stays", "x")
	n.deploy("sum", `//wake:on arrive /in/*
//wake:attempts 1
package main

import "github.com/wakefs/wakefs/triggers/wake"

func Handle(c *wake.Context, e wake.Event) error {
	files, err := c.ReadDir("/busy")
	for _, f := range files {
		if err == nil {
			_, err = c.ReadFile("/busy/" + f.Name())
		}
	}
	if err != nil {
		return err
	}
	return c.WriteFile("/out/"+e.Name, nil)
}
`)
	for i := range 200 {
		n.write(fmt.Sprint("in/", i), "")
		n.write("busy/goes", "x")
		if err := os.Remove(n.path("busy/goes")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3 * time.Millisecond)
	}
	n.ok("function", "wait")
	if f := n.triggers()["sum"]; f.Dead > 0 || f.Done != 200 {
		t.Errorf("%d are done, %d are dead letters:\n%s", f.Done, f.Dead, n.ok("function", "dead"))
	}
	n.stop()
}

// TestArriveInTemporaryFolder fills a folder under a temporary name, as Unison does. Its files must
// arrive once, when it gets its real name.
func TestArriveInTemporaryFolder(t *testing.T) {
	n := startNode(t)
	n.deploy("upper", strings.Replace(upperScript, "*.txt", "*.txt !temporary", 1))
	n.write("inbox/.unison.sub.9c30.unison.tmp/deep/b.txt", "b")
	n.write("inbox/.unison.sub.9c30.unison.tmp/a.txt", "a")
	n.write("elsewhere/c.txt", "c")
	for from, to := range map[string]string{"inbox/.unison.sub.9c30.unison.tmp": "inbox/sub", "elsewhere": "inbox/moved"} {
		if err := os.Rename(n.path(from), n.path(to)); err != nil {
			t.Fatal(err)
		}
	}
	n.expect("outbox/a.txt", "A")
	n.expect("outbox/b.txt", "B")
	n.ok("function", "wait")
	if f := n.triggers()["upper"]; f.Queued != 2 {
		t.Errorf("%d events, want those of two files", f.Queued)
	}
}

// TestArrivalsOfOneOpenAreMerged closes copies of a descriptor, as a shell's commands do. These
// closes wait for no disk, so the last one overtakes the dispatcher.
func TestArrivalsOfOneOpenAreMerged(t *testing.T) {
	n := startNode(t, "--disks", "1", "--durability", "fsync")
	n.deploy("collect", collectScript)
	n.script(`mkdir mnt/in; for i in $(seq 20); do { echo a >&3; echo b >&3; } 3>mnt/in/$i; done`)
	n.ok("function", "wait")
	out, err := os.ReadFile(n.path("out"))
	succeed(t, err)
	if strings.Count(string(out), "<") != 20 || strings.Count(string(out), ">a\nb\n") != 20 {
		t.Errorf("20 files arrived as %q", out)
	}
}
