//go:build sim

package node

import (
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// rollBackDisk exchanges a disk of a running node for a copy that was taken a while ago.
func (o operator) rollBackDisk() {
	x := o.pickNode()
	if x == nil {
		return
	}
	bay := x.pickBay(o.rng)
	old := x.bays()[bay].Crashed(split(o.rng))
	x.busy.Unlock()
	time.Sleep(upTo(o.rng, 20*time.Second))
	o.whenHealthy(func() {
		if len(o.domains()[0]) < 2 {
			return
		}
		x.busy.Lock()
		o.exchangeDisk(x, bay, old)
		x.busy.Unlock()
		o.awaitHealth()
	})
}

// exchangeDisk puts a copy in the place of a disk.
func (o operator) exchangeDisk(x *machine, bay int, copied *disk.Mem) {
	defer o.changeHardware()()
	o.logf("disk %d of %s is exchanged for an older copy", bay, x.addr)
	o.brokeDisk = true
	x.swap(bay, copied)
	time.Sleep(time.Second) // for a heartbeat
}

func TestDiskReturnsWithFewerShards(t *testing.T) {
	const segment = "00000001.seg"
	for name, copyOf := range map[string]func(*exercise, *disk.Mem) *disk.Mem{
		"older": func(c *exercise, d *disk.Mem) *disk.Mem {
			defer c.writeFiles()
			return d.Crashed(nil)
		},
		"without a segment": func(c *exercise, d *disk.Mem) *disk.Mem {
			d = d.Crashed(nil)
			c.must("removing a segment", d.Remove(segment))
			return d
		},
		"with a segment that is older than the index": func(c *exercise, d *disk.Mem) *disk.Mem {
			d = d.Crashed(nil)
			b, err := disk.ReadFile(d, segment, 1<<20)
			c.must("reading a segment", err)
			preallocated := make([]byte, len(b))
			c.must("writing a segment", disk.WriteFile(d, segment, append(b[:len(b)/2], preallocated...)))
			return d
		},
	} {
		t.Run(name, func(t *testing.T) {
			runExercise(t, [][]int64{{30, 30, 30}}, func(c *exercise) {
				time.Sleep(15 * time.Second) // until the index is flushed
				x := c.nodes()[0]
				c.exchangeDisk(x, 0, copyOf(c, x.bays()[0]))
				// The judge must get to see a status while the shards are being looked for.
				slow := disk.Fault{Op: disk.OpRead, Path: "index/*.sst", Hook: func() { time.Sleep(5 * time.Second) }}
				c.first().disks[0].Add(slow)
			})
		})
	}
}

// TestFsckReachesStatusAndRepair deletes a shard behind the node's back.
func TestFsckReachesStatusAndRepair(t *testing.T) {
	runExercise(t, [][]int64{{30, 30, 30}}, func(c *exercise) {
		p := c.first()
		store := p.node.servers.All()[1]
		list, err := store.List(p.ctx, fs.ShardAddr{}, 1)
		c.must("listing the shards", err)
		c.must("deleting a shard", store.Delete(p.ctx, []fs.ShardAddr{list[0].Addr}))
		if c.intact() == nil {
			c.fatalf("fsck finds nothing")
		}
		c.must("after fsck", c.reports(admin.ProblemDegraded))
		c.until("the shard is rebuilt", func() error { return store.Get(p.ctx, list[0].Addr, 0, nil) })
	})
}

// TestFsckWhileShardsMove holds up fsck at its first shard, until a disk has been removed.
func TestFsckWhileShardsMove(t *testing.T) {
	runExercise(t, [][]int64{{30, 30, 30, 30}}, func(c *exercise) {
		x := c.nodes()[0]
		removed := make(chan struct{})
		c.first().disks[1].Add(disk.Fault{Op: disk.OpRead, Path: "*.seg", Count: 1, Hook: func() { <-removed }})
		result := make(chan error)
		go func() { result <- c.intact() }()
		time.Sleep(time.Second)
		x.busy.Lock()
		c.takeOut(x, 0, admin.DiskRequest{Disk: c.diskAt(x, 0)})
		close(removed)
		c.must("all shards are intact", <-result)
	})
}
