package kv

import (
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// On a small disk, flushes that outrun the compactions fill it with old values, until the
// compaction that would drop them no longer fits. Pebble's own limit counts overlapping tables, not
// bytes, and also stalls the flush that a checkpoint needs. With Options.Eager, commits therefore
// wait for the compactions here.

// limitSpace makes Pebble compact early, and in steps of a few memtables. A compaction needs room
// for its output before it frees its input.
func limitSpace(po *pebble.Options) {
	po.L0CompactionThreshold = 1
	po.L0StopWritesThreshold = 1000 // flushes must go on while compactions wait for room
	po.CompactionConcurrencyRange = func() (int, int) { return 1, 1 }
	po.LBaseMaxBytes = int64(maxMemTables * po.MemTableSize)
	// A table may overlap ten times this size in the next level. One that has only a few deletions
	// rewrites nearly all of that, which must fit even into a full disk's reserve.
	for i := range po.TargetFileSizes {
		po.TargetFileSizes[i] = int64(po.MemTableSize / 4)
	}
}

// backlog limits the bytes above the last level. Commit is its only user, except for notify.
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

// awaitCompactions is called before size bytes are committed. It waits while the backlog is too
// large. Each failure of a compaction lets an eighth of the limit pass, since a deletion or a raft
// snapshot that frees space may be queued behind this commit.
func (p *Pebble) awaitCompactions(size int) {
	b := p.backlog
	b.unchecked += int64(size)
	if b.limit == 0 || b.unchecked < b.limit/8 {
		return
	}
	b.unchecked = 0
	errorsBefore := p.log.errors.Load()
	for p.log.errors.Load() == errorsBefore {
		m := p.db.Metrics()
		settled := m.Levels[len(m.Levels)-1].TablesSize
		if m.Total().TablesSize-settled <= b.limit+settled/8 || m.Compact.NumInProgress == 0 {
			return
		}
		select {
		case <-b.changed:
		case <-time.After(time.Second): // Pebble reports the end before it stops counting a compaction
		}
	}
}
