package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"image"
	"image/png"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/examples"
)

const upperScript = `//wake:on arrive /inbox/**/*.txt
package main

import (
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

func Handle(c *wake.Context, e wake.Event) error {
	b, err := c.ReadFile(e.Path)
	if err != nil {
		return err
	}
	c.Log("got", e.Name)
	return c.WriteFile("/outbox/"+e.Name, []byte(strings.ToUpper(string(b))))
}
`

// TestJourney is what the README promises: a file is dropped and its result appears.
func TestJourney(t *testing.T) {
	detectRaces(t)
	n := startNode(t)
	n.deploy("upper", upperScript)
	n.write("inbox/a.txt", "hello")
	n.expect("outbox/a.txt", "HELLO")

	// By mv and by cp through a temporary name, as rsync does.
	if err := os.WriteFile(n.path("inbox/.b.txt.tmp"), []byte("moved"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(n.path("inbox/.b.txt.tmp"), n.path("inbox/b.txt")); err != nil {
		t.Fatal(err)
	}
	n.expect("outbox/b.txt", "MOVED")

	// Another version, from the next save on.
	n.deploy("upper", strings.Replace(upperScript, "ToUpper", "ToTitle", 1)+"\n// v2\n")
	n.write("inbox/c.txt", "title")
	n.expect("outbox/c.txt", "TITLE")

	// A script that does not compile is refused with its position, and the version before stays.
	n.write("triggers/upper.go", strings.Replace(upperScript, "return err\n", "return errr\n", 1))
	n.eventually("the broken script is refused", func() error {
		r := n.triggers()["upper"]
		if !strings.Contains(r.Refused, "upper.go:13:10") {
			return fmt.Errorf("refused: %q", r.Refused)
		}
		return nil
	})
	n.write("inbox/d.txt", "still")
	n.expect("outbox/d.txt", "STILL")

	// Rollback takes effect for the next invocation.
	n.ok("function", "rollback", "upper")
	n.write("inbox/e.txt", "back")
	n.expect("outbox/e.txt", "BACK")

	if out := n.ok("function", "list"); !strings.Contains(out, "upper  live") {
		t.Errorf("function list:\n%s", out)
	}
	logs := n.ok("function", "logs", "upper")
	for _, want := range []string{"deployed", "refused", "done", "got a.txt"} {
		if !strings.Contains(logs, want) {
			t.Errorf("function logs has no %q:\n%s", want, logs)
		}
	}
	if out := n.ok("function", "show", "upper"); !strings.Contains(out, "budget") {
		t.Errorf("function show prints no budget:\n%s", out)
	}
	if st := n.status(); len(st.Disks) != 3 || st.Degraded != 0 || st.Leader == "" {
		t.Errorf("status: %+v", st)
	}
	if out := n.ok("fsck"); !strings.Contains(out, "clean") {
		t.Errorf("fsck: %s", out)
	}
	n.stop()
	if entries, err := os.ReadDir(n.mnt); err != nil || len(entries) != 0 {
		t.Errorf("the mount point after the end: %v, %v", entries, err)
	}
	// Everything is there after a start, and the functions still run.
	n.start()
	n.expect("outbox/a.txt", "HELLO")
	n.write("inbox/f.txt", "again")
	n.expect("outbox/f.txt", "AGAIN")
	n.stop()
}

// TestFailingFunction: retries, then a dead letter that can be run once more.
func TestFailingFunction(t *testing.T) {
	n := startNode(t)
	n.deploy("picky", `//wake:on arrive /in/*
//wake:retry 2
package main

import (
	"errors"

	"github.com/wakefs/wakefs/triggers/wake"
)

func Handle(c *wake.Context, e wake.Event) error {
	if err := c.WriteFile("/out/"+e.Name, []byte("partial")); err != nil {
		return err
	}
	c.Log("asking")
	if _, err := c.Stat("/permit"); err != nil {
		return errors.New("no permit")
	}
	return c.WriteFile("/out/"+e.Name, []byte("whole"))
}
`)
	n.write("in/x", "x")
	n.eventually("a dead letter", func() error {
		if r := n.triggers()["picky"]; r.Dead != 1 || r.Failed != 2 {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	if _, err := os.Stat(n.path("out")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a failed function has left something: %v", err)
	}
	if out := n.ok("function", "dead", "picky"); !strings.Contains(out, "no permit") || !strings.Contains(out, "/in/x") {
		t.Errorf("function dead: %s", out)
	}
	n.ok("function", "disable", "picky")
	n.write("in/y", "y")
	n.write("permit", "in writing")
	n.ok("secret", "add", "permit", "--file", n.path("permit"))
	n.compareKeys("picky")
	n.ok("function", "enable", "picky")
	n.ok("function", "retry", "picky")
	n.expect("out/x", "whole")
	n.eventually("no dead letter", func() error {
		if r := n.triggers()["picky"]; r.Dead != 0 || r.Done != 2 || r.Backlog != 0 {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	// The dead letters of a removed function can only be dropped, and the output says so.
	if err := os.Remove(n.path("permit")); err != nil {
		t.Fatal(err)
	}
	n.write("in/z", "z")
	n.eventually("a dead letter again", func() error {
		if r := n.triggers()["picky"]; r.Dead != 1 {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	n.ok("function", "remove", "picky", "--yes")
	if out := n.ok("function", "dead"); !strings.Contains(out, "`wakefs function drop picky` discards") ||
		strings.Contains(out, "function retry") {
		t.Errorf("dead letters of a removed function: %s", out)
	}
	if out := n.ok("function", "drop", "picky"); out != "1 discarded\n" {
		t.Errorf("they are dropped: %s", out)
	}
	n.stop()
}

// TestCycle: a function that wakes itself is stopped, and the cycle is named.
func TestCycle(t *testing.T) {
	n := startNode(t)
	n.deploy("ouro", `//wake:on arrive /loop/**
package main

import "github.com/wakefs/wakefs/triggers/wake"

func Handle(c *wake.Context, e wake.Event) error {
	return c.WriteFile(e.Path+"x", []byte("again"))
}
`)
	n.write("loop/a", "go")
	n.eventually("the cycle is stopped", func() error {
		if r := n.triggers()["ouro"]; r.Dead != 1 || r.Backlog != 0 {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	if out := n.ok("function", "dead"); !strings.Contains(out, "ouro → ouro") {
		t.Errorf("the cycle is not named:\n%s", out)
	}
	n.stop()
}

// TestPublish: scripts saved in a folder of the host are live in the cluster.
func TestPublish(t *testing.T) {
	detectRaces(t)
	host := t.TempDir()
	if err := os.WriteFile(filepath.Join(host, "upper.go"), []byte(upperScript), 0o644); err != nil {
		t.Fatal(err)
	}
	n := startNode(t, "--triggers", host)
	live := func(name string) func() error {
		return func() error {
			if n.triggers()[name].Version == "" {
				return errors.New("not live")
			}
			return nil
		}
	}
	n.eventually("upper is live", live("upper"))
	n.write("inbox/a.txt", "hello")
	n.expect("outbox/a.txt", "HELLO")
	// Save as an editor does: write a temporary file, then rename it.
	if err := os.WriteFile(filepath.Join(host, ".new"), []byte(strings.ReplaceAll(upperScript, "outbox", "elsewhere")),
		0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(filepath.Join(host, ".new"), filepath.Join(host, "second.go")); err != nil {
		t.Fatal(err)
	}
	n.eventually("second is live", live("second"))
	if err := os.Remove(filepath.Join(host, "upper.go")); err != nil {
		t.Fatal(err)
	}
	n.eventually("upper is missing", func() error {
		if n.triggers()["upper"].State != "missing" {
			return errors.New("still there")
		}
		return nil
	})
	n.write("inbox/b.txt", "two")
	n.expect("elsewhere/b.txt", "TWO")
	// A renamed one is the same function, disabled as it was.
	n.ok("function", "disable", "second")
	n.write("inbox/c.txt", "three")
	if err := os.Rename(filepath.Join(host, "second.go"), filepath.Join(host, "third.go")); err != nil {
		t.Fatal(err)
	}
	n.eventually("third is disabled, and an event waits for it", func() error {
		if r := n.triggers()["third"]; r.State != "disabled" || r.Backlog != 1 {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	n.stop()
}

// TestSamples drops a file for each sample function.
func TestSamples(t *testing.T) {
	n := startNode(t, "--samples")
	n.eventually("the samples are live", func() error {
		rows := n.triggers()
		for _, s := range examples.Samples() {
			if r := rows[s.Name]; r.Version == "" || r.Refused != "" {
				return fmt.Errorf("%s: %+v", s.Name, r)
			}
		}
		return nil
	})
	n.write("inbox/people.csv", "name,age\nAda,36\n")
	n.write("docs/poem.txt", "the quick brown fox")
	n.write("data/set/a.bin", "abc")
	var img bytes.Buffer
	if err := png.Encode(&img, image.NewRGBA(image.Rect(0, 0, 1000, 500))); err != nil {
		t.Fatal(err)
	}
	n.write("photos/p.png", img.String())
	n.eventually("the JSON file", func() error {
		b, err := os.ReadFile(n.path("outbox/people.json"))
		if err == nil && !strings.Contains(string(b), `"Ada"`) {
			err = fmt.Errorf("%q", b)
		}
		return err
	})
	n.eventually("the thumbnail", func() error {
		f, err := os.Open(n.path("photos/thumbs/p.png"))
		if err != nil {
			return err
		}
		defer f.Close() // only read
		c, _, err := image.DecodeConfig(f)
		if err == nil && (c.Width != 256 || c.Height != 128) {
			err = fmt.Errorf("%d x %d", c.Width, c.Height)
		}
		return err
	})
	n.eventually("the manifest", func() error {
		b, err := os.ReadFile(n.path("data/set/SHA256SUMS"))
		if err == nil && !strings.Contains(string(b), "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad") {
			err = fmt.Errorf("%q", b)
		}
		return err
	})
	n.eventually("the index", func() error {
		b, err := os.ReadFile(n.path("index/words/quick"))
		if err == nil && !strings.Contains(string(b), "/docs/poem.txt") {
			err = fmt.Errorf("%q", b)
		}
		return err
	})
	n.eventually("the bill", func() error {
		list, err := filepath.Glob(n.path("chargeback/*.csv"))
		if err != nil || len(list) != 1 {
			return fmt.Errorf("%v, %v", list, err)
		}
		b, err := os.ReadFile(list[0])
		if err == nil && !strings.Contains(string(b), "inbox") {
			err = fmt.Errorf("%q", b)
		}
		return err
	})
	n.stop()
}
