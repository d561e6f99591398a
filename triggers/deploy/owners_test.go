package deploy

import (
	"errors"
	"fmt"
	iofs "io/fs"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/calllog"
	"github.com/wakefs/wakefs/triggers/internal/testcluster"
	"github.com/wakefs/wakefs/triggers/run"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/watch"
)

const quietScript = `//wake:on arrive /**
package main

import "github.com/wakefs/wakefs/triggers/wake"

func Handle(c *wake.Context, e wake.Event) error { return nil }
`

var discard = slog.New(slog.DiscardHandler)

// save saves a script as the given user and runs a scan.
func (c *cluster) save(d *Deployer, name string, uid uint32) {
	c.T.Helper()
	c.AsRoot(func(w testcluster.World, _ *host.Host) {
		file := Dir + "/" + name + ".go"
		must(c.T, errors.Join(w.WriteFile(file, []byte(quietScript)), w.Chown(file, uid, uid)))
	})
	c.settle(d)
}

// idleDeployer returns a Deployer that scans only when save is called.
func (c *cluster) idleDeployer() *Deployer {
	return NewDeployer(c.Files, c.o.Pool, c.view(), c.Out, c.Clock, discard)
}

func (c *cluster) waitingFor(name string) (paths []string, ids []fs.InvocationID) {
	c.T.Helper()
	list, err := c.Meta.Waiting(c.T.Context(), name, 0, 100, false)
	must(c.T, err)
	for _, inv := range list {
		paths, ids = append(paths, inv.Event.Path), append(ids, inv.ID)
	}
	return paths, ids
}

func TestEachOwnerReadsOwnLog(t *testing.T) {
	// The entries of both owners may be written at once, or one by one.
	for _, together := range []bool{true, false} {
		c := newCluster(t)
		c.AsRoot(func(w testcluster.World, _ *host.Host) { must(t, w.MkdirAll(Dir)) })
		j, at := calllog.NewJournal(c.Files, fs.Cred{}, c.Out, discard), uint64(0)
		for i, uid := range []uint32{ada, 0, bob} {
			f := &fs.Trigger{Name: "f", Owner: fs.Cred{UID: uid, GID: uid}}
			e := run.EntryOf([]fs.Invocation{{ID: 1, Trigger: "f"}}, f, c.Clock())
			e.Output = fmt.Sprintf("printed by %d.", uid)
			must(t, errors.Join(c.Out.Add(e), c.Out.Add(funcapi.Entry{Trigger: "f", Result: "removed"})))
			if !together || i == 2 {
				var err error
				at, err = calllog.WriteJournal(t.Context(), j, at)
				must(t, err)
			}
		}
		for _, uid := range []uint32{ada, bob} {
			w, _ := c.WorldOf(fs.Cred{UID: uid, GID: uid})
			files, err := w.Glob(calllog.LogDir + "/f/*")
			must(t, err)
			read := ""
			for _, name := range files {
				text, err := w.ReadFile(name)
				if !errors.Is(err, iofs.ErrPermission) {
					must(t, err)
				}
				read += string(text)
			}
			if strings.Count(read, "printed by") != 1 || !strings.Contains(read, fmt.Sprintf("by %d.", uid)) {
				t.Errorf("together: %v; user %d reads:\n%s", together, uid, read)
			}
		}
	}
}

func TestNewOwnerInheritsNoHiddenEvents(t *testing.T) {
	c := newCluster(t)
	d := c.idleDeployer()
	c.save(d, "f", 0)
	c.AsRoot(func(w testcluster.World, _ *host.Host) { w.Homes() })
	if paths, _ := c.waitingFor("f"); len(paths) != 2 {
		t.Fatalf("waiting for root: %q", paths)
	}
	c.save(d, "f", ada)
	if paths, _ := c.waitingFor("f"); !slices.Equal(paths, []string{"/ada/own"}) {
		t.Errorf("waiting for the next owner: %q", paths)
	}
}

func TestUsersFunctionIsRestricted(t *testing.T) {
	c := newCluster(t)
	d := c.idleDeployer()
	c.AsRoot(func(w testcluster.World, _ *host.Host) { w.Homes() })
	check := func(when string) {
		t.Helper()
		c.Write("/private/key", when)
		c.Write("/ada/own", when)
		paths, ids := c.waitingFor("f")
		if !slices.Equal(slices.Compact(paths), []string{"/ada/own"}) {
			t.Errorf("%s: waiting: %q", when, paths)
		}
		c.Do(&fs.Requeue{IDs: ids, Drop: true})
	}
	c.save(d, "f", ada)
	check("saved")

	list, err := c.Meta.Triggers(t.Context())
	must(t, err)
	f, err := Rollback(&list[0], list[0].Version, []byte(quietScript), c.Clock())
	must(t, err)
	c.Do(&fs.PutTrigger{Trigger: f})
	check("rolled back")

	f.On[0].Events &^= fs.EventRestricted
	c.Do(&fs.PutTrigger{Trigger: f})
	c.settle(d)
	check("registered by an earlier release")
}

func TestWatchDropsOnlyItsOwnEvents(t *testing.T) {
	c := newCluster(t)
	d := c.idleDeployer()
	c.save(d, "f", 0)
	c.save(d, "watch:script", 0)
	watches, err := watch.NewWatches(t.Context(), c.Meta, func(fs.Ino) bool { return false }, c.Clock)
	must(t, err)
	ask := func(name string, done []fs.InvocationID) {
		t.Helper()
		_, err := watches.Next(t.Context(), funcapi.WatchRequest{
			Name: name, Keep: true, Events: "arrive", Globs: []string{"/**"}, NoWait: true, Done: done,
		})
		must(t, err)
	}
	ask("mine", nil)
	ask("other", nil)
	c.Write("/file", "x")
	_, all := c.waitingFor("")
	ask("mine", append(all, 1<<40))
	if _, err := watches.Next(t.Context(), funcapi.WatchRequest{Name: "script", Forget: true}); fs.KindOf(err) != fs.KindExists {
		t.Errorf("forgetting a function: %v", err)
	}
	for name, want := range map[string]int{"watch:mine": 0, "watch:other": 1, "watch:script": 1, "f": 1} {
		if paths, _ := c.waitingFor(name); len(paths) != want {
			t.Errorf("waiting for %s: %q", name, paths)
		}
	}

	c.save(d, "watch:other", ada)
	ask("other", nil) // fails if the script has replaced the watch
}

func TestPublisherWritesThroughNoLink(t *testing.T) {
	c := newCluster(t)
	c.AsRoot(func(w testcluster.World, _ *host.Host) {
		w.Homes()
		w.SymlinkOf("/private/key", Dir+"/soft.go", ada)
		w.SymlinkOf("/private", Dir+"/folder", ada)
		must(t, w.Link("/private/key", Dir+"/hard.go"))
	})
	p, err := NewPublisher(c.Files, t.TempDir(), fs.Cred{}, discard)
	must(t, err)
	must(t, p.publish(t.Context(), "soft.go", []byte(quietScript)))
	must(t, p.publish(t.Context(), "hard.go", []byte(quietScript)))
	if err := p.publish(t.Context(), "folder/key", []byte(quietScript)); fs.KindOf(err) != fs.KindAccess {
		t.Errorf("publishing into a linked folder: %v", err)
	}
	if w, _ := c.WorldOf(fs.Cred{}); w.Describe("/private/key") != "0:0 600 /private/key" {
		t.Errorf("root's file is %s", w.Describe("/private/key"))
	}
}
