package undo

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/meta/internal/state"
)

func (w *world) chmod(path string, mode uint32) {
	w.do(&fs.SetAttr{Ino: w.attr(path).Ino, Set: fs.SetMode, Mode: mode})
}

func TestUndoTakesNothingOutOfClosedFolder(t *testing.T) {
	const start = "mkdir /pub; mkdir /priv; mkdir /priv/d; write /pub/a 1; write /priv/b 2; write /priv/d/c 3"
	for _, c := range []struct {
		name, call, after string
		want              string // what the undo reports, if /priv is closed
	}{
		{"an unchanged file moves back", "", "mv /pub/a /priv/b", ""},
		{"a changed file", "", "mv /pub/a /priv/b; write /priv/b 4", "/pub/a narrowed"},
		{"a file whose former folder has left", "", "mv /priv/d/c /priv/b; mv /priv/d /pub/d", "/pub/d/c narrowed"},
		{"a deletion in a folder that has left", "", "rm /priv/d/c; mv /priv/d /pub/d", "/pub/d/c narrowed"},
		{"a deletion in a folder that has moved within", "", "rm /priv/d/c; mv /priv/d /priv/e", ""},
		{"an overwrite in a folder that has left", "", "empty /priv/d/c; mv /priv/d /pub/d", "/priv/d/c changed"},
		{"a call's edit of a file that has left", "write /priv/b 4", "mv /priv/b /pub/b", "/priv/b changed"},
		{"a call's move of an unchanged folder", "mv /pub /priv/in", "mkdir /priv/other", ""},
		{"a call's move of a folder with a changed file", "mv /pub /priv/in", "write /priv/in/a 4", "/pub narrowed"},
		{"a call's move of a folder that has got a file", "mv /pub /priv/in", "mv /priv/b /priv/in/b", "/pub narrowed"},
		{"a call's exchange", "swap /pub/a /priv/b", "write /priv/b 4", "/pub/a narrowed"},
	} {
		for _, mode := range []uint32{0o755, 0o750} {
			w := newWorld(t)
			w.program(start)
			w.chmod("/priv", mode)
			if c.call != "" {
				w.call("v1", "/in", c.call)
			}
			w.program(c.after)
			p, list := w.undo(Request{Path: "/priv", Overwritten: true, Calls: true})
			what := fmt.Sprintf("%s, mode %o", c.name, mode)
			want := c.want
			if mode == 0o755 {
				want = ""
			}
			expect(t, what, report(list), want)
			expect(t, what+": it is undone", p.Undone == 1, !strings.HasSuffix(want, ReasonChanged))
			if path, narrowed := strings.CutSuffix(want, " narrowed"); narrowed {
				expect(t, what+": a guest's rights", w.may(path), "")
			}
		}
	}
}

func TestMoveBackGivesOwnerNoLaterWork(t *testing.T) {
	for after, want := range map[string]string{"mkdir /other": "", "write /priv/a 2": "/priv/a changed"} {
		w := newWorld(t)
		w.program("mkdir /pub; mkdir /priv; write /pub/a 1")
		w.chmod("/priv", 0o700)
		w.chmod("/pub/a", 0o600)
		w.chown("/pub/a", guest, guest)
		w.call("v1", "/in", "mv /pub/a /priv/a")
		w.program(after)
		_, list := w.undo(Request{Trigger: "f", Version: "v1"})
		expect(t, "after "+after, report(list), want)
	}
}

// The former folder has its path and its permissions, but another one above it.
func TestMoveBackNoticesExchangedFolder(t *testing.T) {
	w := newWorld(t)
	w.program("mkdir /pub; mkdir /done; mkdir /in; mkdir /in/d; write /in/d/a 1")
	w.chmod("/in", 0o700)
	w.chmod("/done", 0o700)
	w.call("v1", "/x", "mv /in/d/a /done/a")
	w.program("mv /in /old; mv /pub /in; mv /old/d /in/d")
	_, list := w.undo(Request{Trigger: "f", Version: "v1"})
	expect(t, "the report", report(list), "/in/d/a narrowed")
}

func TestUnchangedLinksReturnAsTheyWere(t *testing.T) {
	for _, step := range []string{"write /priv/a 2", "write /pub/a 2", "rm /pub/a; rm /priv/a", "rm /priv/a; rm /pub/a; rm /pub"} {
		w := newWorld(t)
		w.program("mkdir /pub; mkdir /priv; write /priv/a 1; ln /priv/a /pub/a")
		w.chmod("/priv", 0o700)
		w.call("v1", "/in", step)
		_, list := w.undo(Request{Trigger: "f", Version: "v1"})
		expect(t, "the report after "+step, report(list), "")
		expect(t, "a guest's rights after "+step, w.may("/pub/a"), "r")
	}
}

