//go:build sim

package node

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

// slowSync is what a slow disk adds to each sync.
const slowSync = 100 * time.Millisecond

// slowDown makes the syncs of some disks slow while the returned switch is on, as it is at first.
func slowDown(disks ...*disk.Faulty) *atomic.Bool {
	return slowDownCalls(disk.Fault{Op: disk.OpSync}, disks...)
}

// slowDownReads is like slowDown, for the reads of shards.
func slowDownReads(disks ...*disk.Faulty) *atomic.Bool {
	return slowDownCalls(disk.Fault{Op: disk.OpRead, Path: "*.seg"}, disks...)
}

func slowDownCalls(calls disk.Fault, disks ...*disk.Faulty) *atomic.Bool {
	on := new(atomic.Bool)
	on.Store(true)
	calls.Hook = func() {
		if on.Load() {
			time.Sleep(slowSync)
		}
	}
	for _, d := range disks {
		d.Add(calls)
	}
	return on
}

// writeFor writes a file twice a second, and returns how many of them have taken slowSync.
func (c *exercise) writeFor(length time.Duration, size int) (waited int) {
	for end := time.Now().Add(length); time.Now().Before(end); time.Sleep(time.Second / 2) {
		began := time.Now()
		c.must("writing a file", c.writeFile(size))
		if time.Since(began) >= slowSync {
			waited++
		}
	}
	return waited
}

// readFor reads the files in turn, five a second, and returns how many reads have taken slowSync.
func (c *exercise) readFor(length time.Duration) (waited int) {
	p := c.first()
	for i, end := 0, time.Now().Add(length); time.Now().Before(end); i++ {
		name, _ := numberedFile(i%len(c.written), 0)
		began := time.Now()
		_, err := readFile(p.ctx, p.files, name)
		c.must("reading "+name, err)
		if time.Since(began) >= slowSync {
			waited++
		}
		time.Sleep(time.Second / 5)
	}
	return waited
}

func (c *exercise) statusOn(x *machine) admin.Status {
	st, err := command[admin.Status](x.proc.Load(), "status", struct{}{})
	c.must("the status", err)
	return st
}

// expectSlow checks that each node calls the cluster healthy, and has a remark on slowness that
// contains what, or none if what is empty.
func (c *exercise) expectSlow(what string) {
	for _, x := range c.nodes() {
		st := c.statusOn(x)
		named := slices.ContainsFunc(st.Remarks, func(p admin.Problem) bool {
			return p.Kind == admin.RemarkSlow && strings.Contains(p.What, what)
		})
		if !st.Healthy || named != (what != "") {
			c.fatalf("%s has the problems %q and the remarks %q, want %q", x.addr, st.Problems, st.Remarks, what)
		}
	}
}

// leader waits for three voters, and returns the one that leads.
func (c *exercise) leader() (leader *machine) {
	c.until("three nodes vote", func() error {
		i := slices.IndexFunc(c.nodes(), func(x *machine) bool { return x.proc.Load().node.meta.Leads() })
		if i < 0 || c.voters() < 3 {
			return errors.New("not yet")
		}
		leader = c.nodes()[i]
		return nil
	})
	return leader
}

const stripedFile, inlineFile = 20 << 10, 100

