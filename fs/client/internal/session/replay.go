package session

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// mostOwed is how many Txs may be accepted and not known to be committed before somebody waits for them.
const mostOwed = 256

// owes notes a Tx that was accepted and may be lost. It is false if the session has moved since: then it has to be proposed there.
func (l *lasting) owes(s fs.Meta, tx *fs.Tx) bool {
	if l.mover == nil || !l.mover.Others() || !l.mover.Here(s) {
		return true
	}
	kept := new(fs.Tx)
	kept.Decode(&fs.Decoder{B: tx.Append(nil)}) // the caller may change his
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.session != s {
		return false
	}
	l.mu.owed = append(l.mu.owed, kept)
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
		if len(l.mu.owed) == 0 {
			l.mu.session, l.next = l.next, nil
			l.mu.Unlock()
			return nil
		}
		tx := l.mu.owed[0]
		l.mu.Unlock()
		_, err := l.next.Propose(ctx, tx, fs.Accepted)
		if err != nil && fs.Undecided(err) {
			return err
		}
		l.mu.Lock()
		if len(l.mu.owed) > 0 && l.mu.owed[0] == tx { // else somebody has heard meanwhile that it is committed
			l.mu.owed = l.mu.owed[1:]
			l.mu.done++
		}
		if err != nil {
			l.mu.lost = err
		}
		l.mu.Unlock()
	}
}
