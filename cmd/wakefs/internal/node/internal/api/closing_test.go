package api

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta"
)

// A file is awaited from its close until its release, but not for good.
func TestClosedFileIsAwaited(t *testing.T) {
	n, err := meta.Memory(meta.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	session, err := n.OpenSession(t.Context(), "mount")
	if err != nil {
		t.Fatal(err)
	}
	defer session.Close(context.Background())
	ino, _, err := session.Alloc(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	heldAfter := func(use fs.Use, ops ...fs.Op) []meta.HeldFile {
		if _, err := session.Propose(t.Context(), &fs.Tx{Ops: ops, Use: use}, fs.Accepted); err != nil {
			t.Fatal(err)
		}
		held, err := n.HeldFiles()
		if err != nil {
			t.Fatal(err)
		}
		return held
	}
	closed := heldAfter(fs.UseUnchanged, &fs.Create{Parent: fs.RootIno, Name: "a.csv", Ino: ino, Mode: fs.ModeRegular},
		&fs.Commit{Ino: ino, Held: true})
	unanswered := heldAfter(fs.UseClosing, &fs.Commit{Ino: ino, Held: true})
	duplicated := heldAfter(fs.UseWrite, fs.UseOp(ino))
	released := heldAfter(fs.UseNone, &fs.Commit{Ino: ino, Held: true, Close: true})
	on := func(glob string) *fs.Trigger {
		return &fs.Trigger{On: []fs.Match{{Events: fs.EventArrive, Globs: []string{glob}}}}
	}
	synctest.Test(t, func(t *testing.T) {
		c := closingFiles{}
		want := func(when string, f *fs.Trigger, held []meta.HeldFile, path string) {
			if got := c.awaited(f, held); got != path {
				t.Errorf("%s: %q is awaited, want %q", when, got, path)
			}
		}
		want("closed", on("/*.csv"), closed, "/a.csv")
		want("by another function", on("/*.jpg"), closed, "")
		want("released", on("/*.csv"), released, "")
		time.Sleep(releaseGrace)
		want("still open", on("/*.csv"), closed, "")
		want("its mount is silent", on("/*.csv"), unanswered, "/a.csv")
		want("its mount has another descriptor", on("/*.csv"), duplicated, "")
	})
}

func TestClosedPartOfUnitIsAwaited(t *testing.T) {
	const ready = fs.EventArrive | fs.EventReady
	pairs := fs.Match{Events: ready, Globs: []string{"/in/*.r1"}, Needs: []string{"{stem}.r2", "{stem}.d"}}
	folders := fs.Match{Events: ready, Globs: []string{"/in/*/"}, Not: []string{"/**/*.log", "/**/*.part"}, Temporary: 2}

	for _, c := range []struct {
		rule    fs.Match
		path    string
		awaited bool
	}{
		{pairs, "/in/a.r1", true},
		{pairs, "/in/a.r2", true},
		{pairs, "/in/a.d/below/1", true},
		{pairs, "/in/a.r3", false},
		{pairs, "/out/a.r2", false},
		{folders, "/in/run/1", true},
		{folders, "/in/run/below/1", true},
		{folders, "/in/run/1.log", false},
		{folders, "/in/run/1.part", false},
		{folders, "/in/1", false},
	} {
		held := []meta.HeldFile{{Path: c.path, Closing: true}}
		got := closingFiles{}.awaited(&fs.Trigger{On: []fs.Match{c.rule}}, held)
		if (got != "") != c.awaited {
			t.Errorf("on %s, %s is awaited: %t, want %t", c.rule.Globs, c.path, got != "", c.awaited)
		}
	}
}
