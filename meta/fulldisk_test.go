package meta

import (
	"errors"
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/testkit"
)

const smallDisk = 48 << 20

// smallGrid is a grid with three voters whose disks can be filled.
type smallGrid struct {
	*grid
	t     *testing.T
	disks map[*gridNode]*disk.Faulty
}

func newSmallGrid(t *testing.T, nodes int) (g *smallGrid, lead *gridNode) {
	g = &smallGrid{newGrid(t), t, map[*gridNode]*disk.Faulty{}}
	for i := range nodes {
		x, mem := g.add(fmt.Sprint("n", i+1), i > 0), disk.NewMem()
		mem.SetCapacity(smallDisk)
		d := disk.NewFaulty(mem)
		g.disks[x] = d
		x.adjust = func(o *Options) { o.Dir, o.Disk, o.Reserve, o.Away = "", d, 2<<20, 30*time.Second }
		x.start()
	}
	until(t, "all nodes to be members", func() bool {
		lead = g.leader(3)
		return len(lead.node.Members()) == nodes
	})
	g.converged()
	return g, lead
}

// fill has another file take all but half a MiB of a node's disk. The store needs that much: while
// its flush fails it sleeps with a lock held, which would stop the simulated clock.
func (g *smallGrid) fill(x *gridNode) {
	g.t.Helper()
	f, err := disk.NewFile(g.disks[x], "filler")
	if err != nil {
		g.t.Fatal(err)
	}
	space, err := g.disks[x].Space()
	if err := errors.Join(err, f.Truncate(int64(space.Free)-512<<10), f.Close()); err != nil {
		g.t.Fatal(err)
	}
}

func (g *smallGrid) await(x *gridNode, want Condition) {
	g.t.Helper()
	until(g.t, fmt.Sprintf("%s to be %s", x.name, want), func() bool { c, _ := x.node.Condition(); return c == want })
}

// exhaust denies a follower the space for another segment of its log, and commits until it needs
// one.
func (g *smallGrid) exhaust(x *gridNode, s fs.Meta) {
	g.t.Helper()
	g.disks[x].Add(disk.Fault{Op: disk.OpOpen, Path: "wal/*", Err: syscall.ENOSPC})
	value := make([]byte, 60<<10)
	until(g.t, x.name+" to run out of space", func() bool {
		value[0]++
		tx := &fs.Tx{Ops: []fs.Op{&fs.SetXattr{Ino: fs.RootIno, Name: "user.filler", Value: value}}}
		if _, err := s.Propose(g.t.Context(), tx, fs.Committed); err != nil {
			g.t.Fatalf("a commit beside a full follower: %v", err)
		}
		c, _ := x.node.Condition()
		return c == Unwritable
	})
}

// TestFullLeaderHandsOver checks that the one voter with room comes to lead, and that no Tx is
// refused meanwhile.
func TestFullLeaderHandsOver(t *testing.T) {
	t.Parallel()
	for roomy := range 2 {
		t.Run(fmt.Sprint(roomy), func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) { simulateFullLeader(t, roomy) })
		})
	}
}

func simulateFullLeader(t *testing.T, roomy int) {
	g, lead := newSmallGrid(t, 3)
	_, s := g.client()
	others := g.otherVoters(lead)
	g.fill(others[1-roomy])
	g.await(others[1-roomy], LowOnSpace)
	time.Sleep(time.Second) // for a heartbeat
	term, _ := lead.node.log.Position()
	g.fill(lead)
	for i := range 100 {
		mustCreate(t, s, fmt.Sprint(i), fs.Committed)
		time.Sleep(50 * time.Millisecond)
	}
	if now, _ := lead.node.log.Position(); g.leader(3) != others[roomy] || now != term+1 {
		t.Errorf("%s leads in term %d, want %s in term %d", g.leader(3).name, now, others[roomy].name, term+1)
	}
	g.checkStores()
}

