package raftlog

import "context"

// A Tx that deletes is small in the log, and is never refused for lack of space. But history copies
// the records that it deletes, and the originals stay on the disk until they are compacted. Such
// Txs could thus take the room that this compaction needs. On a nearly full disk they take turns
// with it.

// PaceCopies is called after a Tx has copied some bytes within the state. If the copies add up and
// the disk is nearly full, it waits for an attempt to reclaim space, for at most maxReclaimWait.
func (l *Log) PaceCopies(ctx context.Context, bytes int) {
	r := &l.reclaimer
	if r.copied.Add(int64(bytes)) < l.spaceStep {
		return
	}
	l.checkSpace()
	if !l.nearlyFull.Load() {
		r.copied.Store(0)
		return
	}
	ctx, cancel := context.WithTimeout(ctx, maxReclaimWait)
	defer cancel()
	defer context.AfterFunc(l.ctx, cancel)()
	done := make(chan struct{})
	select {
	case r.copiers <- done:
	case <-ctx.Done():
	}
	select {
	case <-done:
	case <-ctx.Done():
	}
}

// reclaimOriginals serves a caller of PaceCopies. One pass serves all that wait for it.
func (l *Log) reclaimOriginals(ctx context.Context) {
	if l.reclaimer.copied.Load() >= l.spaceStep {
		l.reclaimPass(ctx)
		l.reclaimer.copied.Store(0)
	}
}
