package session

import (
	"context"
	"errors"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/internal/replay"
)

// maxUnconfirmed is the number of unconfirmed Txs at which Propose waits for them to commit.
const maxUnconfirmed = 256

// retain queues an accepted Tx for replay if this node could lose it. It returns false if the
// session has failed over in the meantime; the caller must then propose the Tx again.
func (r *reconnecting) retain(s fs.Meta, tx *fs.Tx) bool {
	if r.mover == nil || !r.mover.Others() || !r.mover.Here(s) {
		return true
	}
	e := replay.NewEntry[struct{}](tx)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.session != s {
		return false
	}
	r.mu.unconfirmed.Add(e)
	r.mu.unconfirmed.Accept(e)
	return true
}

// failOver moves a local session to the new leader after this node has lost leadership. It replays
// the unconfirmed Txs there before any other request can use the new session.
func (r *reconnecting) failOver(ctx context.Context, old fs.Meta) error {
	select {
	case <-r.failoverToken:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { r.failoverToken <- struct{}{} }()
	if r.session() != old {
		return nil
	}
	if r.next == nil {
		r.next = r.mover.Move(old, r.name)
	}
	for {
		r.mu.Lock()
		if len(r.mu.unconfirmed.Entries()) == 0 {
			r.mu.session, r.next = r.next, nil
			r.mu.Unlock()
			return nil
		}
		e := r.mu.unconfirmed.Entries()[0]
		r.mu.Unlock()
		tx := new(fs.Tx)
		tx.Decode(&fs.Decoder{B: e.Tx})
		_, err := r.next.Propose(ctx, tx, fs.Queued)
		// after KindStale the session is gone, and the next request opens a new one
		if err != nil && fs.Undecided(err) && !errors.Is(err, fs.KindStale) {
			return err
		}
		r.mu.Lock()
		// a concurrent Sync may have confirmed it already
		r.mu.unconfirmed.Remove(e)
		if err != nil && !errors.Is(err, fs.KindStale) { // reopen reports those
			r.mu.lost = err
		}
		r.mu.Unlock()
	}
}
