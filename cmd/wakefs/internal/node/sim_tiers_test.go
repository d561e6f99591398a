//go:build sim

package node

import (
	"fmt"
	"maps"
	"math/bits"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// In these tests, each of three nodes has a fast disk and a bulk disk. Where data is, the judge
// reads from the simulated disks.
const (
	fastBay = iota
	bulkBay
)

func (o operator) setClass(x *machine, bay int, class fs.DiskClass) {
	q := admin.DiskRequest{Disk: o.diskAt(x, bay), Class: string(class)}
	o.until(fmt.Sprintf("disk.class %+v succeeds", q), func() error {
		_, err := command[any](x.proc.Load(), "disk.class", q)
		return err
	})
}

// drawClasses makes about half of the disks fast. A simulated disk begins as a bulk disk.
func (o operator) drawClasses() {
	rng := split(o.rng)
	for _, x := range o.nodes() {
		for bay := range x.bays() {
			if rng.IntN(2) == 0 {
				o.logf("disk %d of %s is fast", bay, x.addr)
				o.setClass(x, bay, fs.FastDisk)
			}
		}
	}
}

// withTiers runs an exercise with history, on disks of the given sizes in MiB. Its first files are
// from before the tiers.
func (s *simulation) withTiers(fast, bulk int64, steps func(*exercise)) {
	s.keepsHistory = true
	s.exerciseAsSet(slices.Repeat([][]int64{{fast, bulk}}, 3), func(c *exercise) {
		for _, x := range c.nodes() {
			c.setClass(x, fastBay, fs.FastDisk)
		}
		time.Sleep(15 * time.Second) // until all nodes vote, and have the new groups
		steps(c)
	})
}

// shardsIn counts the shards that the disks in one bay of all nodes have of each live stripe.
func (c *exercise) shardsIn(bay int) map[fs.StripeID]int {
	live := c.liveNow()
	shards := map[fs.StripeID]int{}
	for _, x := range c.nodes() {
		for addr, indexes := range shardsOn(x.bays()[bay]) {
			if stripe, isLive := live[addr.Stripe]; isLive && stripe.pg == addr.PG {
				shards[addr.Stripe] += bits.OnesCount32(indexes)
			}
		}
	}
	return shards
}

func (c *exercise) liveNow() (live map[fs.StripeID]liveStripe) {
	c.until("the stripes are listed", func() (err error) {
		live, err = liveStripes(c.anyNode(c.rng))
		return err
	})
	return live
}

// classesOfFiles returns a letter for each file: f if it is only on fast disks, b if it is only on
// bulk disks, and otherwise m.
func (c *exercise) classesOfFiles() (letters []byte) {
	fast, bulk, p := c.shardsIn(fastBay), c.shardsIn(bulkBay), c.first()
	for i, size := range c.written {
		name, _ := numberedFile(i, 0)
		a, err := p.files.Resolve(p.ctx, name, true)
		c.must("looking up "+name, err)
		_, extents, err := p.node.session.Extents(p.ctx, a.Ino, 0, int64(size))
		c.must("listing the extents of "+name, err)

		onFast := slices.ContainsFunc(extents, func(e fs.Extent) bool { return fast[e.Stripe] > 0 })
		onBulk := slices.ContainsFunc(extents, func(e fs.Extent) bool { return bulk[e.Stripe] > 0 })
		switch {
		case onFast && !onBulk:
			letters = append(letters, 'f')
		case onBulk && !onFast:
			letters = append(letters, 'b')
		default:
			letters = append(letters, 'm')
		}
	}
	return letters
}

// awaitRest waits until the status has nothing to move, and checks that nothing moves afterwards.
func (c *exercise) awaitRest() {
	c.until("nothing is left to move", func() error {
		st, _ := ask[admin.Status](c.operator, "status", struct{}{})
		if t := st.Tiers; !st.Healthy || t == nil || !t.InUse || t.ToMove > 0 {
			return fmt.Errorf("the status has %+v and %q", t, st.Problems)
		}
		return nil
	})
	c.checkIdle()
}

// checkIdle checks that no stripe moves, although all files are read.
func (c *exercise) checkIdle() {
	time.Sleep(75 * time.Second) // until the janitors have compacted what they want to
	before := c.liveNow()
	c.readFiles()
	time.Sleep(30 * time.Second)
	if after := c.liveNow(); !maps.Equal(before, after) {
		c.fatalf("an idle cluster has changed its stripes from %v to %v", before, after)
	}
}

// TestOldestDataMovesToBulkDisks writes through all nodes in turn, so that the IDs of the stripes
// do not tell their age.
func TestOldestDataMovesToBulkDisks(t *testing.T) {
	t.Parallel()
	simulate(t, 1, func(s *simulation) {
		const fast, files = 48, 120
		s.withTiers(fast, 200, func(c *exercise) {
			p := c.first()
			for i := range files {
				c.must("writing a file", c.writeFileOn(c.nodes()[i%3].proc.Load(), megabyte))
				if i == 10 {
					_, err := p.files.Make(p.ctx, &fs.Cred{}, &fs.Create{Parent: fs.PastIno, Name: "early", Mode: fs.ModeDir})
					c.must("taking a snapshot", err)
				}
				if i%20 == 19 {
					if letters := c.classesOfFiles(); letters[len(letters)-1] != 'f' {
						c.fatalf("the newest file is not on the fast disks: %s", letters)
					}
				}
				time.Sleep(time.Second)
			}
			c.awaitRest()

			letters := c.classesOfFiles()
			c.logf("the files are on %s", letters)
			if !slices.IsSorted(letters) || slices.Contains(letters, 'm') {
				c.fatalf("the oldest files are not the ones on the bulk disks")
			}
			// A file has three shards of half a megabyte. The snapshot must keep no others there.
			percent := 100 * 3 * len(c.shardsIn(fastBay)) / 2 / (3 * fast)
			if onFast := len(letters) - slices.Index(letters, 'f'); onFast != len(c.shardsIn(fastBay)) || percent < 40 || percent > 60 {
				c.fatalf("%d files and %d stripes take %d %% of the fast disks", onFast, len(c.shardsIn(fastBay)), percent)
			}
			name, want := numberedFile(20, megabyte)
			if got, err := readFile(p.ctx, p.files, "/.past/early"+name); err != nil || !slices.Equal(got, want) {
				c.fatalf("the snapshot has %d bytes of %s: %v", len(got), name, err)
			}
		})
	})
}

// TestTiersTakeWhatDfPromises writes without a pause, and faster than the data can move.
func TestTiersTakeWhatDfPromises(t *testing.T) {
	t.Parallel()
	simulate(t, 1, func(s *simulation) {
		const fast, piece = 20, 2 * megabyte
		s.withTiers(fast, 250, func(c *exercise) {
			p := c.first()
			space, err := p.node.session.StatFS(p.ctx)
			c.must("df", err)
			const tenTimes = 10 * 2 * fast * megabyte // with 2+1
			if space.Free*95/100 < tenTimes {
				c.fatalf("df promises only %d MiB", space.Free>>20)
			}
			for written := uint64(0); written < space.Free*95/100; written += piece {
				began := time.Now()
				c.must(fmt.Sprintf("writing after %d of %d MiB", written>>20, space.Free>>20), c.writeFile(piece))
				if took := time.Since(began); took > time.Second && written < tenTimes {
					c.fatalf("a write has waited %v, after %d MiB", took, written>>20)
				}
				time.Sleep(100 * time.Millisecond)
			}
			c.logf("df promised %d MiB, and the files are on %s", space.Free>>20, c.classesOfFiles())
			c.checkIdle()

			for _, x := range c.nodes() { // the fast disks are full, until their data can move again
				c.plug(x, newDisk(c.rng, 90))
			}
		})
	})
}

// TestFaultsWhileDataMoves kills nodes, fails disks and changes classes, each time while data is on
// its way to the bulk disks. None of that destroys a shard, so every stripe must keep its
// protection throughout. At last a disk is destroyed. WAKEFS_CLUSTERS sets the number of seeds.
func TestFaultsWhileDataMoves(t *testing.T) {
	simulateSeeds(t, 1, 2, "WAKEFS_CLUSTERS", "test-sim", func(s *simulation) {
		s.withTiers(48, 200, func(c *exercise) {
			for range 45 {
				c.must("writing a file", c.writeFile(megabyte))
			}
			faults := []func(*machine){c.killForAWhile, c.killForAWhile, c.failDiskForAWhile, c.failDiskForAWhile, c.swapClasses}
			c.rng.Shuffle(len(faults), func(i, j int) { faults[i], faults[j] = faults[j], faults[i] })
			for _, fault := range faults {
				x := c.pickNode()
				c.awaitMove()
				fault(x)
				x.busy.Unlock()
				c.watchProtection(3 * time.Second)
				c.awaitHealth()
			}

			x, bay := pick(c.rng, c.nodes()...), c.rng.IntN(2)
			id := c.diskAt(x, bay)
			c.awaitMove()
			c.logf("disk %d of %s breaks, and is replaced", bay, x.addr)
			changed := c.changeHardware()
			c.brokeDisk = true
			x.swap(bay, newDisk(c.rng, sizeOf(x.bays()[bay])>>20))
			c.changeDisk(x, bay, id, "disk.replace", admin.DiskRequest{Disk: id})
			c.setClass(x, bay, []fs.DiskClass{fs.FastDisk, fs.BulkDisk}[bay])
			changed()
			c.awaitHealth()
			c.awaitRest()
		})
	})
}

// awaitMove writes until the fast disks are above their mark, and returns while a bulk disk stores
// a shard that no user has written.
func (c *exercise) awaitMove() {
	c.until("data has to move", func() error {
		for range 8 {
			c.must("writing a file", c.writeFile(megabyte))
		}
		if st, _ := ask[admin.Status](c.operator, "status", struct{}{}); st.Tiers == nil || st.Tiers.ToMove < 6*megabyte {
			return fmt.Errorf("the tiers are %+v", st.Tiers)
		}
		return nil
	})

	defer c.expect("a bulk disk is written")()
	writes := make(chan struct{}, 1)
	for _, x := range c.nodes() {
		x.proc.Load().disks[bulkBay].Add(disk.Fault{Op: disk.OpWrite, Path: "*.seg", Count: 1, Hook: func() {
			select {
			case writes <- struct{}{}:
			default:
			}
		}})
	}
	<-writes
	time.Sleep(upTo(c.rng, 3*c.syncTime))
}

func (c *exercise) killForAWhile(x *machine) {
	c.logf("%s is killed; it leads: %v", x.addr, x.leads())
	x.kill(c.rng)
	c.watchProtection(upTo(c.rng, 20*time.Second))
	x.restart()
}

func (c *exercise) failDiskForAWhile(x *machine) {
	p, bay := x.proc.Load(), c.rng.IntN(2)
	c.logf("disk %d of %s fails", bay, x.addr)
	c.brokeDisk = true
	p.disks[bay].Add(disk.Fault{Op: disk.OpWrite, Err: unix.EIO})
	c.watchProtection(upTo(c.rng, 20*time.Second))
	p.healDisks(c.syncTime)
}

func (c *exercise) swapClasses(x *machine) {
	c.logf("the disks of %s swap their classes", x.addr)
	c.setClass(x, bulkBay, fs.FastDisk)
	c.setClass(x, fastBay, fs.BulkDisk)
	c.watchProtection(upTo(c.rng, 20*time.Second))
	c.setClass(x, fastBay, fs.FastDisk)
	c.setClass(x, bulkBay, fs.BulkDisk)
}

// watchProtection checks for some time that the disks hold enough shards of each live stripe to
// survive the loss of a node.
func (c *exercise) watchProtection(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Second) {
		exposed := c.exposedStripes(c.liveNow())
		for id := range c.liveNow() { // the others have died meanwhile
			if why, found := exposed[id]; found {
				c.fatalf("%s", why)
			}
		}
	}
}
