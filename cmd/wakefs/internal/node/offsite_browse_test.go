//go:build sim

package node

import (
	"testing"
	"time"
)

// TestOffsiteBrowsingKeepsHistory browses a point on a disk that is nearly full, long after its
// history would have expired.
func TestOffsiteBrowsingKeepsHistory(t *testing.T) {
	runScenario(t, func(c *scenario) {
		s := c.newSite(1)
		s.cfg.History = true
		s.start().write("/a")
		time.Sleep(15 * time.Second)
		s.remove("/a")
		c.must(s.set(newCopyAt(mainURL, time.Hour)))
		s.sync()
		s.stop()

		c.skipped.Add(int64(100 * 24 * time.Hour))
		drill := c.restored(1, OffsiteRestore{Browse: true})
		drill.disks[drill.cfg.Disk[0]].SetForeign(7 << 30)
		time.Sleep(time.Minute)
		drill.holds("/.past/deleted/a", noiseOf("/a", siteFile))
	})
}
