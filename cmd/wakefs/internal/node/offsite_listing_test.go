//go:build sim

package node

import (
	"testing"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// TestOffsiteTrustsReadsOverListings uses a site whose data is only in the bucket.
func TestOffsiteTrustsReadsOverListings(t *testing.T) {
	runScenario(t, func(c *scenario) {
		c.copiedSite(MaxOffsiteEvery, "/a").stop()
		s := c.restored(1, OffsiteRestore{Nodes: 2})
		pack := c.objects("packs/")[0]
		c.bucket.unlisted.Store(pack, true)
		c.must(s.set(admin.OffsiteRequest{TakeOver: true}))
		_, err := s.trySync(false)
		c.refused(err, "listing")
		s.reports(admin.ProblemOffsiteOnly)
		c.bucket.unlisted.Clear()

		data := c.object(pack)
		c.replace(pack, nil)
		s.sync()
		s.reports(admin.ProblemLost)
		c.replace(pack, data)
		if result, err := s.trySync(true); err != nil || result.Lost > 0 {
			c.Errorf("with the pack back, the point is %+v: %v", result, err)
		}
		s.reports(admin.ProblemOffsiteOnly)
	})
}

func TestOffsiteListOfWipedBucket(t *testing.T) {
	runScenario(t, func(c *scenario) {
		c.copiedSite(MaxOffsiteEvery).stop()
		for _, name := range c.objects("") {
			c.replace(name, nil)
		}
		_, err := c.reader().List(c.Context())
		c.refused(err, "the objects are gone")
	})
}
