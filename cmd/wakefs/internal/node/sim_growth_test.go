//go:build sim

package node

import (
	"cmp"
	"os"
	"runtime"
	"strconv"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestGrowth runs the patterns of the manual (sim_growth_patterns_test.go) on a node in virtual
// time, with N and with 10 N units of work, and then undoes them. The cost for each unit may at
// most double, and the metadata must not hold the data. It judges by counts and bytes alone.
//
// WAKEFS_GROWTH sets N.
func TestGrowth(t *testing.T) {
	testkit.SkipUnderRace(t)
	n, err := strconv.Atoi(cmp.Or(os.Getenv("WAKEFS_GROWTH"), "100"))
	if err != nil {
		t.Fatalf("WAKEFS_GROWTH: %v", err)
	}
	for _, p := range growthPatterns {
		t.Run(p.name, func(t *testing.T) {
			runScenario(t, func(c *scenario) {
				runtime.GOMAXPROCS(1) // closer to deterministic
				small, large := p.measure(c, n), p.measure(c, 10*n)
				for i, cost := range small {
					each, eachLater := cost.amount/uint64(n), large[i].amount/uint64(10*n)
					c.Logf("%-32s %10d for each of %d units, %10d for each of %d", cost.name, each, n, eachLater, 10*n)
					if large[i].amount > 2*10*cost.amount {
						c.Errorf("%s: the cost for each unit has grown from %d to %d", cost.name, each, eachLater)
					}
				}
			})
		})
	}
}

// cost is one total of a run.
type cost struct {
	name   string
	amount uint64
}

// busyInline is how much data of a busy file the metadata may hold, in bytes: the mebibyte at which
// it leaves, and what a pattern writes in the few seconds until then.
const busyInline = 3 << 19

// measure runs a pattern on a new node, and returns its costs.
func (p *growthPattern) measure(c *scenario, n int) []cost {
	s := newMeteredSite(c, p.handle)
	s.start()
	if p.handle != nil {
		s.deploy()
	}
	costs := s.costOf("work", func() { p.work(s, n) })

	s.stop()
	if _, held := s.metadata(); held > busyInline && !p.smallFiles {
		c.Errorf("right after %d units, the metadata holds %d bytes of their data", n, held)
	}

	s.start()
	time.Sleep(10*time.Minute + 30*time.Second)
	p.check(s, n)
	s.stop()
	size, held := s.metadata()
	if held > 0 {
		c.Errorf("ten minutes after %d units, the metadata holds %d bytes of their data", n, held)
	}
	costs = append(costs, cost{"bytes in the metadata", size}, cost{"bytes written to the disks", s.stored.Load()})

	s.start()
	costs = append(costs, s.costOf("undo", func() { p.undo(s) })...)
	p.checkUndone(s, n)
	s.stop()
	return costs
}
