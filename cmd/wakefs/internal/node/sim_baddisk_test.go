//go:build sim

package node

import (
	"log/slog"
	"syscall"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// TestBadDiskIsReplaced replaces a disk that is still failing or hanging. The stripes have two
// parity shards, so writers leave the missing one to a repair, which runs into the disk too.
func TestBadDiskIsReplaced(t *testing.T) {
	for name, harm := range map[string]func(d *disk.Faulty, hang func()){
		"writes fail": func(d *disk.Faulty, _ func()) { d.Add(disk.Fault{Op: disk.OpWrite, Err: syscall.EIO}) },
		"writes hang": func(d *disk.Faulty, hang func()) { d.Add(disk.Fault{Op: disk.OpWrite, Hook: hang}) },
		"all hangs":   func(d *disk.Faulty, hang func()) { d.Add(disk.Fault{Hook: hang}) },
	} {
		t.Run(name, func(t *testing.T) {
			runExercise(t, [][]int64{{30, 30, 30, 30, 30, 30}}, func(c *exercise) {
				x := c.nodes()[0]
				id := c.diskAt(x, 0)
				bad := c.first().disks[0]
				c.first().disks[0] = nil // so that nothing heals it
				thaw := make(chan struct{})
				defer close(thaw)
				c.brokeDisk = true
				harm(bad, func() { <-thaw })
				c.writeFiles()
				c.awaitReport(admin.ProblemDiskFailed)
				c.readFiles()

				c.plug(x, newDisk(c.rng, 30))
				x.busy.Lock()
				c.takeOut(x, 0, admin.DiskRequest{Disk: id})
				c.plug(x, newDisk(c.rng, 30))
				c.awaitHealth()
			})
		})
	}
}

// TestNewDiskHangs adds a disk while the command to add another one is stuck.
func TestNewDiskHangs(t *testing.T) {
	for name, op := range map[string]disk.Op{"in syncs": disk.OpSync, "in all calls": disk.OpAny} {
		t.Run(name, func(t *testing.T) {
			runExercise(t, [][]int64{{30, 30}}, func(c *exercise) {
				x, p := c.nodes()[0], c.first()
				defer c.changeHardware()()
				x.swap(2, newDisk(c.rng, 30))
				thaw := make(chan struct{})
				p.disks[2].Add(disk.Fault{Op: op, Hook: func() { <-thaw }})
				awaitAdded := c.spawn(func(<-chan struct{}) {
					c.changeDisk(x, 2, "", "disk.add", admin.DiskRequest{Path: p.bayPath(2)})
				})
				time.Sleep(time.Second)
				c.plug(x, newDisk(c.rng, 30))
				close(thaw)
				awaitAdded()
			})
		})
	}
}

// TestOnlyDiskPauses freezes the only disk. A writer has nowhere else to go, and must wait.
func TestOnlyDiskPauses(t *testing.T) {
	runExercise(t, [][]int64{{30}}, func(c *exercise) {
		thaw := time.Now().Add(2 * time.Minute)
		c.first().disks[0].Add(disk.Fault{Op: disk.OpWrite, Hook: func() { time.Sleep(time.Until(thaw)) }})
		c.writeFiles()
	})
}

func TestIdleDiskIsNotWritten(t *testing.T) {
	runExercise(t, [][]int64{{30}}, func(c *exercise) {
		d := c.nodes()[0].disks()[0]
		replica := c.first().node.meta
		// The leader may still adjust the groups, and the disks then record the new position.
		syncs := 0
		for position := uint64(0); position != replica.Position(); {
			position = replica.Position()
			time.Sleep(3 * time.Minute)
			before := d.Syncs()
			time.Sleep(3 * time.Minute)
			syncs = d.Syncs() - before
		}
		if syncs > 0 {
			c.fatalf("an idle disk was synced %d times", syncs)
		}
	})
}

// TestLoneNodeStartsOnASlowDisk checks that no deadline ends the start of the only voter.
func TestLoneNodeStartsOnASlowDisk(t *testing.T) {
	runExercise(t, [][]int64{{30}}, func(c *exercise) {
		x := c.nodes()[0]
		x.stop()
		p := x.newProcess()
		p.data.Add(disk.Fault{Op: disk.OpSync, Hook: func() { time.Sleep(20 * time.Second) }})
		n, err := open(p.ctx, p.config(), x.environment(p), slog.New(c.log))
		c.must("the node does not start", err)
		p.healDisks(c.syncTime)
		c.must("stopping the node", n.Close(p.ctx))
		p.release()
		x.restart()
	})
}

// TestDiskWithoutInodes denies new files to one of three disks, which goes on showing free space.
func TestDiskWithoutInodes(t *testing.T) {
	runExercise(t, [][]int64{{30, 30, 30}}, func(c *exercise) {
		c.writeFiles()
		bad := c.first().disks[1]
		bad.Add(disk.Fault{Op: disk.OpOpen, Err: syscall.ENOSPC})
		for range 4 {
			c.must("writing a file", c.writeFile(2<<20))
		}
		c.awaitReport(admin.ProblemDiskFailed)

		bad.Heal()
		c.awaitHealth()
		c.readFiles()
	})
}
