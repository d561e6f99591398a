package undo

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// replaying returns the undo of version "bad", for which calls of version "sends" are refused.
func replaying() Request {
	refusal := func(_, version string) (string, error) {
		if version == "sends" {
			return "it sends", nil
		}
		return "", nil
	}
	return Request{Trigger: "f", Version: "bad", Again: true, Replay: &Replay{Refusal: refusal}}
}

// queue returns the paths of the pending events, and those of the dead letters.
func (w *world) queue() (pending, dead string) {
	paths := func(read func(kv.Reader, string, fs.InvocationID, int) ([]fs.Invocation, error)) string {
		list, err := read(w.v, "", 0, 100)
		w.must(err)
		var paths []string
		for _, inv := range list {
			paths = append(paths, inv.Event.Path)
		}
		return strings.Join(paths, " ")
	}
	return paths(state.Waiting), paths(state.DeadLetters)
}

// sharedTable returns a world in which good and bad calls have taken turns at one file.
func sharedTable(t *testing.T) *world {
	w := newWorld(t)
	w.program("write /a 1; write /b 1; write /c 1; write /d 1; write /e 1")
	w.call("good", "/a", "write /table a")
	w.call("bad", "/b", "write /table b")
	w.call("good", "/c", "write /table c; write /index c; rm /c")
	w.call("bad", "/d", "write /table d")
	w.call("good", "/e", "write /index e")
	w.call("sends", "/a", "write /unrelated 1")
	return w
}

const beforeTheBadCalls = "/a=1 /b=1 /c=1 /d=1 /e=1 /table=a /unrelated=1"

func TestReplay(t *testing.T) {
	w := sharedTable(t)
	p, _ := w.undo(replaying())
	expect(t, "progress", p, Progress{Version: "bad", Total: 2, Undone: 2, Later: 2, Queued: 4})
	w.has(beforeTheBadCalls)
	expect(t, "the queue", fmt.Sprint(w.queue()), "/b /c /d /e")

	p, _ = w.undo(replaying())
	expect(t, "the repetition", p, Progress{Version: "bad", Already: 2})
}

func TestReplayWaitsForEachCall(t *testing.T) {
	w, q := sharedTable(t), replaying()
	var turns []string
	q.Replay.Await = func(_ string, first, last fs.InvocationID) error {
		pending, _ := w.queue()
		turns = append(turns, pending)
		expect(t, "the events of one call", last, first)
		w.do(&fs.Ack{ID: first})
		return nil
	}
	_, err := Run(t.Context(), w.frozen(), q, w, func(Progress, *Outcome) error { return nil })
	w.must(err)
	expect(t, "the turns", strings.Join(turns, ", "), "/b, /c, /d, /e")
}

func TestInterruptedReplayLosesNothing(t *testing.T) {
	for txs := range 8 {
		w := sharedTable(t)
		_, err := Run(t.Context(), w.frozen(), replaying(), &failing{w, txs}, func(Progress, *Outcome) error { return nil })
		if !errors.Is(err, errStopped) {
			t.Fatalf("after %d Txs: %v", txs, err)
		}

		// A good call is in effect, or its event is queued or a dead letter.
		_, missing := state.Resolve(w.v, "/c")
		pending, dead := w.queue()
		if times := strings.Count(pending+dead, "/c"); (missing == nil) != (times == 1) || times > 1 {
			t.Errorf("after %d Txs: the input: %v; pending: %s; dead: %s", txs, missing, pending, dead)
		}

		w.undo(replaying())
		w.has(beforeTheBadCalls)
		pending, dead = w.queue()
		expect(t, fmt.Sprint("the queue after ", txs, " Txs and a repetition"), pending+";"+dead, "/b /c /d /e;")
	}
}

func TestRetriedLetterIsNotReplayedTwice(t *testing.T) {
	w := sharedTable(t)
	_, err := Run(t.Context(), w.frozen(), replaying(), &failing{w, 4}, func(Progress, *Outcome) error { return nil })
	expect(t, "the error", err, errStopped)
	letters, err := state.DeadLetters(w.v, "f", 0, 1)
	w.must(err)
	w.do(&fs.Requeue{IDs: []fs.InvocationID{letters[0].ID}})

	w.undo(replaying())
	expect(t, "the queue", fmt.Sprint(w.queue()), "/e /b /c /d")
}

func TestReplayRefusals(t *testing.T) {
	for why, after := range map[string]func(*world){
		"it sends":                    func(w *world) { w.call("sends", "/a", "write /index x") },
		"its input /e has changed":    func(w *world) { w.program("write /e 2") },
		"its input /e has changed si": func(w *world) { w.program("rm /e") },
		"/index: it has been changed": func(w *world) { w.program("write /index mine") },
		"/c: another file has":        func(w *world) { w.program("write /c mine") },
	} {
		w := sharedTable(t)
		after(w)
		p, list := w.undo(replaying())

		// The last bad call has nothing in its way, and no later call is touched for the other.
		expect(t, why, p, Progress{Version: "bad", Total: 2, Undone: 1, Left: 1, Queued: 1})
		if last := list[1].Conflicts[len(list[1].Conflicts)-1]; !strings.Contains(last.Detail, why) || last.By.Invocation == 0 {
			t.Errorf("%s: %+v", why, list[1].Conflicts)
		}
		expect(t, why+": the queue", fmt.Sprint(w.queue()), "/d")
	}
}

func TestReplayRefusesChangedSideInput(t *testing.T) {
	w := newWorld(t)
	w.program("write /b 1; write /c 1; write /prices 1")
	w.call("bad", "/b", "write /table b")
	prices, err := state.Resolve(w.v, "/prices")
	w.must(err)
	id := w.do(&fs.Enqueue{Trigger: "f", Event: fs.Event{Type: fs.EventArrive, Path: "/c"}}).ID
	_, _, err = w.m.Apply(w.v, &fs.Tx{
		Time: w.now, Pre: []fs.Pre{{Kind: fs.PreData, Ino: prices.Ino, Version: prices.DataVersion}},
		Ops: append(w.ops(w.v, "write /table c"), &fs.Ack{ID: fs.InvocationID(id), Version: "good"}),
	})
	w.must(err)
	w.program("write /prices 2")

	_, list := w.undo(replaying())
	if got := fmt.Sprint(list[0].Conflicts); !strings.Contains(got, "its input /prices has changed") {
		t.Error(got)
	}
	w.has("/b=1 /c=1 /prices=2 /table=c")
}
