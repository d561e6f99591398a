//go:build sim

package node

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

// clone returns a site, not yet started, from an image of this one's machine, which must be idle.
func (s *loneSite) clone() *loneSite {
	time.Sleep(2 * time.Second)
	twin := s.newSite(len(s.cfg.Disk))
	rng := testkit.Rand(s.T)
	for path, d := range s.disks {
		disk.Simulate(strings.Replace(path, s.cfg.Data, twin.cfg.Data, 1), d.Crashed(rng))
	}
	return twin
}

// isShutOut checks that a site knows of a second writer, and no longer changes the bucket.
func (s *loneSite) isShutOut() {
	s.Helper()
	s.reports(admin.ProblemOffsiteLate)
	puts := s.bucket.puts.Load()
	_, err := s.trySync(false)
	s.refused(err, "did not make")
	if s.bucket.puts.Load() != puts {
		s.Errorf("%s has written to the bucket", s.cfg.Data)
	}
}

func TestOffsiteRefusesStaleClone(t *testing.T) {
	runScenario(t, func(c *scenario) {
		s := c.copiedSite(10 * time.Second)
		twin := s.clone()
		s.write("/real")
		s.sync()
		twin.start().write("/test")
		c.must(twin.set(admin.OffsiteRequest{Recovery: c.recovery})) // as for new credentials
		time.Sleep(15 * time.Second)
		twin.isShutOut()
		time.Sleep(15 * time.Second)
		if st := s.reports(); !strings.Contains(fmt.Sprint(st.Remarks), "a clone of this site") {
			c.Errorf("the real site has not noticed its clone: %q", st.Remarks)
		}
		c.restored(1, OffsiteRestore{}).has("/real").cannotRead("/test")
	})
}

// TestOffsiteNoticesCloneThatWritesFirst leaves the real site idle, so it has no round to make.
func TestOffsiteNoticesCloneThatWritesFirst(t *testing.T) {
	runScenario(t, func(c *scenario) {
		s := c.copiedSite(10*time.Second, "/real")
		twin := s.clone()
		twin.start().write("/test")
		twin.sync()
		time.Sleep(15 * time.Second)
		s.isShutOut()

		c.must(s.set(admin.OffsiteRequest{TakeOver: true}))
		time.Sleep(15 * time.Second)
		s.reports()
		twin.isShutOut()
		c.restored(1, OffsiteRestore{}).has("/real").cannotRead("/test")
	})
}

// TestOffsiteNoticesReplacedPoint lets two clones write a point of the same name at once.
func TestOffsiteNoticesReplacedPoint(t *testing.T) {
	runScenario(t, func(c *scenario) {
		s := c.copiedSite(20 * time.Second)
		twin := s.clone().start()
		s.write("/real")
		twin.write("/test")
		time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(2 * time.Second)))
		var first string
		c.bucket.intercept(func(request string) error {
			if strings.HasPrefix(request, "put points/") {
				c.bucket.reconnect()
				first = s.sync().Point
			}
			return nil
		})
		if second := twin.sync().Point; second != first {
			c.Fatalf("the points are %s and %s", first, second)
		}
		time.Sleep(25 * time.Second)
		s.isShutOut()
	})
}