func TestWritesAvoidASlowDisk(t *testing.T) {
	runExercise(t, [][]int64{{300}, {300}, {300}}, func(c *exercise) {
		c.leader()
		slow := slowDown(c.nodes()[2].proc.Load().disks[0])
		if c.writeFor(20*time.Second, stripedFile) == 0 {
			c.fatalf("the disk has delayed no file")
		}
		if waited := c.writeFor(10*time.Second, stripedFile); waited > 0 {
			c.fatalf("%d files have waited for the slow disk", waited)
		}
		c.expectSlow("1 slow disk")
		disks, err := command[[]admin.ClusterDisk](c.nodes()[0].proc.Load(), "disk.list", struct{}{})
		c.must("the list of disks", err)
		disks = slices.DeleteFunc(disks, func(d admin.ClusterDisk) bool { return !d.Slow })
		if own := c.statusOn(c.nodes()[2]).Disks[0]; !own.Slow || len(disks) != 1 || disks[0].ID != own.ID {
			c.fatalf("its node shows %+v, and the slow ones in the list are %+v", own, disks)
		}

		c.leader().proc.Load().node.meta.HandOver()
		time.Sleep(5 * time.Second)
		slow.Store(false)
		time.Sleep(time.Minute)
		slow.Store(true)
		time.Sleep(3 * time.Minute)
		if waited := c.writeFor(10*time.Second, stripedFile); waited > 0 {
			c.fatalf("with another leader, and after one good minute, %d files have waited", waited)
		}

		slow.Store(false)
		time.Sleep(3 * time.Minute)
		c.expectSlow("")
		before := c.nodes()[2].disks()[0].Syncs()
		c.writeFiles()
		if c.nodes()[2].disks()[0].Syncs() < before+8 {
			c.fatalf("the disk gets no new data after it has recovered")
		}
	})
}

func TestReadsAvoidASlowDisk(t *testing.T) {
	runExercise(t, [][]int64{{300}, {300}, {300}}, func(c *exercise) {
		c.leader()
		slow := slowDownReads(c.nodes()[2].proc.Load().disks[0])
		if c.readFor(15*time.Second) == 0 {
			c.fatalf("the disk has delayed no read")
		}
		if waited := c.readFor(10 * time.Second); waited > 0 {
			c.fatalf("%d reads have waited for the slow disk", waited)
		}
		c.expectSlow("1 slow disk")

		c.leader().proc.Load().node.meta.HandOver()
		time.Sleep(5 * time.Minute)
		if waited := c.readFor(10 * time.Second); waited > 0 {
			c.fatalf("with another leader, and after five idle minutes, %d reads have waited", waited)
		}

		slow.Store(false)
		time.Sleep(3 * time.Minute)
		c.expectSlow("")
	})
}

func TestDisksThatReadEquallySlowlyAreLeftAlone(t *testing.T) {
	runExercise(t, [][]int64{{300}, {300}, {300}}, func(c *exercise) {
		c.leader()
		for _, x := range c.nodes() {
			slowDownReads(x.proc.Load().disks[0])
		}
		if c.readFor(time.Minute) == 0 {
			c.fatalf("the disks have delayed no read")
		}
		c.expectSlow("")
	})
}

func TestSlowLeaderHandsOver(t *testing.T) {
	runExercise(t, [][]int64{{300}, {300}, {300}}, func(c *exercise) {
		first := c.leader()
		slowDown(first.proc.Load().data)
		c.writeFor(40*time.Second, inlineFile)
		if waited := c.writeFor(10*time.Second, inlineFile); waited > 0 || c.leader() == first {
			c.fatalf("%d files have waited, and %s leads", waited, c.leader().addr)
		}
		c.expectSlow("data directory")
	})
}

// TestLeadershipDoesNotFlap makes whichever node leads slow, again and again.
func TestLeadershipDoesNotFlap(t *testing.T) {
	testkit.SkipUnderRace(t)
	runExercise(t, [][]int64{{300}, {300}, {300}}, func(c *exercise) {
		c.leader()
		before := c.statusOn(c.nodes()[0]).Term
		for range 8 {
			slow := slowDown(c.leader().proc.Load().data)
			c.writeFor(20*time.Second, inlineFile)
			slow.Store(false)
		}
		if changes := c.statusOn(c.nodes()[0]).Term - before; changes == 0 || changes > 3 {
			c.fatalf("the leader has changed %d times, want at most once for each node", changes)
		}
	})
}

func TestEquallySlowNodesAreLeftAlone(t *testing.T) {
	testkit.SkipUnderRace(t)
	runExercise(t, [][]int64{{300}, {300}, {300}}, func(c *exercise) {
		first := c.leader()
		for _, x := range c.nodes() {
			slowDown(x.proc.Load().allDisks()...)
		}
		c.writeFor(time.Minute, stripedFile)
		c.expectSlow("")
		if c.leader() != first {
			c.fatalf("the leader has changed")
		}
	})
}
