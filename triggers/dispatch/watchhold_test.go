package dispatch

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/watch"
)

// A durableWatch is the watch "w" for /*, which the client "a" holds at first.
type durableWatch struct {
	*cluster
	leader *watch.Watches
}

var durableRule = funcapi.WatchRequest{Name: "w", Keep: true, Events: "ready", Globs: []string{"/*"}, NoWait: true}

func newDurableWatch(t *testing.T) *durableWatch {
	w := &durableWatch{cluster: newClusterWith(t, new(recordingPool))}
	w.KeepAlive()
	w.elect()
	w.ask("a", func(q *funcapi.WatchHoldRequest) { q.Take = true })
	return w
}

func (w *durableWatch) elect() {
	var err error
	w.leader, err = watch.NewWatches(w.T.Context(), w.d.o.Feed, nil, w.Clock)
	must(w.T, err)
}

func (w *durableWatch) ask(client string, change func(*funcapi.WatchHoldRequest)) funcapi.WatchHold {
	w.T.Helper()
	q := funcapi.WatchHoldRequest{WatchRequest: durableRule, Client: funcapi.WatchHolder{ID: client}}
	if change != nil {
		change(&q)
	}
	h, err := w.leader.Hold(w.T.Context(), q)
	must(w.T, err)
	return h
}

// wantHold compares the holder, and the path and failed attempts of each event.
func (w *durableWatch) wantHold(h funcapi.WatchHold, want string) {
	w.T.Helper()
	got := h.Holder.ID + ":"
	for _, e := range h.Events {
		got += fmt.Sprint(" ", e.Path, " ", e.Attempts)
	}
	if got != want {
		w.T.Fatalf("the response is %q, want %q", got, want)
	}
}

func (w *durableWatch) letters() []fs.Invocation {
	list, err := w.Meta.DeadLetters(w.T.Context(), "", 0, 10)
	must(w.T, err)
	return list
}

// giveUp makes a dead letter of the oldest event.
func (w *durableWatch) giveUp() fs.InvocationID {
	e := w.ask("a", nil).Events[0]
	w.ask("a", func(q *funcapi.WatchHoldRequest) {
		q.Failed = &funcapi.WatchFailure{ID: e.ID, Attempt: e.Attempts, GiveUp: true}
	})
	return e.ID
}

func TestDurableWatchHasOneHolder(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		w := newDurableWatch(t)
		take := func(q *funcapi.WatchHoldRequest) { q.Take = true }
		w.wantHold(w.ask("b", func(q *funcapi.WatchHoldRequest) { q.Globs = []string{"/other"} }), "a:")
		w.Write("/f", "x")
		first := w.ask("a", nil)
		w.wantHold(first, "a: /f 0")

		time.Sleep(3 * watch.WatchExpiry)
		w.elect()
		w.wantHold(w.ask("b", take), "a:")
		if w.ask("a", nil).Leadership == first.Leadership {
			t.Error("the holder cannot tell that the leader has changed")
		}

		w.wantHold(w.ask("b", func(q *funcapi.WatchHoldRequest) { q.Take, q.Replaces = true, "a" }), "b: /f 0")
		w.wantHold(w.ask("c", func(q *funcapi.WatchHoldRequest) { q.Take, q.Replaces = true, "a" }), "b:")
		w.ask("a", func(q *funcapi.WatchHoldRequest) {
			q.Failed = &funcapi.WatchFailure{ID: first.Events[0].ID, GiveUp: true}
		})
		_, err := w.leader.Release(t.Context(), funcapi.WatchReleaseRequest{Name: "w", Holder: "a"})
		must(t, err)
		w.wantHold(w.ask("b", nil), "b: /f 0")

		_, err = w.leader.Release(t.Context(), funcapi.WatchReleaseRequest{Name: "w"})
		must(t, err)
		w.wantHold(w.ask("b", nil), ":")
		w.wantHold(w.ask("c", take), "c: /f 0")
	})
}

