package kv

import "time"

// On a small disk, flushes that outrun the compactions fill it with old values, until the
// compaction that would drop them no longer fits. Pebble's own limit counts overlapping tables, not
// bytes, and also stalls the flush that a checkpoint needs. With Options.Eager, commits therefore
// wait for the compactions here.

// backlog limits the bytes in level 0. Commit is its only user, except for notify.
type backlog struct {
	limit     int64         // bytes; 0 for none
	unchecked int64         // bytes committed since the last check
	changed   chan struct{} // has a value after a compaction has ended or has run into an error
}

// notify wakes a waiting commit. It does not block.
func (b *backlog) notify() {
	select {
	case b.changed <- struct{}{}:
	default:
	}
}

// awaitCompactions is called before size bytes are committed. It waits while level 0 is too large,
// unless compactions are failing: the commit may be a deletion that they need.
func (p *Pebble) awaitCompactions(size int) {
	b := p.backlog
	b.unchecked += int64(size)
	if b.limit == 0 || b.unchecked < b.limit/8 {
		return
	}
	b.unchecked = 0
	errorsBefore := p.log.errors.Load()
	for p.log.errors.Load() == errorsBefore && p.log.handling.Load() == 0 {
		m := p.db.Metrics()
		if m.Levels[0].TablesSize <= b.limit || m.Compact.NumInProgress == 0 {
			return
		}
		select {
		case <-b.changed:
		case <-time.After(time.Second): // Pebble reports the end before it stops counting a compaction
		}
	}
}
