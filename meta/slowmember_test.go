package meta

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/testkit"
)

// gridWithLatecomer starts two nodes. It returns them with a third that has not started, and the
// disk of that one.
func gridWithLatecomer(t *testing.T) (g *grid, late *gridNode, d *disk.Faulty) {
	g = newGrid(t)
	for i := range 3 {
		own := disk.NewFaulty(disk.NewMem())
		late, d = g.add(fmt.Sprint("n", i+1), i > 0), own
		late.adjust = func(o *Options) { o.Dir, o.Disk, o.Reserve, o.Stable, o.Away = "", own, 2<<20, 0, time.Hour }
		if i < 2 {
			late.start()
		}
	}
	// Each new member makes the leader take a raft snapshot, which replaces one that is being sent.
	until(t, "the second node to be a member", func() bool { return len(g.leader(1).node.Members()) == 2 })
	g.converged()
	return g, late, d
}

// awaitVote calls step until the first node counts x as a voter, for at most ten minutes.
func awaitVote(g *grid, x *gridNode, step func()) {
	g.t.Helper()
	votes := func(m Member) bool { return m.Name == x.name && m.Voter }
	for end := time.Now().Add(10 * time.Minute); !slices.ContainsFunc(g.nodes[0].node.Members(), votes); step() {
		if time.Now().After(end) {
			g.t.Fatalf("%s has no vote after ten minutes", x.name)
		}
	}
}

// TestSlowDiskGetsVote lets each raft snapshot take longer to store than the first timeout allows.
func TestSlowDiskGetsVote(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		g, late, d := gridWithLatecomer(t)
		var delayed atomic.Bool
		d.Add(disk.Fault{Op: disk.OpRename, Path: "snapshots/*", Hook: func() {
			delayed.Store(true)
			time.Sleep(70 * time.Second)
		}})
		late.start()
		awaitVote(g, late, func() { time.Sleep(time.Second) })
		mustCreate(t, openSession(t, g.leader(3).node, "test"), "file", fs.Committed)
		g.converged()
		if !delayed.Load() {
			t.Error("no raft snapshot was delayed")
		}
		d.Heal()
	})
}

// TestBusyNodeGetsVote pauses a node so often that it is never responsive for Options.Stable.
func TestBusyNodeGetsVote(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		g, late, _ := gridWithLatecomer(t)
		late.start()
		awaitVote(g, late, func() {
			time.Sleep(5 * time.Second)
			late.partition(true)
			time.Sleep(3 * time.Second)
			late.partition(false)
		})
		g.leader(3)
		g.converged()
	})
}