func TestWatchGivesNoEventsToReleasedHolder(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		w := newDurableWatch(t)
		time.AfterFunc(time.Second, func() {
			w.ask("b", func(q *funcapi.WatchHoldRequest) { q.Take, q.Replaces = true, "a" })
			w.Write("/f", "x")
		})
		w.wantHold(w.ask("a", func(q *funcapi.WatchHoldRequest) { q.NoWait = false }), "b:")
		time.Sleep(time.Second) // until the write has returned
	})
}

func TestWatchOfEarlierReleaseStandsBy(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		w := newDurableWatch(t)
		w.Write("/f", "x")
		q := durableRule
		if events, err := w.leader.Next(t.Context(), q); fs.KindOf(err) != fs.KindWouldBlock {
			t.Errorf("with --once: %v, %v", events, err)
		}
		q.NoWait = false
		if events, err := w.leader.Next(t.Context(), q); len(events) > 0 || err != nil {
			t.Errorf("beside the holder: %v, %v", events, err)
		}

		_, err := w.leader.Release(t.Context(), funcapi.WatchReleaseRequest{Name: "w", Holder: "a"})
		must(t, err)
		if events, err := w.leader.Next(t.Context(), q); len(events) != 1 {
			t.Errorf("after the holder: %v, %v", events, err)
		}
	})
}

func TestWatchKeepsAttemptsAndDeadLetters(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		w := newDurableWatch(t)
		w.Write("/bad", "x")
		w.Write("/good", "x")
		id := w.ask("a", nil).Events[0].ID
		for range 2 { // as after a lost response
			w.wantHold(w.ask("a", func(q *funcapi.WatchHoldRequest) {
				q.One = true
				q.Failed = &funcapi.WatchFailure{ID: id, Error: strings.Repeat("é", 5000)}
			}), "a: /bad 1")
			w.elect()
		}
		if inv, err := w.Meta.Invocation(t.Context(), id); err != nil || len(inv.Error) > 2000 {
			t.Errorf("an error of %d bytes is stored: %v", len(inv.Error), err)
		}

		w.giveUp()
		good := w.ask("a", nil)
		w.wantHold(good, "a: /good 0")
		if dead := w.letters(); len(dead) != 1 || dead[0].ID != id || dead[0].Attempt != 2 {
			t.Fatalf("the dead letters are %+v", dead)
		}

		time.AfterFunc(time.Second, func() {
			_, err := w.leader.Requeue(t.Context(), funcapi.WatchRequeueRequest{Name: "w"})
			must(t, err)
		})
		w.wantHold(w.ask("a", func(q *funcapi.WatchHoldRequest) {
			q.NoWait = false
			q.Done = []fs.InvocationID{good.Events[0].ID, good.Events[0].ID, id}
		}), "a: /bad 0")
		time.Sleep(time.Second) // until the retry has returned
		if s := w.Stats("watch:w"); s.Done != 1 || s.Failed != 2 || s.Dead != 0 {
			t.Errorf("the counters are %+v", s)
		}
	})
}

func TestWatchLetterEndsWithItsCause(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		w := newDurableWatch(t)
		w.Write("/other", "x")
		other := w.giveUp()
		for range 2 { // the leader reads the letters once, and then keeps track
			w.Write("/f", "bad")
			w.giveUp()
			w.Write("/f", "corrected")
			corrected := w.ask("a", nil).Events[0].ID
			w.ask("a", func(q *funcapi.WatchHoldRequest) { q.Done = []fs.InvocationID{corrected} })
			if dead := w.letters(); len(dead) != 1 || dead[0].ID != other {
				t.Fatalf("after a corrected file, the dead letters are %+v", dead)
			}
		}

		w.ask("a", func(q *funcapi.WatchHoldRequest) { q.Name, q.Take = "second", true })
		_, err := w.leader.Requeue(t.Context(), funcapi.WatchRequeueRequest{Name: "second", IDs: []fs.InvocationID{other}, Drop: true})
		if fs.KindOf(err) != fs.KindNotFound {
			t.Errorf("dropping the letter of another watch: %v", err)
		}

		_, err = w.leader.Next(t.Context(), funcapi.WatchRequest{Name: "w", Forget: true})
		must(t, err)
		w.wantHold(w.ask("b", nil), ":")
		if dead := w.letters(); len(dead) != 0 {
			t.Errorf("a removed watch has left %+v", dead)
		}
	})
}
