//go:build sim

package node

import (
	"fmt"
	"testing"

	"github.com/wakefs/wakefs/fs/node/admin"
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
