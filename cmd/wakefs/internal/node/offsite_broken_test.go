//go:build sim

package node

import (
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// refuse fails the requests that begin with a prefix.
func (b *watchedBucket) refuse(prefix string, kind fs.Kind) {
	b.intercept(func(request string) error {
		if strings.HasPrefix(request, prefix) {
			return fs.Errorf("request", kind, "", "refused")
		}
		return nil
	})
}

func TestOffsiteKnownLossIsUnhealthy(t *testing.T) {
	for name, prefix := range map[string]string{"all": "", "packs": "packs/", "points": "points/"} {
		t.Run(name, func(t *testing.T) {
			runScenario(t, func(c *scenario) {
				s := c.copiedSite(MaxOffsiteEvery, "/a")
				for _, name := range c.objects(prefix) {
					c.replace(name, nil)
				}
				c.bucket.refuse("put ", fs.KindUnavailable)
				_, err := s.trySync(false)
				c.refused(err, "")
				s.reports(admin.ProblemOffsiteLate)
				c.bucket.disconnect()
				time.Sleep(20 * time.Second)
				s.reports(admin.ProblemOffsiteLate)

				c.bucket.reconnect()
				if prefix == "" {
					c.must(s.set(admin.OffsiteRequest{TakeOver: true}))
				}
				s.sync()
				s.reports()
				c.restored(1, OffsiteRestore{}).has("/a")
			})
		})
	}
}

func TestOffsiteTakenOverIsUnhealthy(t *testing.T) {
	runScenario(t, func(c *scenario) {
		old := c.copiedSite(MaxOffsiteEvery)
		c.must(c.restored(1, OffsiteRestore{}).set(admin.OffsiteRequest{TakeOver: true}))
		_, err := old.trySync(false)
		c.refused(err, "has taken")
		old.reports(admin.ProblemOffsiteLate)
	})
}

func TestOffsiteAutomaticPointReplacesMissingPack(t *testing.T) {
	runScenario(t, func(c *scenario) {
		s := c.copiedSite(10*time.Second, "/a")
		time.Sleep(15 * time.Second)
		for _, name := range c.objects("packs/") {
			c.replace(name, nil)
		}
		s.write("/b")
		time.Sleep(15 * time.Second)
		s.reports()
		c.restored(1, OffsiteRestore{}).has("/a", "/b")
	})
}

func TestOffsiteNeedsNoRightToRefusal(t *testing.T) {
	runScenario(t, func(c *scenario) {
		c.bucket.refuse("get refused", fs.KindPermission)
		c.copiedSite(MaxOffsiteEvery).reports()
	})
}

func TestOffsiteRefusesHalfMovedCopy(t *testing.T) {
	runScenario(t, func(c *scenario) {
		c.copiedSite(MaxOffsiteEvery, "/a").stop()
		s := c.restored(1, OffsiteRestore{Nodes: 2})
		move := func(names ...string) {
			for _, name := range names {
				c.must(c.other.Put(c.Context(), name, c.object(name)))
			}
		}
		follow := admin.OffsiteRequest{Recovery: c.recovery, Moved: true}
		follow.Recovery.URL = otherURL
		move("format", "owner")
		move(c.objects("points/")...)
		c.refused(s.set(follow), "finish moving")
		move(c.objects("packs/")...)
		c.must(s.set(follow))
		c.bucket.disconnect()
		s.has("/a")
	})
}
