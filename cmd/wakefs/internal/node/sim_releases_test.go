//go:build sim

package node

import (
	"testing"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// TestNodeOfAnotherRelease restarts a node as another build, and then as that of the others.
func TestNodeOfAnotherRelease(t *testing.T) {
	runExercise(t, [][]int64{{30}, {30}, {30}}, func(c *exercise) {
		odd := c.nodes()[2]
		for _, version := range []string{"0.10.0", Version()} {
			odd.stop()
			odd.version = version
			odd.restart()
			c.awaitHealth()

			if err := c.reports(admin.RemarkMixedReleases); (err == nil) == (version == Version()) {
				c.fatalf("a node runs %q: %v", version, err)
			}
			st, err := command[admin.Status](c.first(), "status", struct{}{})
			c.must("status", err)
			for _, n := range st.Nodes {
				want := Version()
				if n.Addr == odd.addr {
					want = version
				}
				if n.Release != want {
					c.fatalf("%s is said to run %q, not %q", n.Addr, n.Release, want)
				}
			}
		}
	})
}
