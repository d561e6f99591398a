package session

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// Propose implements fs.Meta. A Tx goes to a new session only if it surely was not applied in the old one, which then says KindStale.
func (l *lasting) Propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	full := false
	l.mu.Lock()
	before := l.mu.changes
	l.mu.Unlock()
	res, err := again(ctx, l, func(s fs.Meta) (fs.Result, error) {
		if tx.Session != s.Session() {
			tx.Session, tx.Seq = 0, 0
		}
		res, err := s.Propose(ctx, tx, wait)
		if err == nil && wait == fs.Accepted && !l.owes(s, tx) {
			return res, fs.Errorf("propose", fs.KindUnavailable, "", "the lead has changed")
		}
		return res, err
	})
	if err == nil {
		l.mu.Lock()
		if wait == fs.Accepted {
			l.mu.accepted++
			if !OnlyAnnounces(tx) { // the metadata announces a file itself when the session ends
				l.mu.changes++
			}
			full = len(l.mu.owed.Entries()) >= mostOwed
		} else {
			l.mu.sure = max(l.mu.sure, before)
		}
		l.mu.Unlock()
	}
	if full {
		_, _ = again(ctx, l, func(s fs.Meta) (struct{}, error) { return struct{}{}, l.settleAside(ctx, s) }) // who gives up waiting leaves it to others
	}
	return res, err
}

// settled tells whether there is nothing that a Sync would wait for or tell.
func (l *lasting) settled() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.accepted == l.mu.settled && l.mu.lost == nil
}

// Sync implements fs.Meta.
func (l *lasting) Sync(ctx context.Context) error {
	if l.settled() {
		return nil
	}
	_, err := again(ctx, l, func(s fs.Meta) (struct{}, error) { return struct{}{}, l.settle(ctx, s) })
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.lost != nil {
		err, l.mu.lost = l.mu.lost, nil
	}
	return err
}

// settle waits until what was accepted is committed.
func (l *lasting) settle(ctx context.Context, s fs.Meta) error {
	l.mu.Lock()
	accepted, changes, mark := l.mu.accepted, l.mu.changes, l.mu.owed.Mark()
	l.mu.Unlock()
	if err := s.Sync(ctx); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.settled = max(l.mu.settled, min(accepted, l.mu.accepted))
	l.mu.sure = max(l.mu.sure, changes)
	if l.mu.session == s {
		l.mu.owed.Confirm(mark)
	}
	return nil
}

// settleAside is settle for those who have not asked: that a change is lost is kept for who syncs.
func (l *lasting) settleAside(ctx context.Context, s fs.Meta) error {
	err := l.settle(ctx, s)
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

// announces tells whether a Tx says only that a file is complete, or closed: nobody sees a difference.
func OnlyAnnounces(tx *fs.Tx) bool {
	if len(tx.Ops) != 1 {
		return false
	}
	op, ok := tx.Ops[0].(*fs.Commit)
	return ok && len(op.Extents) == 0 && op.MinSize == 0 && !op.KillPriv && op.KeepTimes
}
