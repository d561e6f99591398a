//go:build sim

package node

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/mount/frontend"
)

// TestAddedSpaceCanBeWritten fills a cluster, and gives it one more disk. A stripe needs two.
func TestAddedSpaceCanBeWritten(t *testing.T) {
	const piece, more = 256 << 10, 8 << 20
	runExercise(t, [][]int64{{30, 30, 30}}, func(c *exercise) {
		for c.writeFile(piece) == nil {
		}
		c.plug(c.nodes()[0], newDisk(c.rng, 90))
		c.awaitReport(admin.RemarkMakingRoom)
		c.until("df shows the added space", func() error {
			space, err := c.first().node.session.StatFS(c.first().ctx)
			if err == nil && space.Free < more {
				return fmt.Errorf("%d bytes are free", space.Free)
			}
			return err
		})
		for range more / piece {
			c.must("writing to the added space", c.writeFile(piece))
		}
	})
}

// TestRebuildOutgrowsASmallDisk gives up a large disk before its replacement is there. Its node's
// small disk could take over, but has no room for all the shards.
func TestRebuildOutgrowsASmallDisk(t *testing.T) {
	runExercise(t, [][]int64{{200}, {20, 200}}, func(c *exercise) {
		for range 15 {
			c.must("writing a file", c.writeFile(2<<20))
		}
		defer c.changeHardware()()
		x := c.nodes()[1]
		id := c.diskAt(x, 1)
		c.brokeDisk = true
		x.swap(1, nil)
		c.awaitReport(admin.ProblemDiskFailed)
		ask[any](c.operator, "disk.remove", admin.DiskRequest{Disk: id, LoseFiles: true})
		time.Sleep(time.Minute)
		c.must("without room for the rebuild", c.reports(admin.ProblemNoRedundancy))
		c.must("writing meanwhile", c.writeFile(2<<20))
		c.plug(x, newDisk(c.rng, 200))
	})
}

// TestSmallDiskFillsFirst leaves one disk full, and plenty of room on the others. No shard moves
// then, so the cluster must be healthy as it is.
func TestSmallDiskFillsFirst(t *testing.T) {
	runExercise(t, [][]int64{{30, 90, 90}}, func(c *exercise) {
		for range 30 {
			c.must("writing a file", c.writeFile(2<<20))
		}
	})
}

// TestTrashOnASmallDisk fills the small disks with the trash, which stays because the large ones
// have room. Writers must then use those, and not wait for the small ones.
func TestTrashOnASmallDisk(t *testing.T) {
	runExercise(t, [][]int64{{20, 20, 20, 20, 120, 120}}, func(c *exercise) {
		p := c.first()
		_, err := command[admin.History](p, "history.set", admin.HistoryRequest{On: true, MinAge: new(0.0)})
		c.must("turning history on", err)
		c.must("writing a file", p.files.WriteFile(p.ctx, &fs.Cred{}, "/old", filled(32<<20, 1), 0o666))
		time.Sleep(time.Minute)
		_, err = p.files.Unlink(p.ctx, &fs.Cred{}, fs.RootIno, "old", false)
		c.must("deleting it", err)
		time.Sleep(time.Minute)
		c.fill()
	})
}

// TestCopiesLeaveRoomForFiles asks a half-full disk for a small copy of the metadata, and for one
// that would fit only into its reserves.
func TestCopiesLeaveRoomForFiles(t *testing.T) {
	runExercise(t, [][]int64{{30}}, func(c *exercise) {
		p := c.first()
		c.must("writing a large file", c.writeFile(15<<20))
		inline := make([]byte, 16000)
		random := rand.NewChaCha8([32]byte{})
		for i := range 620 {
			_, _ = random.Read(inline) // never fails
			c.must("writing a small file", p.files.WriteFile(p.ctx, &fs.Cred{}, fmt.Sprint("/small", i), inline, 0o666))
			if i == 40 || i == 619 {
				p.node.copier.CopySoon()
				time.Sleep(10 * time.Second)
			}
		}
		c.must("writing beside the copies", c.writeFile(2<<20))
		time.Sleep(2 * frontend.Heartbeat)
		st, _ := ask[admin.Status](c.operator, "status", struct{}{})
		if !strings.Contains(fmt.Sprint(st.Remarks), "copies of the metadata take") {
			c.fatalf("the status does not name the copies: %q", st.Remarks)
		}
		c.must("after a copy was refused", c.reports(admin.RemarkStaleCopy))
	})
}