// TestAllVotersFull checks that the leader stays and deletes while no voter has room, and hands
// over when one has.
func TestAllVotersFull(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		g, lead := newSmallGrid(t, 3)
		_, s := g.client()
		mustCreate(t, s, "old", fs.Committed)
		others := g.otherVoters(lead)
		term, _ := lead.node.log.Position()
		for _, x := range append(others, lead) {
			g.fill(x)
			g.await(x, LowOnSpace)
			time.Sleep(time.Second) // for a heartbeat
		}
		time.Sleep(30 * time.Second)
		if _, err := s.Propose(t.Context(), createTx(t, s, fs.RootIno, "new"), fs.Committed); !errors.Is(err,
			fs.KindNoSpace) {
			t.Errorf("creating a file: got %v, want KindNoSpace", err)
		}
		unlink := &fs.Tx{Ops: []fs.Op{&fs.Unlink{Parent: fs.RootIno, Name: "old"}}}
		if _, err := s.Propose(t.Context(), unlink, fs.Committed); err != nil {
			t.Errorf("deleting a file: %v", err)
		}
		if now, _ := lead.node.log.Position(); now != term {
			t.Errorf("the term has gone from %d to %d", term, now)
		}
		if err := g.disks[others[1]].Remove("filler"); err != nil {
			t.Fatal(err)
		}
		until(t, "the voter with room to lead", others[1].node.Leads)
		mustCreate(t, s, "new", fs.Committed)
	})
}

// TestFullVoterDoesNotServe elects a full voter. It must hand over before it refuses a Tx.
func TestFullVoterDoesNotServe(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		g, lead := newSmallGrid(t, 3)
		full := g.otherVoters(lead)[0]
		g.fill(full)
		g.await(full, LowOnSpace)
		term, _ := lead.node.log.Position()
		err := lead.raftLog().Raft.LeadershipTransferToServer(raft.ServerID(full.name),
			raft.ServerAddress(full.addr)).Error()
		if err != nil {
			t.Fatal(err)
		}
		for range 500 {
			time.Sleep(10 * time.Millisecond)
			if full.node.Leads() {
				t.Fatal("the full voter serves")
			}
		}
		if now, _ := g.leader(3).node.log.Position(); now != term+2 {
			t.Errorf("the term has gone from %d to %d, want two transfers", term, now)
		}
	})
}

// TestUnwritableFollowerResumes checks that a follower without space for its log says so, blocks
// no commit, and catches up by itself.
func TestUnwritableFollowerResumes(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		g, lead := newSmallGrid(t, 3)
		_, s := g.client()
		full := g.otherVoters(lead)[0]
		g.exhaust(full, s)
		time.Sleep(time.Minute)
		mustCreate(t, s, "without it", fs.Committed)
		if c, err := full.node.Condition(); c != Unwritable || err == nil {
			t.Errorf("the follower is %s, %v", c, err)
		}
		g.disks[full].Heal()
		g.await(full, Fit)
		g.checkStores()
		g.otherVoters(g.leader(3))[1].stop()
		mustCreate(t, s, "with it", fs.Committed)
	})
}

// TestUnwritableVoterIsReplaced checks that a non-voter takes the vote of a member that has had no
// space for its log for long.
func TestUnwritableVoterIsReplaced(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		g, lead := newSmallGrid(t, 4)
		_, s := g.client()
		full := g.otherVoters(lead)[0]
		g.exhaust(full, s)
		until(t, "another node to vote", func() bool {
			others := g.otherVoters(lead)
			return len(others) == 2 && !slices.Contains(others, full)
		})
		g.disks[full].Heal()
		g.await(full, Fit)
	})
}

// TestFullDiskAtNewTerm checks that a member without space for a term goes on once it has some.
func TestFullDiskAtNewTerm(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		g, lead := newSmallGrid(t, 3)
		full := g.otherVoters(lead)[0]
		g.disks[full].Add(disk.Fault{Path: "terms*", Err: syscall.EDQUOT})
		lead.stop() // forces a new term, and makes the full member necessary
		g.await(full, Unwritable)

		g.disks[full].Heal()
		_, s := g.client()
		mustCreate(t, s, "after", fs.Committed)
		g.await(full, Fit)
	})
}

// TestFullDiskWhileEntriesAreReplaced lets a former leader delete its uncommitted entries, and then
// find no space for those of its successor.
func TestFullDiskWhileEntriesAreReplaced(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		g, old := newSmallGrid(t, 3)
		old.cutOff(true)
		if old.raftLog().Raft.Barrier(0).Error() == nil {
			t.Fatal("an entry was committed without a quorum")
		}
		_, s := g.client()
		mustCreate(t, s, "meanwhile", fs.Committed)

		g.disks[old].Add(disk.Fault{Op: disk.OpWrite, Path: "wal/*", Err: syscall.ENOSPC})
		old.cutOff(false)
		g.await(old, Unwritable)

		g.disks[old].Heal()
		mustCreate(t, s, "after", fs.Committed)
		g.converged()
	})
}
