//go:build sim

package node

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/stall"
)

// TestFollowerWhoseLogHangsIsNotHealthy has a voter that still answers heartbeats, and for which no
// writer waits.
func TestFollowerWhoseLogHangsIsNotHealthy(t *testing.T) {
	runExercise(t, [][]int64{{300}, {300}, {300}}, func(c *exercise) {
		follower := c.nodes()[2]
		if follower == c.leader() {
			follower = c.nodes()[1]
		}
		hang := make(chan struct{})
		resume := sync.OnceFunc(func() { close(hang) })
		defer resume()
		follower.proc.Load().data.Add(disk.Fault{Op: disk.OpSync, Hook: func() { <-hang }})

		c.writeFor(stall.After+5*time.Second, inlineFile)
		for _, x := range c.nodes() {
			st := c.statusOn(x)
			named := slices.ContainsFunc(st.Problems, func(p admin.Problem) bool {
				return p.Kind == admin.ProblemWritesStalled && strings.Contains(p.What, follower.addr) &&
					strings.Contains(p.What, "data directory")
			})
			if st.Healthy || !named || st.Protection.Metadata.Nodes != 0 {
				c.fatalf("%s has the problems %q, and the protection %+v", x.addr, st.Problems, st.Protection)
			}
		}

		resume()
		c.until("the cluster is healthy", func() error {
			if st := c.statusOn(follower); !st.Healthy {
				return fmt.Errorf("%q", st.Problems)
			}
			return nil
		})
	})
}
