package session

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client/internal/replay"
)

// mostOwed is how many Txs may be accepted and not known to be committed before somebody waits for them.
const mostOwed = 256

// owes notes a Tx that was accepted and may be lost. It is false if the session has moved since: then it has to be proposed there.
func (l *lasting) owes(s fs.Meta, tx *fs.Tx) bool {
	if l.mover == nil || !l.mover.Others() || !l.mover.Here(s) {
		return true
	}
	e := replay.NewEntry[struct{}](tx)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.session != s {
		return false
	}
	l.mu.owed.Add(e)
	l.mu.owed.Accept(e)
	return true
}

// move goes on elsewhere with a session of this node's metadata, which leads no longer. What was accepted here and may be lost is proposed there
// before anything else.
func (l *lasting) move(ctx context.Context, old fs.Meta) error {
	select {
	case <-l.moving:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { l.moving <- struct{}{} }()
	if l.session() != old {
		return nil
	}
	if l.next == nil {
		l.next = l.mover.Move(old, l.name)
	}
	for {
		l.mu.Lock()
		if len(l.mu.owed.Entries()) == 0 {
			l.mu.session, l.next = l.next, nil
			l.mu.Unlock()
			return nil
		}
		e := l.mu.owed.Entries()[0]
		l.mu.Unlock()
		tx := new(fs.Tx)
		tx.Decode(&fs.Decoder{B: e.Tx})
		_, err := l.next.Propose(ctx, tx, fs.Accepted)
		if err != nil && fs.Undecided(err) {
			return err
		}
		l.mu.Lock()
		l.mu.owed.Remove(e) // a concurrent Sync may have confirmed it already
		if err != nil {
			l.mu.lost = err
		}
		l.mu.Unlock()
	}
}
