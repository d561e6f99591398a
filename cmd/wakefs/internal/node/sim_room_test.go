//go:build sim

package node

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// TestUnequalNodes fills a random cluster with random classes of disks, stops each node in turn,
// and removes each in turn as lost. Writes must continue, unless the status has warned. Package
// placement has the same property for many more clusters, without real nodes. WAKEFS_CLUSTERS sets
// the number of seeds.
func TestUnequalNodes(t *testing.T) {
	simulateSeeds(t, 1, 2, "WAKEFS_CLUSTERS", "test-sim", func(s *simulation) {
		const unit = 12 // MiB
		sizes := make([][]int64, 2+s.rng.IntN(1+s.rng.IntN(7)))
		for i := range sizes {
			sizes[i] = []int64{unit * (1 + s.rng.Int64N(10))}
		}
		percent := s.rng.Uint64N(91)
		s.logf("nodes of %v MiB are filled to %d %%", sizes, percent)

		s.exercise(sizes, func(c *exercise) {
			c.drawClasses()
			c.fillTo(percent)
			st, _ := ask[admin.Status](c.operator, "status", struct{}{})
			s.logf("the status has %q", st.Attention)
			warned := len(st.Attention) > 0
			for _, x := range c.nodes() {
				c.withoutNode(x, false, func() { c.checkWrites(warned) })
				c.withoutNode(x, true, func() { c.checkWrites(warned) })
			}
			c.deleteFiles()
		})
	})
}

const megabyte = 1 << 20

// fillTo writes until df shows that a percentage is used.
func (c *exercise) fillTo(percent uint64) {
	p := c.first()
	space, err := p.node.session.StatFS(p.ctx)
	c.must("df", err)
	for range space.Capacity * percent / 100 / megabyte {
		c.must("filling the disks", c.writeFile(megabyte))
		time.Sleep(100 * time.Millisecond)
	}
	time.Sleep(3 * time.Second)
}

// withoutNode calls f while a node is down, or has been removed and its data rebuilt as far as
// possible. Afterwards all machines are as they were. It leaves out the only voter.
func (c *exercise) withoutNode(x *machine, removed bool, f func()) {
	if x.leads() && c.voters() == 1 {
		return
	}
	nodes, written := c.nodes(), slices.Clone(c.written)
	var images []image
	for _, o := range nodes {
		images = append(images, image{data: o.data.Crashed(nil), bays: o.image(c.rng).bays})
	}

	c.logf("%s fails; it is removed: %v", x.addr, removed)
	x.kill(c.rng)
	c.retire(x)
	time.Sleep(15 * time.Second)
	if removed {
		c.removeLost(x.addr)
		c.awaitEndOfRebuild()
	}
	f()
	c.readFiles()

	for _, o := range c.nodes() {
		o.kill(c.rng)
		c.retire(o)
	}
	c.background.Wait()
	for i, o := range nodes {
		o.install(images[i])
		c.background.Go(o.restart)
	}
	c.background.Wait()
	for _, o := range nodes {
		c.add(o)
	}
	c.written = written
	c.until("all nodes are back", func() error {
		st, _ := ask[admin.Status](c.operator, "status", struct{}{})
		if slices.ContainsFunc(st.Problems, func(p admin.Problem) bool { return p.Kind != admin.ProblemDiskFull }) {
			return fmt.Errorf("the problems are %q", st.Problems)
		}
		return nil
	})
}

func (c *exercise) deleteFiles() {
	p := c.first()
	for i := range c.written {
		name, _ := numberedFile(i, 0)
		_, err := p.files.Unlink(p.ctx, &fs.Cred{}, fs.RootIno, name[1:], false)
		c.must("deleting a file", err)
	}
	c.written = nil
}

