package triggers

import (
	"slices"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

func TestMoveIntoMovedFolderArrivesOnce(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newClusterWith(t, new(recordingPool))
		for _, name := range []string{"march/a", "march/c", "march/deep/z", "b", "y", "box/d"} {
			c.write("/desk/"+name, "x")
		}
		// The events of a watch stay in the queue.
		on := []fs.Match{{Events: fs.EventArrive | fs.EventFolder, Globs: []string{"/in/**"}}}
		watch := fs.Trigger{Name: "watch:w", Version: "watch", Disabled: true, On: on}
		c.do(&fs.PutTrigger{Trigger: watch, Source: []byte("no script")})
		c.move("/desk/march", "/in")
		time.Sleep(time.Millisecond)
		c.move("/desk/b", "/in/b")
		c.move("/desk/y", "/in/deep/y")
		c.move("/desk/box", "/in/box")
		c.change(func(w world) error { return w.Chmod("/in/c", 0o600) })
		c.run()
		defer c.stop()
		time.Sleep(time.Second)

		got, _ := c.waitingFor(watch.Name)
		slices.Sort(got)
		if want := []string{"/in/a", "/in/b", "/in/box/d", "/in/c", "/in/deep/y", "/in/deep/z"}; !slices.Equal(got, want) {
			t.Errorf("arrived: %q, want %q", got, want)
		}
	})
}
