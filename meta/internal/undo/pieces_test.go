package undo

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/state"
)

const manyFiles = 24

// forMany repeats commands, with a number for each #.
func forMany(commands string) string {
	var list []string
	for i := range manyFiles {
		list = append(list, strings.ReplaceAll(commands, "#", fmt.Sprint(i)))
	}
	return strings.Join(list, ";")
}

// tightWorld has files in /d, and no room to undo a change to all of them at once.
func tightWorld(t *testing.T) *world {
	w := newWorld(t)
	w.stage.Limit = 20_000
	w.program("write /in 1; mkdir /d; " + forMany("write /d/# old#"))
	return w
}

// interrupt runs a request for some Txs, and reports whether it has needed more.
func (w *world) interrupt(q Request, txs int) bool {
	_, err := Run(w.t.Context(), w.frozen(), q, &failing{w, txs}, func(Progress, *Outcome) error { return nil })
	if !errors.Is(err, errStopped) {
		w.must(err)
	}
	return err != nil
}

var (
	undoBad = Request{Trigger: "f", Version: "bad"}
	redoBad = Request{Trigger: "f", Version: "bad", Redo: true}
)

func TestUndoInPieces(t *testing.T) {
	for name, commands := range map[string]string{
		"new files":    forMany("write /d/new# x"),
		"new folders":  forMany("mkdir /d/new#"),
		"removals":     forMany("rm /d/#") + "; rm /d",
		"renames":      forMany("mv /d/# /#"),
		"overwrites":   forMany("write /d/# new"),
		"replacements": forMany("write /tmp new; mv /tmp /d/#"),
		"a new folder": "mv /d /old; mkdir /d; " + forMany("mv /old/# /d/x#") + "; rm /old",
	} {
		t.Run(name, func(t *testing.T) {
			w := tightWorld(t)
			before := w.tree()
			w.call("bad", "/in", commands)
			after := w.tree()

			p, list := w.undo(undoBad)
			w.has(before)
			if p.Undone != 1 || len(list[0].Changes) < manyFiles || list[0].Unfinished {
				t.Errorf("the undo reports %+v, %+v", p, list)
			}
			p, _ = w.undo(redoBad)
			w.has(after)
			expect(t, "redone", p, Progress{Version: "bad", Total: 1, Undone: 1})

			again := Request{Trigger: "f", Version: "bad", Again: true}
			expect(t, "the undo is interrupted", w.interrupt(again, 3), true)
			p, _ = w.undo(again)
			w.has(before)
			expect(t, "repeated", p, Progress{Version: "bad", Total: 1, Undone: 1, Queued: 1})

			expect(t, "the redo is interrupted", w.interrupt(redoBad, 2), true)
			w.undo(redoBad)
			w.has(after)
		})
	}
}

func TestConflictRefusesAllPieces(t *testing.T) {
	w := tightWorld(t)
	w.call("bad", "/in", forMany("rm /d/#"))
	w.program("write /d/0 mine; write /d/9 mine")
	_, list := w.undo(undoBad)
	w.has("/d/ /d/0=mine /d/9=mine /in=1")
	expect(t, "conflicts", len(list[0].Conflicts), 2)

	p, list := w.undo(Request{Trigger: "f", Version: "bad", Partial: true})
	expect(t, "partly undone", p.Partly, 1)
	expect(t, "restored", strings.Count(w.tree(), "=old"), manyFiles-2)
	expect(t, "reported", len(list[0].Changes), manyFiles-2)

	w.program("write /d/23 mine")
	before := w.tree()
	p, _ = w.undo(redoBad)
	w.has(before)
	expect(t, "redos left", p.Left, 1)
}

// watched is a world that calls a function after each Tx of an undo.
type watched struct {
	*world
	after func()
}

func (w watched) Propose(op fs.Op, pre ...fs.Pre) (fs.OpResult, error) {
	res, err := w.world.Propose(op, pre...)
	if err == nil {
		w.after()
	}
	return res, err
}

func (w watched) run(q Request) (p Progress, last Outcome) {
	p, err := Run(w.t.Context(), w.frozen(), q, w, func(_ Progress, o *Outcome) error {
		last = *o
		return nil
	})
	w.must(err)
	return p, last
}

func TestWriteBetweenPieces(t *testing.T) {
	w := tightWorld(t)
	before := w.tree()
	w.call("bad", "/in", forMany("rm /d/#"))
	p, o := watched{w, func() { w.program("write /d/0 mine") }}.run(undoBad)
	if p.Left != 1 || o.Undone || !o.Unfinished || w.content(w.attr("/d/0").Ino) != "mine" {
		t.Fatalf("%+v, %+v", p, o)
	}

	w.program("rm /d/0")
	w.undo(undoBad)
	w.has(before)
}

// The call builds its results in an open folder, where no user can have seen them.
func TestPiecesShowNoResultElsewhere(t *testing.T) {
	w := tightWorld(t)
	w.program("mkdir /priv")
	w.chmod("/priv", 0o700)
	before := w.tree()
	w.call("bad", "/in", forMany("write /d/new# secret")+"; mv /d /priv/d")
	watched{w, func() {
		if strings.Contains(w.tree(), " /d/new") {
			t.Fatal("results are outside the closed folder: ", w.tree())
		}
	}}.run(undoBad)
	w.has(before)
}

// The later call is out of the way after its first piece.
func TestReplayInPiecesIsRepeated(t *testing.T) {
	for txs, stopped := 0, true; stopped; txs++ {
		w := tightWorld(t)
		w.program("write /table 0; write /in2 1")
		before := w.tree()
		w.call("bad", "/in", "write /table 1")
		w.call("good", "/in2", "write /table 2; "+forMany("rm /d/#"))

		stopped = w.interrupt(replaying(), txs)
		w.undo(replaying())
		w.has(before)
		pending, dead := w.queue()
		expect(t, fmt.Sprint("events after ", txs), pending+"|"+dead, "/in /in2|")
	}
}

// No reaper runs here, so the undos meet the inodes that the redos have left.
func TestUndoAfterRedo(t *testing.T) {
	for _, commands := range []string{"write /d/a 2; rm /d/a", "mv /d /old; mkdir /d; rm /old/a; rm /old"} {
		w := newWorld(t)
		w.program("mkdir /d; write /d/a 1")
		id := w.call("bad", "/in", commands)
		for _, q := range []Request{undoBad, redoBad, undoBad} {
			_, list := w.undo(q)
			expect(t, commands, report(list), "")
		}
		w.has("/d/ /d/a=1")
		if h, err := state.RecordOfCall(w.v, id); h.UndoneBy == 0 {
			t.Errorf("%s: it does not count as undone: %v", commands, err)
		}
	}
}
