package dispatch

import (
	iofs "io/fs"
	"slices"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/dispatch/internal/sched"
	"github.com/wakefs/wakefs/triggers/internal/testcluster"
)

func TestMoveIntoMovedFolderArrivesOnce(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newClusterWith(t, new(recordingPool))
		for _, name := range []string{"march/a", "march/c", "march/deep/z", "b", "y", "box/d"} {
			c.Write("/desk/"+name, "x")
		}
		// The events of a watch stay in the queue.
		on := []fs.Match{{Events: fs.EventArrive | fs.EventFolder, Globs: []string{"/in/**"}}}
		watch := fs.Trigger{Name: "watch:w", Version: "watch", Disabled: true, On: on}
		c.Do(&fs.PutTrigger{Trigger: watch, Source: []byte("no script")})
		c.move("/desk/march", "/in")
		time.Sleep(time.Millisecond)
		c.move("/desk/b", "/in/b")
		c.move("/desk/y", "/in/deep/y")
		c.move("/desk/box", "/in/box")
		c.change(func(w testcluster.World) error { return w.Chmod("/in/c", 0o600) })
		c.run()
		defer c.Stop()
		time.Sleep(time.Second)

		got, _ := c.waitingFor(watch.Name)
		slices.Sort(got)
		if want := []string{"/in/a", "/in/b", "/in/box/d", "/in/c", "/in/deep/y", "/in/deep/z"}; !slices.Equal(got, want) {
			t.Errorf("arrived: %q, want %q", got, want)
		}
	})
}

func TestMovedFolderIsExpandedWhileItsFunctionWaits(t *testing.T) {
	for name, backlog := range map[string]int{"alone": 0, "behind a full window": sched.MaxWindow + 1} {
		t.Run(name, func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				c := newClusterWith(t, new(recordingPool))
				c.Write("/in/box/deep/a", "x")
				on := []fs.Match{{Events: fs.EventRename | fs.EventFolder, Globs: []string{"/in/**/a"}}}
				mirror := fs.Trigger{Name: "mirror", Version: "v", Disabled: true, On: on}
				c.Do(&fs.PutTrigger{Trigger: mirror, Source: []byte("no script")})
				earlier := &fs.Enqueue{Trigger: mirror.Name, Event: fs.Event{Type: fs.EventRename, Path: "/earlier"}}
				for ops := range slices.Chunk(slices.Repeat([]fs.Op{earlier}, backlog), 100) {
					c.Do(ops...)
				}
				c.run()
				defer c.Stop()
				c.move("/in/box", "/out")
				time.Sleep(time.Second)
				c.change(func(w testcluster.World) error { return w.Remove("/out/deep/a") })

				waiting, err := c.Meta.Waiting(t.Context(), mirror.Name, fs.InvocationID(backlog), 10, false)
				must(t, err)
				if !slices.ContainsFunc(waiting, func(inv fs.Invocation) bool { return inv.Event.OldPath == "/in/box/deep/a" }) {
					t.Errorf("no event has the file's old path: %+v", waiting)
				}
			})
		})
	}
}

// As with chmod -R, the folders open from the top down.
func TestOpenedTreeArrivesOnce(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newClusterWith(t, new(recordingPool))
		c.Do(&fs.SetHistory{Mode: fs.HistoryOn})
		chmod := func(mode iofs.FileMode, folders ...string) {
			for _, p := range folders {
				c.change(func(w testcluster.World) error { return w.Chmod(p, mode) })
			}
		}
		tree := []string{"/in", "/in/x", "/in/x/y"}
		for _, dir := range tree {
			c.Write(dir+"/f", "x")
		}
		chmod(0o700, tree...)
		f := fs.Trigger{
			Name: "f", Version: "v", Disabled: true, Owner: fs.Cred{UID: ada, GID: ada},
			On: []fs.Match{{Events: fs.EventArrive | fs.EventRestricted, Globs: []string{"/in/**"}}},
		}
		c.Do(&fs.PutTrigger{Trigger: f, Source: []byte("no script")})
		c.run()
		defer c.Stop()
		chmod(0o755, tree...)
		time.Sleep(time.Second)

		// The events of a watch stay in the queue.
		_, ids := c.waitingFor(f.Name)
		f.Name = "watch:w"
		c.Do(&fs.PutTrigger{Trigger: f, Source: []byte("no script")})
		c.Do(&fs.Requeue{IDs: ids, To: f.Name})
		time.Sleep(time.Second)
		chmod(0o700, "/in")
		c.Write("/in/x/new", "x")
		chmod(0o755, "/in")
		time.Sleep(time.Second)

		got, _ := c.waitingFor(f.Name)
		slices.Sort(got)
		if want := []string{"/in/f", "/in/x/f", "/in/x/new", "/in/x/y/f"}; !slices.Equal(got, want) {
			t.Errorf("arrived: %q, want %q", got, want)
		}
	})
}
