package meta

import (
	"errors"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/testkit"
)

var errDeadDisk = errors.New("dead disk")

// addFaulty adds a node that joins with a disk whose calls can be made to fail.
func (g *grid) addFaulty(name string) (*gridNode, *disk.Faulty) {
	x, d := g.add(name, true), disk.NewFaulty(disk.NewMem())
	x.adjust = func(o *Options) { o.Dir, o.Disk = "", d }
	return x, d
}

func awaitStopped(t *testing.T, x *gridNode) {
	t.Helper()
	until(t, x.name+" has stopped", func() bool { return x.node.Stopped() != nil })
	if err := x.node.Stopped(); !errors.Is(err, errDeadDisk) {
		t.Errorf("%s stopped with %v, want the disk's error", x.name, err)
	}
}

// TestUnwritableTermStopsMember checks that a member which cannot store a new term stops, instead
// of taking its process down with raft's panic.
func TestUnwritableTermStopsMember(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		g := newGrid(t)
		g.add("n1", false).start()
		disks := map[*gridNode]*disk.Faulty{}
		for _, name := range []string{"n2", "n3"} {
			x, d := g.addFaulty(name)
			disks[x] = d
			x.start()
		}
		leader, bad := g.leader(3), g.nodes[1]
		if bad == leader {
			bad = g.nodes[2]
		}
		disks[bad].Add(disk.Fault{Path: "terms*", Err: errDeadDisk})
		leader.stop() // forces a new term
		awaitStopped(t, bad)
		bad.stop()

		leader.start()
		_, s := g.client()
		mustCreate(t, s, "without the stopped member", fs.Committed)
	})
}

// TestCloseAfterFailedRestore fails a raft snapshot's installation after the old store is closed.
func TestCloseAfterFailedRestore(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		g := newGrid(t)
		g.add("n1", false).start()
		x, d := g.addFaulty("n2") // a new member starts from a raft snapshot
		d.Add(disk.Fault{Op: disk.OpRename, Path: "state", Err: errDeadDisk})
		x.start()
		awaitStopped(t, x)
		if _, _, err := x.node.store.Get([]byte("any")); fs.KindOf(err) != fs.KindUnavailable {
			t.Errorf("reading the closed store: got %v, want KindUnavailable", err)
		}
		x.stop()
	})
}
