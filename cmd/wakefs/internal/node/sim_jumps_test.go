//go:build sim

package node

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/node/admin"
)

const oneDay = 24 * time.Hour

// TestRestoreAfterClocksHaveJumped lets the clocks jump by days in both directions between the
// copies of the metadata. It then restores, twice, and must get all that the last copy held.
func TestRestoreAfterClocksHaveJumped(t *testing.T) {
	simulateSeeds(t, 1, 2, "WAKEFS_CLUSTERS", "test-sim", func(s *simulation) {
		const size = 4 << 10 // MiB: smaller disks keep no deleted data
		s.exercise(slices.Repeat([][]int64{{size}}, pick(s.rng, 1, 3)), func(c *exercise) {
			for range 2 {
				for _, direction := range []time.Duration{1, 1, 1, -1, pick[time.Duration](c.rng, 1, -1), -1} {
					c.jump(direction)
					c.must("writing a file", c.writeFile(50<<10))
					c.copyMetadata()
				}
				c.loseFirstFile()
				c.restoreFromDisks()
				c.readFiles()
			}
		})
	})
}

// jump sets each clock wrong by up to a month.
func (c *exercise) jump(direction time.Duration) {
	for _, x := range c.nodes() {
		skew := direction * (oneDay + upTo(c.rng, 30*oneDay))
		c.logf("the clock of %s is off by %v", x.addr, skew)
		x.skew.Store(int64(skew))
	}
}

// copyMetadata makes each node copy the metadata, as it does every hour and at a stop.
func (c *exercise) copyMetadata() {
	time.Sleep(3 * time.Second) // until all replicas have the last change
	for _, x := range c.nodes() {
		if c.rng.IntN(3) > 0 {
			x.proc.Load().node.copier.CopySoon()
			continue
		}
		x.stop()
		x.restart()
	}
	time.Sleep(3 * time.Second)
}

// loseFirstFile deletes a file that the last copy has. The nodes then crash, and run for a moment
// with clocks that are far ahead.
func (c *exercise) loseFirstFile() {
	p := c.first()
	name, _ := numberedFile(0, 0)
	_, err := p.files.Unlink(p.ctx, &fs.Cred{}, fs.RootIno, name[1:], false)
	c.must("deleting a file", errors.Join(err, syncAll(p.ctx, p.files)))
	time.Sleep(5 * time.Second)

	for _, x := range c.nodes() {
		x.kill(c.rng)
	}
	c.jump(1)
	c.background.Wait()
	for _, x := range c.nodes() {
		c.background.Go(x.restart)
	}
	c.background.Wait()
	time.Sleep(5 * time.Second)
}

// restoreFromDisks cuts the power, and restores the first node from its disk. The others rejoin.
func (c *exercise) restoreFromDisks() {
	nodes := c.nodes()
	for _, x := range nodes {
		x.kill(c.rng)
		x.skew.Store(0)
	}
	c.must("restoring", nodes[0].offline(func(p *process) error {
		cfg := p.config()
		return errors.Join(disk.RemoveAll(p.data, "meta"), Restore(&cfg, 0, "", nil, io.Discard))
	}))
	c.must("the restored node does not start", nodes[0].start("", ""))
	for _, x := range nodes[1:] {
		c.admit(x)
	}
	c.awaitHealth()
}

func TestStatusNamesAWrongClock(t *testing.T) {
	runExercise(t, [][]int64{{30}, {30}, {30}}, func(c *exercise) {
		for _, odd := range c.nodes() {
			for skew, want := range map[time.Duration]string{3 * oneDay: "3 days ahead of", -time.Hour: "1 hour behind", time.Second: ""} {
				odd.skew.Store(int64(skew))
				st, err := command[admin.Status](c.first(), "status", struct{}{})
				c.must("status", err)
				w := st.Warnings()
				named := len(w) == 1 && strings.Contains(w[0].What, odd.addr+") is "+want)
				if want == "" && len(w) > 0 || want != "" && !named {
					c.fatalf("the clock of %s is off by %v, and the warnings are %q", odd.addr, skew, w)
				}
			}
			odd.skew.Store(0)
		}
	})
}
