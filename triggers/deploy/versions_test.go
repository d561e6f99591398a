package deploy

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/triggers/script"
)

// deployer runs a Deployer until the test ends or stop is called.
func (c *cluster) deployer() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	own, err := c.Home.OpenSession(ctx, "scripts") // the feed omits a session's own changes
	must(c.T, err)
	files := client.New(client.Options{Meta: own, Stripes: c.o.Stripes, Clock: c.Clock})
	d := NewDeployer(files, c.o.Pool, c.view(), c.Out, c.Clock, slog.New(slog.DiscardHandler))
	ended := make(chan error, 1)
	go func() { ended <- d.Run(ctx) }()
	stop = func() {
		cancel()
		if ended != nil {
			must(c.T, <-ended)
		}
		ended = nil
	}
	c.T.Cleanup(stop)
	return stop
}

// versions returns a function's versions, newest save first, and the live one.
func (c *cluster) versions(name string) (order []string, live string) {
	c.T.Helper()
	list, err := c.Meta.Triggers(c.T.Context())
	must(c.T, err)
	i := slices.IndexFunc(list, func(t fs.Trigger) bool { return t.Name == name })
	if i < 0 {
		return nil, ""
	}
	kept, err := c.Meta.TriggerVersions(c.T.Context(), name)
	must(c.T, err)
	slices.SortFunc(kept, func(a, b fs.TriggerVersion) int { return int(b.Saved - a.Saved) })
	for _, v := range kept {
		order = append(order, v.Version)
	}
	return order, list[i].Version
}

// The first release recorded only when a version last went live, not when it was saved. A version
// that it rolled back to must still sort before the script.
func TestRolledBackByFirstRelease(t *testing.T) {
	c := newCluster(t)
	stop := c.deployer()
	var saved []string // oldest first
	for i := range 3 {
		c.Write("/triggers/t.go", fmt.Sprintf("//wake:on arrive /in/%d\n%s", i, handle))
		c.Until("the next version is live", func() error {
			_, live := c.versions("t")
			if live == "" || slices.Contains(saved, live) {
				return errors.New(live)
			}
			saved = append(saved, live)
			return nil
		})
	}
	stop()

	list, err := c.Meta.Triggers(t.Context())
	must(t, err)
	src, err := c.Meta.TriggerSource(t.Context(), "t", saved[1])
	must(t, err)
	back, err := Rollback(&list[0], saved[1], src, c.Clock())
	must(t, err)
	// with a source it counts as saved now, like a record of the first release
	c.Do(&fs.PutTrigger{Trigger: back, Source: src})
	if order, live := c.versions("t"); live != saved[1] || order[0] != saved[1] {
		t.Fatalf("%.8s is live of %.8s", live, order)
	}

	c.deployer()
	c.Until("the script is the newest save", func() error {
		order, live := c.versions("t")
		if want := []string{saved[2], saved[1], saved[0]}; live != saved[1] || !slices.Equal(order, want) {
			return fmt.Errorf("%.8s is live of %.8s, want %.8s of %.8s", live, order, saved[1], want)
		}
		return nil
	})
}

// A function saved by another release gets this release's !temporary and is otherwise unchanged.
func TestTemporaryOfAnotherRelease(t *testing.T) {
	c := newCluster(t)
	stop := c.deployer()
	c.Write("/triggers/t.go", "//wake:on arrive /in/** !/in/x !temporary\n"+handle)
	registered := func() (live fs.Trigger) {
		list, err := c.Meta.Triggers(t.Context())
		must(t, err)
		for _, tr := range list {
			if tr.Name == "t" {
				live = tr
			}
		}
		return live
	}
	c.Until("it is live", func() error {
		if registered().Version == "" {
			return errors.New("not yet")
		}
		return nil
	})
	stop()
	want := registered()
	old := registered()
	old.On[0].Events, old.On[0].Not[1] = fs.EventArrive, "/**/{*.[pP][aA][rR][tT],*~}"
	_, err := c.Meta.Propose(t.Context(), &fs.Tx{Time: old.Deployed, Ops: []fs.Op{&fs.PutTrigger{Trigger: old}}},
		fs.Committed)
	must(t, err)
	c.deployer()
	c.Until("it has the list of names of this release", func() error {
		if got := registered(); !reflect.DeepEqual(got, want) {
			return fmt.Errorf("got  %+v\nwant %+v", got, want)
		}
		return nil
	})
	if want.On[0].Not[1] != script.Temporary || want.On[0].Not[0] != "/in/x" {
		t.Error(want.On)
	}
}

// A new function catches up on the files that arrived while it was deployed, which must not include
// its own script.
func TestOwnScriptWakesNothing(t *testing.T) {
	c := newCluster(t)
	d := NewDeployer(client.New(client.Options{Meta: c.Meta, Stripes: c.o.Stripes, Clock: c.Clock}),
		c.o.Pool, c.view(), c.Out, c.Clock, slog.New(slog.DiscardHandler))
	for name, arrives := range map[string]bool{
		"/triggers/t.go": false, "/triggers/team/t.go": false, "/triggers/a/b/notes": false, "/triggersmith/t.go": true,
	} {
		c.Write(name, "x")
		a, err := d.c.Resolve(t.Context(), name, true)
		must(t, err)
		d.recent = recentChanges{changes: []fs.Change{{Ino: a.Ino, Data: true}}}
		events, err := d.arrivalsFrom(t.Context(), d.recent.begin("t"))
		must(t, err)
		if (len(events) == 1 && events[0].Path == name) != arrives {
			t.Errorf("%s: events %+v", name, events)
		}
	}
}
