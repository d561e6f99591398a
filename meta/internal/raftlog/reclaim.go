package raftlog

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// The intervals between two attempts to reclaim space, on a disk that is full or nearly so, and on
// one that is only low on space.
const (
	reclaimWhenFull = 5 * time.Second
	reclaimWhenLow  = time.Minute
)

// maxReclaimWait limits how long writers wait for one attempt, which hangs if the disk has no room
// even for a flush.
const maxReclaimWait = 10 * time.Second

// reclaimer schedules the attempts to reclaim space.
type reclaimer struct {
	wanted chan struct{} // has a value if a writer has asked for an attempt

	// See pace.go.
	written atomic.Int64       // bytes since the disk last had room for them
	turns   chan chan struct{} // each asks for a pass, and is closed after it

	// Owned by the goroutine of keepReclaiming.
	index      uint64    // the applied index at the last attempt
	at         time.Time // when that began
	unfinished bool      // one of its compactions has failed

	mu       sync.Mutex
	relief   chan struct{} // closed when the waiting writers may go on; nil if none has asked
	askedAt  time.Time     // when relief was made
	failedAt time.Time     // when an attempt that writers waited for last left the disk full
}

// AwaitReclaim waits until the disk is no longer full, or one attempt to reclaim space has ended.
// It returns at once if such an attempt has just failed. It reports whether to try again.
func (l *Log) AwaitReclaim(ctx context.Context) bool {
	r := &l.reclaimer
	r.mu.Lock()
	if !l.full.Load() || time.Since(r.failedAt) < reclaimWhenFull {
		r.mu.Unlock()
		return !l.full.Load()
	}
	if r.relief == nil {
		r.relief, r.askedAt = make(chan struct{}), time.Now()
		select {
		case r.wanted <- struct{}{}:
		default:
		}
	}
	relief, timeout := r.relief, time.NewTimer(maxReclaimWait-time.Since(r.askedAt))
	r.mu.Unlock()
	defer timeout.Stop()
	select {
	case <-relief:
		return true // if the attempt has failed, the next call says so
	case <-timeout.C:
	case <-ctx.Done():
	case <-l.halted:
	}
	return false
}

// releaseWriters ends the waits in AwaitReclaim.
func (r *reclaimer) releaseWriters(stillFull bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.relief == nil {
		return
	}
	close(r.relief)
	r.relief = nil
	if stillFull {
		r.failedAt = time.Now()
	}
}

// keepReclaiming reclaims space periodically and when a writer asks, until ctx ends.
func (l *Log) keepReclaiming(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(reclaimWhenFull):
			l.reclaimSpace(ctx)
		case <-l.reclaimer.wanted:
			l.reclaimForWriters(ctx)
		case done := <-l.reclaimer.turns:
			l.takeTurn(ctx)
			close(done)
		}
	}
}

// An attempt for waiting writers has several passes. Pebble's own compactions may hold much space
// during one, and it deletes obsolete tables in the background.
const (
	reclaimPasses = 3
	passPause     = 200 * time.Millisecond
)

func (l *Log) reclaimForWriters(ctx context.Context) {
	defer func() { l.reclaimer.releaseWriters(l.full.Load()) }()
	for range reclaimPasses {
		if !l.full.Load() {
			return
		}
		l.reclaimPass(ctx)
		if !l.full.Load() || fs.Sleep(ctx, passPause) != nil {
			return
		}
		l.checkSpace()
	}
}

// reclaimSpace makes a pass if space is short, and the last one has left work or the state has
// changed since. A pass runs out of room if Pebble's own compactions have rewritten tables that the
// snapshot still pins. Only the snapshot of the next pass frees those.
func (l *Log) reclaimSpace(ctx context.Context) {
	due := l.nearlyFull.Load() || l.lowSpace.Load() && time.Since(l.reclaimer.at) >= reclaimWhenLow
	hasWork := l.reclaimer.unfinished || l.host.Applied() != l.reclaimer.index
	if due && hasWork {
		l.reclaimPass(ctx)
	}
}

// reclaimPass frees what a nearly full disk can do without: log that a snapshot covers, older
// snapshots, and deleted records that are still in the store's tables. The store is compacted in
// steps, because a snapshot pins the old tables until the next one replaces it.
func (l *Log) reclaimPass(ctx context.Context) {
	l.reclaimer.index, l.reclaimer.at = l.host.Applied(), time.Now()
	try := func(step func() error) {
		// checkSpace reports a full disk.
		if err := l.withBallast(step); err != nil && ctx.Err() == nil && !disk.IsFull(err) {
			l.cfg.Logger.Warn("reclaiming space on the metadata disk failed", "err", err)
		}
		l.checkSpace()
	}
	var from []byte
	compact := func() error {
		space, err := l.walDir.Space()
		if err != nil {
			from = nil
			return err
		}
		from, err = l.host.CompactStep(ctx, from, space.Free/2)
		l.reclaimer.unfinished = err != nil
		return err
	}
	try(l.wal.DropSpares) // the snapshot may need their space
	for ctx.Err() == nil {
		try(l.snapshotAndPrune)
		try(l.wal.DropSpares)
		try(compact)
		if from == nil {
			return
		}
	}
}

// snapshotAndPrune takes a snapshot and removes the others, whose hard links pin old tables.
func (l *Log) snapshotAndPrune() error {
	if err := l.snaps.Prune(1); err != nil { // the new one may need their space
		return err
	}
	if err := l.snapshot(); err != nil {
		return err
	}
	return l.snaps.Prune(1)
}
