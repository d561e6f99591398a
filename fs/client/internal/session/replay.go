package session

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client/internal/replay"
)

// maxUnconfirmed is how many Txs may be accepted and not known to be committed before somebody waits for them.
const maxUnconfirmed = 256

// retain notes a Tx that was accepted and may be lost. It is false if the session has moved since: then it has to be proposed there.
func (l *reconnecting) retain(s fs.Meta, tx *fs.Tx) bool {
	if l.mover == nil || !l.mover.Others() || !l.mover.Here(s) {
		return true
	}
	e := replay.NewEntry[struct{}](tx)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.session != s {
		return false
	}
	l.mu.unconfirmed.Add(e)
	l.mu.unconfirmed.Accept(e)
	return true
}

// failOver goes on elsewhere with a session of this node's metadata, which leads no longer. What was accepted here and may be lost is proposed there
// before anything else.
func (l *reconnecting) failOver(ctx context.Context, old fs.Meta) error {
	select {
	case <-l.failoverToken:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { l.failoverToken <- struct{}{} }()
	if l.session() != old {
		return nil
	}
	if l.next == nil {
		l.next = l.mover.Move(old, l.name)
	}
	for {
		l.mu.Lock()
		if len(l.mu.unconfirmed.Entries()) == 0 {
			l.mu.session, l.next = l.next, nil
			l.mu.Unlock()
			return nil
		}
		e := l.mu.unconfirmed.Entries()[0]
		l.mu.Unlock()
		tx := new(fs.Tx)
		tx.Decode(&fs.Decoder{B: e.Tx})
		_, err := l.next.Propose(ctx, tx, fs.Accepted)
		if err != nil && fs.Undecided(err) {
			return err
		}
		l.mu.Lock()
		l.mu.unconfirmed.Remove(e) // a concurrent Sync may have confirmed it already
		if err != nil {
			l.mu.lost = err
		}
		l.mu.Unlock()
	}
}
