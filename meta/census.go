package meta

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// countedStripes caches the census of a file system without the indexes of format 5.
type countedStripes struct {
	counting sync.Mutex // held during a scan
	last     atomic.Pointer[countedCensus]
}

// countedCensus is the immutable result of one scan.
type countedCensus struct {
	rows     []fs.CensusRow
	counters state.Counters // of the state that was scanned
	applied  uint64         // the store's index, before the scan
	until    time.Time
}

// censusRest is how long a counted census is used, as a multiple of the time that counting took.
const censusRest = 20

// Census counts the live stripes in this node's store, by group and missing shards. Before format 5
// that takes a scan, whose result is reused for a while, unless the cluster map or the number of
// degraded stripes has changed.
func (n *Node) Census() ([]fs.CensusRow, error) { return n.census(true) }

// census is Census. Unless current is set, it also reuses a result across those changes, and an
// expired one while another caller counts.
func (n *Node) census(current bool) ([]fs.CensusRow, error) {
	var c state.Counters
	rows, err := readStore(n, func(r kv.Reader) (_ []fs.CensusRow, err error) {
		c, err = state.GetCounters(r)
		if err != nil || !c.Indexed() {
			return nil, err
		}
		return state.Census(r)
	})
	if err != nil || c.Indexed() {
		return rows, err
	}
	if !n.counted.counting.TryLock() {
		if last := n.counted.last.Load(); last != nil && !current {
			return slices.Clone(last.rows), nil
		}
		n.counted.counting.Lock()
	}
	defer n.counted.counting.Unlock()
	last := n.counted.last.Load()
	if last == nil || last.applied != n.applied.Load() && !last.serves(&c, current) {
		last, err = n.countStripes()
		if err != nil {
			return nil, err
		}
		n.counted.last.Store(last)
	}
	return slices.Clone(last.rows), nil
}

// serves reports whether the census may stand for that of a later state with the given counters.
func (c *countedCensus) serves(now *state.Counters, current bool) bool {
	changed := c.counters.MapIndex != now.MapIndex || c.counters.Degraded != now.Degraded
	return time.Now().Before(c.until) && !(current && changed)
}

func (n *Node) countStripes() (*countedCensus, error) {
	c, began := &countedCensus{applied: n.applied.Load()}, time.Now()
	err := n.scanApplied(n.ctx, func(r kv.Reader) (err error) {
		c.counters, err = state.GetCounters(r)
		if err == nil {
			c.rows, err = state.CountStripes(r)
		}
		return err
	})
	c.until = time.Now().Add(censusRest * time.Since(began))
	return c, err
}
