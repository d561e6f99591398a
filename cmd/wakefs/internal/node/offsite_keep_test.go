//go:build sim

package node

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// pointsOverTime makes some points, with a pause before each, and returns all that the bucket has.
func (s *loneSite) pointsOverTime(pause time.Duration) []string {
	for range 4 {
		s.skipped.Add(int64(pause))
		s.sync()
	}
	s.stop() // a new leader prunes at once
	s.start()
	time.Sleep(3 * time.Second)
	return s.objects("points/")
}

func (c *scenario) stillHas(points []string) {
	c.Helper()
	now := c.objects("points/")
	for _, point := range points {
		if !slices.Contains(now, point) {
			c.Fatalf("of the points %q, only %q are left", points, now)
		}
	}
}

func TestOffsiteSettingsDeleteNoPoint(t *testing.T) {
	for i, shorter := range []admin.OffsiteRequest{{Keep: 24 * time.Minute}, {Every: 10 * time.Second}} {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			runScenario(t, func(c *scenario) {
				s := c.copiedSite(15 * time.Minute)
				before := s.pointsOverTime(10 * time.Minute)
				c.must(s.set(shorter))
				c.must(s.node.offsite.Off(c.Context(), admin.OffsiteOffRequest{}))
				c.must(s.set(admin.OffsiteRequest{Recovery: c.recovery}))
				later := "points/" + s.sync().Point
				if slices.Contains(s.pointsOverTime(10*time.Minute), later) {
					c.Errorf("the new setting does not apply to %s", later)
				}
				c.stillHas(before)

				c.must(s.set(admin.OffsiteRequest{Prune: true}))
				if slices.Contains(s.pointsOverTime(0), before[1]) {
					c.Errorf("%s is not pruned", before[1])
				}
			})
		})
	}
}

// TestOffsiteTakeOverDeletesNoPoint restores a point from the time of a shorter retention.
func TestOffsiteTakeOverDeletesNoPoint(t *testing.T) {
	runScenario(t, func(c *scenario) {
		old := c.copiedSite(15 * time.Minute)
		c.must(old.set(admin.OffsiteRequest{Keep: 15 * time.Minute}))
		early := old.sync().Point
		c.must(old.set(admin.OffsiteRequest{Keep: 24 * time.Hour}))
		before := old.pointsOverTime(10 * time.Minute)
		old.stop()
		s := c.restored(1, OffsiteRestore{Point: early})
		c.must(s.set(admin.OffsiteRequest{TakeOver: true}))
		s.pointsOverTime(10 * time.Minute)
		c.stillHas(before)
	})
}
