package session

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Propose implements fs.Meta. It proposes a Tx in a new session only after KindStale, which
// guarantees that the old session did not apply it.
func (r *reconnecting) Propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	return untilAdmitted(ctx, tx, func() (fs.Result, error) {
		return r.propose(ctx, tx, wait, func(fs.Meta) error { return nil })
	})
}

// maxAdmitPause is the longest pause between the attempts of untilAdmitted.
const maxAdmitPause = 100 * time.Millisecond

// untilAdmitted proposes a Tx again, with a new Seq, while it would overtake a moved folder. If it
// waited at the leader, its Seq would stop the session's other Txs at the end of the window.
func untilAdmitted(ctx context.Context, tx *fs.Tx, propose func() (fs.Result, error)) (fs.Result, error) {
	for pause := time.Millisecond; ; pause = min(2*pause, maxAdmitPause) {
		res, err := propose()
		tx.NoWait = false
		if fs.KindOf(err) != fs.KindWouldBlock {
			return res, err
		}

		tx.Seq = 0
		if ended := fs.Sleep(ctx, pause); ended != nil {
			return res, fs.E("propose", fs.KindOf(ended), "", err)
		}
	}
}

// propose makes one attempt of Propose, and calls prepare before each request.
func (r *reconnecting) propose(
	ctx context.Context, tx *fs.Tx, wait fs.Wait, prepare func(fs.Meta) error,
) (fs.Result, error) {
	full, inDoubt := false, false
	r.mu.Lock()
	before := r.mu.changes
	r.mu.Unlock()
	res, err := retry(ctx, r, func(s fs.Meta) (fs.Result, error) {
		if tx.Session != s.Session() {
			tx.Session, tx.Seq = 0, 0
		}
		tx.NoWait = tx.Seq == 0 // otherwise an earlier attempt may still be applied
		if err := prepare(s); err != nil {
			return fs.Result{}, err
		}
		var res fs.Result
		err := r.locks.unlessLost(ctx, s, append(tx.ChangesContent(), tx.Locked...), func() (err error) {
			if len(tx.Locked) > 0 && r.Refuses(tx.Cred.Process, Changed(tx)) {
				return ErrWriterLostLock
			}
			res, err = s.Propose(ctx, tx, wait)
			return err
		})
		if inDoubt && fs.KindOf(err) == fs.KindStale { // an earlier attempt may have been applied
			return res, fs.E("propose", fs.KindTimeout, "", err)
		}
		inDoubt = fs.KindOf(err) != fs.KindStale && tx.Seq != 0
		if err == nil && !isCommitted(&res, wait) && !r.retain(s, tx) {
			return res, fs.Errorf("propose", fs.KindUnavailable, "", "leadership has changed")
		}
		return res, err
	})
	if err == nil {
		r.mu.Lock()
		if !isCommitted(&res, wait) {
			r.mu.accepted++
			if !OnlyAnnounces(tx) { // the leader announces the file itself when the session ends
				r.mu.changes++
			}
			full = len(r.mu.unconfirmed.Entries()) >= maxUnconfirmed
		} else {
			r.mu.committed = max(r.mu.committed, before)
		}
		r.mu.Unlock()
	}
	if full {
		// backpressure; if ctx ends first, a later call confirms the Txs
		_ = r.awaitCommits(ctx)
	}
	return res, err
}

// isCommitted reports whether a Tx that has succeeded needs no Sync.
func isCommitted(res *fs.Result, wait fs.Wait) bool { return wait == fs.Committed || res.Committed }

// awaitCommits retries confirmQuietly.
func (r *reconnecting) awaitCommits(ctx context.Context) error {
	_, err := retry(ctx, r, func(s fs.Meta) (struct{}, error) { return struct{}{}, r.confirmQuietly(ctx, s) })
	return err
}

// upToDate reports whether Sync has nothing to wait for and no loss to report.
func (r *reconnecting) upToDate() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.accepted == r.mu.synced && r.mu.lost == nil
}

// Sync implements fs.Meta.
func (r *reconnecting) Sync(ctx context.Context) error {
	if r.upToDate() {
		return nil
	}
	_, err := retry(ctx, r, func(s fs.Meta) (struct{}, error) { return struct{}{}, r.confirm(ctx, s) })
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.lost != nil {
		err, r.mu.lost = r.mu.lost, nil
	}
	return err
}

// confirm waits until all Txs accepted so far are committed, and drops them from the replay queue.
func (r *reconnecting) confirm(ctx context.Context, s fs.Meta) error {
	r.mu.Lock()
	accepted, changes, mark := r.mu.accepted, r.mu.changes, r.mu.unconfirmed.Mark()
	r.mu.Unlock()
	if err := s.Sync(ctx); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.synced = max(r.mu.synced, min(accepted, r.mu.accepted))
	r.mu.committed = max(r.mu.committed, changes)
	if r.mu.session == s {
		r.mu.unconfirmed.Confirm(mark)
	}
	return nil
}

// confirmQuietly is confirm for callers other than Sync. It saves the loss of a Tx for the next
// Sync to report, and returns only errors that concern the connection or ctx.
func (r *reconnecting) confirmQuietly(ctx context.Context, s fs.Meta) error {
	err := r.confirm(ctx, s)
	switch fs.KindOf(err) {
	case fs.KindUnavailable, fs.KindNotLeader, fs.KindStale, fs.KindTimeout, fs.KindCanceled:
		return err
	}
	if err != nil {
		r.mu.Lock()
		r.mu.lost = err
		r.mu.Unlock()
	}
	return nil
}

// OnlyAnnounces reports whether a Tx merely marks a file as complete or closed. Such a Tx changes
// nothing that a reader can see.
func OnlyAnnounces(tx *fs.Tx) bool {
	if len(tx.Ops) != 1 || tx.Use == fs.UseWrite {
		return false
	}
	op, ok := tx.Ops[0].(*fs.Commit)
	return ok && len(op.Extents) == 0 && op.MinSize == 0 && !op.KillPriv && op.KeepTimes
}
