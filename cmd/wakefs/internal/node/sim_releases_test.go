//go:build sim

package node

import (
	"testing"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// TestNodeOfAnotherRelease restarts a node as another release, as one that names none, and as the
// release of the others.
func TestNodeOfAnotherRelease(t *testing.T) {
	runExercise(t, [][]int64{{30}, {30}, {30}}, func(c *exercise) {
		odd := c.nodes()[2]
		for _, step := range []struct{ runs, listed string }{{"0.8.0", "0.8.0"}, {"", admin.EarlierRelease}, {Version(), Version()}} {
			odd.stop()
			odd.version = step.runs
			odd.restart()
			c.awaitHealth()

			if err := c.reports(admin.RemarkMixedReleases); (err == nil) == (step.runs == Version()) {
				c.fatalf("a node runs %q: %v", step.runs, err)
			}
			st, err := command[admin.Status](c.first(), "status", struct{}{})
			c.must("status", err)
			for _, n := range st.Nodes {
				want := Version()
				if n.Addr == odd.addr {
					want = step.listed
				}
				if n.Release != want {
					c.fatalf("%s is said to run %q, not %q", n.Addr, n.Release, want)
				}
			}
		}
	})
}
