package session

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// Propose implements fs.Meta. It proposes a Tx in a new session only after KindStale, which
// guarantees that the old session did not apply it.
func (l *reconnecting) Propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	full := false
	l.mu.Lock()
	before := l.mu.changes
	l.mu.Unlock()
	res, err := retry(ctx, l, func(s fs.Meta) (fs.Result, error) {
		if tx.Session != s.Session() {
			tx.Session, tx.Seq = 0, 0
		}
		res, err := s.Propose(ctx, tx, wait)
		if err == nil && wait == fs.Accepted && !l.retain(s, tx) {
			return res, fs.Errorf("propose", fs.KindUnavailable, "", "the lead has changed")
		}
		return res, err
	})
	if err == nil {
		l.mu.Lock()
		if wait == fs.Accepted {
			l.mu.accepted++
			if !OnlyAnnounces(tx) { // the leader announces the file itself when the session ends
				l.mu.changes++
			}
			full = len(l.mu.unconfirmed.Entries()) >= maxUnconfirmed
		} else {
			l.mu.committed = max(l.mu.committed, before)
		}
		l.mu.Unlock()
	}
	if full {
		// backpressure; if ctx ends first, a later call confirms the Txs
		_, _ = retry(ctx, l, func(s fs.Meta) (struct{}, error) { return struct{}{}, l.confirmQuietly(ctx, s) })
	}
	return res, err
}

// upToDate reports whether Sync has nothing to wait for and no loss to report.
func (l *reconnecting) upToDate() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.accepted == l.mu.synced && l.mu.lost == nil
}

// Sync implements fs.Meta.
func (l *reconnecting) Sync(ctx context.Context) error {
	if l.upToDate() {
		return nil
	}
	_, err := retry(ctx, l, func(s fs.Meta) (struct{}, error) { return struct{}{}, l.confirm(ctx, s) })
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.lost != nil {
		err, l.mu.lost = l.mu.lost, nil
	}
	return err
}

// confirm waits until all Txs accepted so far are committed, and drops them from the replay queue.
func (l *reconnecting) confirm(ctx context.Context, s fs.Meta) error {
	l.mu.Lock()
	accepted, changes, mark := l.mu.accepted, l.mu.changes, l.mu.unconfirmed.Mark()
	l.mu.Unlock()
	if err := s.Sync(ctx); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.synced = max(l.mu.synced, min(accepted, l.mu.accepted))
	l.mu.committed = max(l.mu.committed, changes)
	if l.mu.session == s {
		l.mu.unconfirmed.Confirm(mark)
	}
	return nil
}

// confirmQuietly is confirm for callers other than Sync. It saves the loss of a Tx for the next
// Sync to report, and returns only errors that concern the connection or ctx.
func (l *reconnecting) confirmQuietly(ctx context.Context, s fs.Meta) error {
	err := l.confirm(ctx, s)
	switch fs.KindOf(err) {
	case fs.KindUnavailable, fs.KindNotLeader, fs.KindStale, fs.KindTimeout, fs.KindCanceled:
		return err
	}
	if err != nil {
		l.mu.Lock()
		l.mu.lost = err
		l.mu.Unlock()
	}
	return nil
}

// OnlyAnnounces reports whether a Tx merely marks a file as complete or closed. Such a Tx changes
// nothing that a reader can see.
func OnlyAnnounces(tx *fs.Tx) bool {
	if len(tx.Ops) != 1 {
		return false
	}
	op, ok := tx.Ops[0].(*fs.Commit)
	return ok && len(op.Extents) == 0 && op.MinSize == 0 && !op.KillPriv && op.KeepTimes
}
