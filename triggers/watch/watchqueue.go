package watch

import (
	"context"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/dispatch/admit"
	"github.com/wakefs/wakefs/triggers/run/gate"
)

// This file finds the events that a watch can deliver. Its arrivals are judged like a function's.
// One of an unfinished file stays queued under `ready`, until the file is whole or gone.

// watchPause limits how often the queue of a watch is read while none of its events can be
// delivered.
const watchPause = 10 * time.Millisecond

// A query says which events to find.
type query struct {
	name  string // of the trigger
	ready bool   // its rule has `ready`
	wait  bool   // until there are some
	one   bool   // only the first
}

// A delivery is the result of one pass over a watch's queue.
type delivery struct {
	events    []funcapi.WatchEvent
	obsolete  []fs.InvocationID
	held      bool // an arrival waits for its file
	delayed   bool // an event waits to see if its name stays
	expanding bool // the leader has yet to queue the events of a moved folder
}

// await returns the oldest events that can be delivered.
func (w *Watches) await(ctx context.Context, q query) ([]funcapi.WatchEvent, error) {
	for {
		_, at, err := w.meta.Changes(ctx, 0)
		if err != nil {
			return nil, err
		}

		found, err := w.collect(ctx, q)
		if err != nil || len(found.events) > 0 || !q.wait && !found.expanding {
			return found.events, err
		}

		if found.held && !found.expanding && !found.delayed { // a new event comes with a change too
			if _, _, err := w.meta.Changes(ctx, at); err != nil {
				return nil, err
			}
		}
		if err := fs.Sleep(ctx, watchPause); err != nil {
			return nil, err
		}
	}
}

// collect reads a watch's queue up to the first page with events that can be delivered, and drops
// the obsolete ones. With q.wait, it waits while the queue is empty.
func (w *Watches) collect(ctx context.Context, q query) (found delivery, err error) {
	found.events = []funcapi.WatchEvent{}
	for after := fs.InvocationID(0); ; {
		page, err := w.meta.Waiting(ctx, q.name, after, WatchPage, q.wait && after == 0)
		if err != nil {
			return found, err
		}

		for i := range page {
			after = page[i].ID
			if err := w.sort(ctx, &found, page[i], page[i+1:], q.ready); err != nil {
				return found, err
			}
			if q.one && len(found.events) > 0 {
				break
			}
		}
		if err := w.drop(ctx, found.obsolete); err != nil {
			return found, err
		}

		found.obsolete = nil
		if len(found.events) > 0 || len(page) < WatchPage {
			return found, nil
		}
	}
}

// sort adds an invocation to a delivery. behind holds the rest of its page.
func (w *Watches) sort(ctx context.Context, to *delivery, inv fs.Invocation, behind []fs.Invocation, ready bool) error {
	if inv.Event.Type == fs.EventFolder {
		to.expanding = true
		return nil
	}
	if inv.RetryAt > w.clock() {
		to.delayed = true
		return nil
	}
	if inv.Event.Type != fs.EventArrive {
		to.events = append(to.events, funcapi.EventOf(&inv))
		return nil
	}

	repeats := func(x fs.Invocation) bool { return x.Event.Ino == inv.Event.Ino && gate.Supersedes(&x, &inv) }
	v := admit.Verdict{Inv: &inv, Ready: ready}
	if slices.ContainsFunc(behind, repeats) {
		v.Action = admit.DropEvent
	} else if err := w.judge.JudgeFile(ctx, &v, fs.Cred{}, behind); err != nil {
		return err
	}

	switch v.Action {
	case admit.RunEvent:
		to.events = append(to.events, funcapi.EventOf(new(v.Shown())))
	case admit.DropEvent:
		to.obsolete = append(to.obsolete, inv.ID)
	default:
		to.held = true
	}
	return nil
}