func TestLinkExposesNoLaterWork(t *testing.T) {
	for after, want := range map[string]string{
		"":                                    "",
		"; write /priv/a 2":                   "/pub/a changed",
		"; write /priv/a 2; ln /priv/a /b":    "",
		"; mv /priv/a /pub/b; write /pub/b 2": "",
	} {
		w := newWorld(t)
		w.program("mkdir /pub; mkdir /priv; write /pub/a 1; ln /pub/a /priv/a")
		w.chmod("/priv", 0o700)
		w.program("rm /pub/a" + after)
		_, list := w.undo(Request{Path: "/pub/a"})
		expect(t, "after the removal"+after, report(list), want)
	}
}

func (w *world) chown(path string, uid, gid uint32) {
	w.do(&fs.SetAttr{Ino: w.attr(path).Ino, Set: fs.SetUID | fs.SetGID, UID: uid, GID: gid})
}

func TestUndoOfSaveOpensNothing(t *testing.T) {
	shared := func(perm uint16) func(*world) {
		return func(w *world) { w.share("/a", acl.Access, 0o600, perm) }
	}
	mode := func(mode uint32) func(*world) {
		return func(w *world) { w.chmod("/a", mode) }
	}
	for _, c := range []struct {
		name          string
		before, after func(*world)
		want          string
	}{
		{"made private", mode(0o644), mode(0o600), "/a narrowed"},
		{"made public", mode(0o600), mode(0o644), ""},
		{"no longer shared", shared(6), shared(0), "/a narrowed"},
		{"shared for less", shared(6), shared(4), "/a narrowed"},
		{"shared for more", shared(4), shared(6), ""},
		{"closed to one user", mode(0o644), func(w *world) { w.share("/a", acl.Access, 0o644, 2) }, "/a narrowed"},
		{"given away", mode(0o644), func(w *world) { w.chown("/a", guest, 0) }, "/a changed"},
		{"given to another group", mode(0o640), func(w *world) {
			w.chmod("/a", 0o640)
			w.chown("/a", 0, guest)
		}, "/a narrowed"},
		{"a colleague's, and written", func(w *world) { w.chown("/a", guest, guest) },
			func(w *world) { w.program("write /a later") }, ""},
		{"written", mode(0o644), func(w *world) { w.program("write /a later") }, ""},
	} {
		w := newWorld(t)
		w.program("write /a old")
		c.before(w)
		w.program("write /new new; mv /new /a")
		c.after(w)
		_, list := w.undo(Request{Path: "/a", Overwritten: true})
		expect(t, c.name, report(list), c.want)
	}

	w := newWorld(t)
	w.program("write /a old; write /new new")
	w.chmod("/new", 0o600) // as mktemp makes it, which is no decision about /a
	w.process++
	w.program("mv /new /a")
	w.undo(Request{Path: "/a", Overwritten: true})
	w.has("/a=old /new=new")
}

func TestNewShareCoversNothingDeleted(t *testing.T) {
	for mode, want := range map[uint32]string{0o700: "", 0o755: "r"} {
		w := newWorld(t)
		w.program("mkdir /d; mkdir /d/sub; mkdir /d/gone; write /d/a 1; write /d/sub/a 2")
		w.chmod("/d", mode)
		w.program("rm /d/a; rm /d/sub/a; rm /d/gone")
		w.share("/d", acl.Access, mode, 5)
		w.share("/d/sub", acl.Access, 0o755, 5)
		w.undo(Request{Path: "/d"})
		for _, path := range []string{"/d/a", "/d/sub/a", "/d/gone"} {
			expect(t, fmt.Sprintf("%s in a folder of mode %o", path, mode), w.may(path), want)
		}
	}
}

func TestSlowClockHidesNoNewEntry(t *testing.T) {
	w := newWorld(t)
	w.program("mkdir /pub; mkdir /priv; write /priv/secret 1")
	w.chmod("/priv", 0o700)
	w.now += int64(time.Hour)
	w.call("v1", "/in", "mv /pub /priv/in")
	w.now -= int64(time.Minute)
	w.program("mv /priv/secret /priv/in/secret")
	_, list := w.undo(Request{Trigger: "f", Version: "v1"})
	expect(t, "the report", report(list), "/pub narrowed")
}

const guest = 7

// share sets an ACL with the mode's bits, and an entry for guest unless perm is 0.
func (w *world) share(path, name string, mode uint32, perm uint16) {
	list := acl.FromMode(mode)
	if perm != 0 {
		list = list.With(acl.Entry{Tag: acl.NamedUser, ID: guest, Perm: perm})
	}
	w.do(&fs.SetXattr{Ino: w.attr(path).Ino, Name: name, Value: list.Bytes()})
}

