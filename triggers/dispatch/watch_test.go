package dispatch

import (
	"fmt"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/watch"
)

func TestUnnamedWatchHidesNoGap(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newClusterWith(t, new(recordingPool))
		q := funcapi.WatchRequest{Name: "w", Events: "arrive", Globs: []string{"/*"}, NoWait: true}
		askNewLeader := func() ([]funcapi.WatchEvent, error) {
			w, err := watch.NewWatches(t.Context(), c.Meta, func(fs.Ino) bool { return false }, c.Clock)
			must(t, err)
			return w.Next(t.Context(), q)
		}
		_, err := askNewLeader()
		must(t, err)
		q.Started = true
		c.Write("/a", "x")
		if events, err := askNewLeader(); len(events) != 1 {
			t.Errorf("after an election: %v, %v", events, err)
		}
		time.Sleep(2 * watch.WatchExpiry)
		if _, err := askNewLeader(); fs.KindOf(err) != fs.KindNotFound {
			t.Errorf("after its expiry: %v", err)
		}
	})
}

// An empty answer ends `wakefs watch --once` with success.
func TestWatchWithoutWaitingOutlastsStall(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newClusterWith(t, new(recordingPool))
		c.KeepAlive()
		w, err := watch.NewWatches(t.Context(), slowQueue{c.Meta, 2 * watch.WatchPoll}, func(fs.Ino) bool { return false }, c.Clock)
		must(t, err)
		q := funcapi.WatchRequest{Name: "w", Keep: true, Events: "arrive", Globs: []string{"/*"}, NoWait: true}
		_, err = w.Next(t.Context(), q)
		must(t, err)

		c.Write("/a", "x")
		if events, err := w.Next(t.Context(), q); len(events) != 1 {
			t.Errorf("the events are %v, %v; want one", events, err)
		}
	})
}

func TestWatchForWholeFiles(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newClusterWith(t, new(recordingPool))
		c.KeepAlive()
		w, err := watch.NewWatches(t.Context(), c.d.o.Feed, nil, c.Clock)
		must(t, err)
		q := funcapi.WatchRequest{Name: "w", Keep: true, Events: "ready", Globs: []string{"/*"}}
		want := func(delivered string) {
			t.Helper()
			events, err := w.Next(t.Context(), q)
			must(t, err)

			got := ""
			for _, e := range events {
				got += fmt.Sprint(e.Path, " ", e.Size, ";")
				q.Done = append(q.Done, e.ID)
			}
			if got != delivered {
				t.Errorf("the watch delivers %q, want %q", got, delivered)
			}
		}
		want("")

		for i := range watch.WatchPage + 1 {
			c.Open(fmt.Sprint("/half", i)).Add("1").Kill()
		}
		c.Write("/gone", "x")
		c.remove("/gone")
		c.Write("/open", "1")
		open := c.Open("/open")
		c.Write("/twice", "1")
		c.Write("/twice", "12")
		want("/twice 2;")

		time.AfterFunc(time.Second, open.Close)
		want("/open 1;")

		c.Open("/half0").Add("2").Close()
		want("/half0 2;")
	})
}