// awaitEndOfRebuild waits until the cluster is healthy, or says that the rebuild lacks space.
func (c *exercise) awaitEndOfRebuild() (st admin.Status) {
	time.Sleep(5 * time.Second)
	c.until("the rebuild has ended, or says why it cannot", func() error {
		st, _ = ask[admin.Status](c.operator, "status", struct{}{})
		if p := st.Protection; p == nil || !p.Stalled && (p.Below > 0 || st.Degraded > 0) {
			return fmt.Errorf("the problems are %q", st.Problems)
		}
		return nil
	})
	return st
}

// checkWrites writes two files. That may fail only after a warning, and only if no two machines
// have much room, by the disks' own count.
func (c *exercise) checkWrites(warned bool) {
	var free []uint64
	roomy := 0
	for _, x := range c.nodes() {
		space, err := x.disks()[0].Space()
		c.must("measuring a disk", err)
		free = append(free, space.Free>>20)
		if space.Free > space.Total/5+8*megabyte { // beyond the reserves
			roomy++
		}
	}

	for range 2 {
		err := c.writeFile(megabyte)
		if err != nil && (!warned || roomy >= 2 || fs.KindOf(err) != fs.KindNoSpace) {
			c.fatalf("writes end with %v MiB free; the status had warned: %v: %v", free, warned, err)
		}
	}
}

// TestFullThirdNode stops one of two large nodes when the small third one is full.
func TestFullThirdNode(t *testing.T) {
	runExercise(t, [][]int64{{120}, {120}, {20}}, func(c *exercise) {
		c.fillTo(50)
		st, _ := ask[admin.Status](c.operator, "status", struct{}{})
		if w := st.Warnings(); !st.Healthy || len(w) != 1 || !strings.Contains(w[0].What, c.nodes()[2].addr+") needs space") {
			c.fatalf("the status has %q", st.Attention)
		}

		x := c.nodes()[1]
		x.kill(c.rng)
		for range 5 {
			c.must("writing without a large node", c.writeFile(4*megabyte))
		}
		c.awaitReport(admin.ProblemNoRedundancy)
		x.restart()
	})
}

// TestRebuildLeavesRoomForWriters removes one of three nodes at two thirds full, before its
// successor has come.
func TestRebuildLeavesRoomForWriters(t *testing.T) {
	runExercise(t, [][]int64{{90}, {90}, {90}}, func(c *exercise) {
		c.fillTo(66)
		x := c.nodes()[2]
		x.kill(c.rng)
		c.retire(x)
		time.Sleep(15 * time.Second)
		before, _ := ask[admin.Status](c.operator, "status", struct{}{})
		if !strings.Contains(before.Problems[0].Advice, "add its successor first") {
			c.fatalf("the status has %q", before.Problems)
		}

		c.removeLost(x.addr)
		st := c.awaitEndOfRebuild()
		if p := st.Protection; !p.Stalled || p.Below >= before.Protection.Below || !strings.Contains(st.Problems[0].What, "has stopped") {
			c.fatalf("the status has %+v and %q", p, st.Problems)
		}
		for range 8 {
			c.must("writing after the rebuild", c.writeFile(megabyte))
		}
		c.startNode([]int64{120})
	})
}

// TestMissingShardsOfAFullDisk lets a disk lose its shards, and gives their space to another
// program. A fourth node can take them over. Without one, the data must be rewritten.
func TestMissingShardsOfAFullDisk(t *testing.T) {
	for _, nodes := range []int{3, 4} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			runExercise(t, slices.Repeat([][]int64{{90}}, nodes), func(c *exercise) {
				x := c.nodes()[2]
				old := x.bays()[0].Crashed(nil)
				c.fillTo(20)
				space, err := old.Space()
				c.must("measuring a disk", err)
				old.SetForeign(int64(space.Free) - 3*megabyte)
				c.exchangeDisk(x, 0, old)
				c.awaitReport(admin.ProblemDegraded)

				if st := c.awaitEndOfRebuild(); st.Protection.Stalled {
					c.fatalf("the status has %q", st.Problems)
				}
				old.SetForeign(0)
			})
		})
	}
}