// may returns what guest may do with an inode, whatever its folder allows.
func (w *world) may(path string) (rights string) {
	a := w.attr(path)
	for i, mask := range []uint32{state.MayRead, state.MayWrite} {
		if state.Access(w.v, &a, &fs.Cred{UID: guest, GID: guest}, mask) == nil {
			rights += "rw"[i : i+1]
		}
	}
	return rights
}

func TestUndoRevivesNoShare(t *testing.T) {
	for perm, want := range map[uint16]string{7: "rw", 5: "r", 1: "", 0: ""} {
		w := newWorld(t)
		w.program("mkdir /d")
		w.share("/d", acl.Access, 0o700, 7)
		w.share("/d", acl.Default, 0o700, 7)
		w.ino += 2
		w.do(&fs.Create{Parent: w.attr("/d").Ino, Name: "sub", Ino: w.ino - 1, Mode: fs.ModeDir | 0o777})
		w.do(&fs.Create{Parent: w.ino - 1, Name: "a", Ino: w.ino, Mode: fs.ModeRegular | 0o666})
		w.call("v1", "/in", "write /d/sub/a 1")
		w.program("rm /d/sub/a; rm /d/sub")
		w.share("/d", acl.Access, 0o700, perm)
		w.undo(Request{Path: "/d"})
		w.has("/d/ /d/sub/ /d/sub/a=1")
		w.undo(Request{Trigger: "f", Version: "v1"}) // which has the file's former ACL too
		w.ino++
		w.do(&fs.Create{Parent: w.attr("/d/sub").Ino, Name: "new", Ino: w.ino, Mode: fs.ModeRegular | 0o666})
		for _, path := range []string{"/d/sub", "/d/sub/a", "/d/sub/new"} {
			expect(t, fmt.Sprintf("%s after a change of the share to %d", path, perm), w.may(path), want)
		}
	}
}

// The share would count again as soon as the file is closed to everybody else.
func TestUndoRevivesNoShareOfPublicFile(t *testing.T) {
	w := newWorld(t)
	w.program("mkdir /d; write /d/a 1")
	w.share("/d", acl.Access, 0o755, 5)
	w.share("/d/a", acl.Access, 0o644, 4)
	w.program("rm /d/a")
	w.share("/d", acl.Access, 0o755, 0)
	w.undo(Request{Path: "/d"})
	w.chmod("/d/a", 0o640)
	expect(t, "a former guest's rights", w.may("/d/a"), "")
}

func TestMoveBackRevivesNoShare(t *testing.T) {
	for perm, want := range map[uint16]string{7: "rw", 5: "r", 1: "", 0: ""} {
		w := newWorld(t)
		w.program("mkdir /done; mkdir /d; write /d/a 1; mkdir /d/sub")
		w.share("/d", acl.Access, 0o700, 7)
		w.share("/d/a", acl.Access, 0o600, 6)
		w.share("/d/sub", acl.Access, 0o700, 7)
		w.call("v1", "/in", "mv /d/a /done/a")
		w.call("v1", "/in", "mv /d/sub /done/sub")
		w.share("/d", acl.Access, 0o700, perm)
		_, list := w.undo(Request{Trigger: "f", Version: "v1"})
		expect(t, fmt.Sprint("after a change of the share to ", perm), w.may("/d/a"), want)
		expect(t, fmt.Sprint("the folder is left after a change to ", perm), strings.Contains(report(list), "/done/sub changed"), perm != 7)
	}
}

func TestUndoSealsWhatReturns(t *testing.T) {
	for _, step := range []string{"rm /d/a", "mv /d/a /done/a"} {
		w := newWorld(t)
		w.program("mkdir /d; mkdir /done; write /d/a 1")
		w.chmod("/d", 0o700)
		w.chmod("/done", 0o700)
		w.call("v1", "/in", step)
		w.share("/d", acl.Access, 0o700, 1)
		w.undo(Request{Trigger: "f", Version: "v1"})
		w.has("/d/ /d/a=1 /done/")
		expect(t, "a guest with a passage, after "+step, w.may("/d/a"), "")
	}
}

// A call is taken back exactly, even if it does what an editor does to save a file.
func TestCallIsNoSave(t *testing.T) {
	w := newWorld(t)
	w.program("write /a old")
	w.now += int64(60e9)
	w.call("v1", "/in", "mv /a /a~; write /a new")
	w.call("v2", "/in", "rm /a~")
	w.undo(Request{Trigger: "f", Version: "v2"})
	w.has("/a=new /a~=old")
}

