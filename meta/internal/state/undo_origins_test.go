package state

import (
	"testing"

	"github.com/wakefs/wakefs/fs"
)

func TestOrigins(t *testing.T) {
	w := newHistoryWorld(t)
	w.trigger("f", fs.EventArrive, "/in/*")
	in := w.mkdir(fs.RootIno, "in")
	arrive := func(name string) fs.Ino {
		ino := w.file(in, name)
		w.do(inlineCommit(ino, 0, name))
		return ino
	}
	expect := func(what string, ino fs.Ino, invocation fs.InvocationID, path string) {
		t.Helper()
		p, err := GetProvenance(w.v, ino)
		if err != nil || p.Origin.Invocation != invocation || p.Origin.Path != path {
			t.Errorf("%s: %+v, %v; want #%d for %q", what, p.Origin, err, invocation, path)
		}
	}
	a, b := arrive("a"), arrive("b")
	other := w.file(fs.RootIno, "other")
	w.do(&fs.Snapshot{Name: "s"})

	var ops []fs.Op
	result := func(name string) fs.Ino {
		ino := w.newIno()
		ops = append(ops, &fs.Create{Parent: fs.RootIno, Name: name, Ino: ino, Mode: fs.ModeRegular}, inlineCommit(ino, 0, "x"))
		return ino
	}
	ofA, ofB, ofOther, ofResult := result("1"), result("2"), result("3"), result("4")
	ofPast, ofTemporary, unnamed := result("5"), result("6"), result("7")
	ack := &fs.Ack{ID: 1, Sources: &fs.Sources{
		{Result: ofA, From: a}, {Result: ofB, From: b}, {Result: ofOther, From: other}, {Result: ofResult, From: ofA},
		{Result: ofPast, From: w.resolve("/.past/s/other")}, {Result: ofTemporary, From: w.newIno()},
	}}
	ops = append(ops, &fs.Unlink{Parent: in, Name: "a"}, &fs.Unlink{Parent: fs.RootIno, Name: "other"})
	var sent fs.Tx
	sent.Decode(&fs.Decoder{B: w.tx(append(ops, ack, &fs.Ack{ID: 2})...).Append(nil)})
	w.do(sent.Ops...)

	expect("of a removed event's file", ofA, 1, "/in/a")
	expect("of the second event's file", ofB, 2, "/in/b")
	expect("of another removed file", ofOther, 1, "/other")
	expect("of another result", ofResult, 1, "/1")
	expect("of a snapshot's file", ofPast, 1, "/.past/s/other")
	expect("of a temporary file", ofTemporary, 1, "")
	expect("without a source", unnamed, 1, "")

	w.do(&fs.SetAttr{Ino: ofB, Set: fs.SetMode, Mode: 0o600}, &fs.SetXattr{Ino: ofB, Name: "user.seen"})
	expect("after a program's chmod", ofB, 2, "/in/b")

	arrive("c")
	w.do(&fs.SetAttr{Ino: ofB, Set: fs.SetMode, Mode: 0o640}, inlineCommit(unnamed, 0, "y"), &fs.Ack{ID: 3})
	expect("after a call's chmod", ofB, 2, "/in/b")
	expect("written by a call with one event", unnamed, 3, "/in/c")

	w.do(inlineCommit(ofB, 0, "y"))
	expect("written by a program", ofB, 0, "")
	w.check()
}
