package session

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client/internal/replay"
)

// maxUnconfirmed is the number of unconfirmed Txs at which Propose waits for them to commit.
const maxUnconfirmed = 256

// retain queues an accepted Tx for replay if this node could lose it. It returns false if the
// session has failed over in the meantime; the caller must then propose the Tx again.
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

// failOver moves a local session to the new leader after this node has lost leadership. It replays
// the unconfirmed Txs there before any other request can use the new session.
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
