//go:build sim

package node

import (
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/node/admin"
)

func TestOffsiteIsLateUntilTakeOver(t *testing.T) {
	runScenario(t, func(c *scenario) {
		c.copiedSite(10 * time.Second).stop()
		s := c.restored(1, OffsiteRestore{})
		browsing := c.restored(1, OffsiteRestore{Browse: true})
		s.write("/a")
		browsing.write("/a")
		time.Sleep(30 * time.Second)
		s.reports()
		s.stop() // a restart must not hide the wait
		s.start()
		time.Sleep(15 * time.Second)
		s.reports(admin.ProblemOffsiteLate)
		browsing.reports()
		c.must(s.set(admin.OffsiteRequest{TakeOver: true}))
		s.sync()
		s.reports()
	})
}