// An undo that release 0.4.0 has logged is executed again after a crash, and must succeed again.
func TestLoggedUndoFollowsItsOwnRules(t *testing.T) {
	w := newWorld(t)
	w.program("mkdir /priv; mkdir /priv/d; write /priv/d/a 1; write /b 2; empty /b")
	w.chmod("/priv", 0o700)
	w.chmod("/b", 0o600)
	w.program("rm /priv/d/a; mv /priv/d /d")
	var list []Outcome
	_, err := DryRun(t.Context(), w.v, Request{Path: "/", Overwritten: true}, w.Stage(),
		func(_ Progress, o *Outcome) error {
			list = append(list, *o)
			return nil
		})
	w.must(err)
	expect(t, "today", report(list), "/d/a narrowed, /b changed")

	w.m.Replay = true
	for _, o := range list {
		w.do(&fs.Undo{Record: o.Record, Force: !o.Undone})
	}
	expect(t, "a guest's rights", w.may("/d/a"), "r")
	w.has("/b=2 /d/ /d/a=1 /priv/")
}

// The undo of a later call gives back a name that the undo of the move then takes away.
func TestMoveBackIgnoresNamesThatItRemoves(t *testing.T) {
	w := newWorld(t)
	w.program("mkdir /pub; mkdir /priv")
	w.chmod("/priv", 0o750)
	w.call("v1", "/in", "mv /pub /priv/in; write /priv/in/log 1")
	w.call("v1", "/in", "rm /priv/in/log")
	_, list := w.undo(Request{Trigger: "f", Version: "v1"})
	expect(t, "the report", report(list), "")
}

func TestMoveBackNarrowsWhatItRenamesWithin(t *testing.T) {
	w := newWorld(t)
	w.program("mkdir /pub; mkdir /priv; write /pub/a 1")
	w.chmod("/priv", 0o750)
	w.call("v1", "/in", "mv /pub /priv/in; mv /priv/in/a /priv/in/b")
	w.program("write /priv/in/b 2")
	w.undo(Request{Trigger: "f", Version: "v1"})
	expect(t, "a guest's rights", w.may("/pub/a"), "")
}

// A call moves a folder into a closed one. Undos give names back below it, and then it moves back.
func TestNameThatReturnsKeepsItsAge(t *testing.T) {
	for _, c := range []struct{ name, before, after, call, want string }{
		{"a deleted file", "", "rm /priv/in/d/a", "", ""},
		{"a deleted folder", "", "rm /priv/in/d/a; rm /priv/in/d", "", ""},
		{"a call's rename", "", "", "mv /priv/in/d/a /priv/in/z", ""},
		{"a call's exchange", "", "", "swap /priv/in/d /priv/b", ""},
		{"later work that was deleted", "", "mv /priv/b /priv/in/b; rm /priv/in/b", "", "/pub narrowed"},
		{"a later link that was deleted", "", "ln /priv/b /priv/in/b; rm /priv/in/b", "", "/pub narrowed"},
		{"later work that a call renamed", "", "mv /priv/b /priv/in/b", "mv /priv/in/b /priv/c", "/pub narrowed"},
		{"a file that was gone before", "mkdir /priv/e; write /priv/e/s 3; rm /priv/e/s; mv /priv/e /pub/e", "", "", "/pub narrowed"},
	} {
		w := newWorld(t)
		w.program("mkdir /pub; mkdir /pub/d; write /pub/d/a 1; mkdir /priv; write /priv/b 2")
		w.chmod("/priv", 0o700)
		if c.before != "" {
			w.program(c.before)
		}
		w.call("v1", "/in", "mv /pub /priv/in")
		if c.after != "" {
			w.process++
			w.program(c.after)
		}
		q := Request{Path: "/priv"}
		if c.call != "" {
			w.call("v2", "/in", c.call)
			q = Request{Trigger: "f", Version: "v2"}
		}

		if p, _ := w.undo(q); p.Undone == 0 || p.Left > 0 {
			t.Fatalf("%s: %+v", c.name, p)
		}
		_, list := w.undo(Request{Trigger: "f", Version: "v1"})
		expect(t, c.name, report(list), c.want)
	}
}

func TestMoveBackIntoFolderThatTheCallMoved(t *testing.T) {
	w := newWorld(t)
	w.program("mkdir /pub; write /pub/a 1; mkdir /priv; mkdir /priv/d; write /priv/d/b 2")
	w.chmod("/priv", 0o700)
	w.call("v1", "/in", "mv /pub /open; mv /open/a /priv/a")
	_, list := w.undo(Request{Trigger: "f", Version: "v1"})
	expect(t, "the folder returns too", report(list), "")

	w.call("v2", "/in", "mv /priv/d/b /priv/b; mv /priv/d /pub/d")
	w.program("write /priv/d taken")
	w.undo(Request{Trigger: "f", Version: "v2", Partial: true})
	expect(t, "a guest's rights if the folder stays", w.may("/pub/d/b"), "")
}
