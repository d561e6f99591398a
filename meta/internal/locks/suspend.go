package locks

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// Suspend releases the locks of a session, but remembers them for Resume until the session is
// released or the table is reset. Its waiting requests fail with KindUnavailable.
func (t *Table) Suspend(session fs.SessionID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var held []fs.Lock
	for key, f := range t.files {
		for _, h := range f.held {
			if h.session == session {
				held = append(held, fs.Lock{
					Ino: key.ino, Flock: key.flock, Owner: h.owner, Type: h.typ, Start: h.start, End: h.end, PID: h.pid,
					Again: true,
				})
			}
		}
	}
	t.releaseLocked(session, fs.KindUnavailable)
	if len(held) > 0 {
		t.suspended[session] = held
	}
}

// Resume takes the locks of a suspended session again, and returns those that others hold now.
func (t *Table) Resume(session fs.SessionID) (lost []fs.Lock) {
	t.mu.Lock()
	held := t.suspended[session]
	delete(t.suspended, session)
	t.mu.Unlock()
	for _, l := range held {
		// any other error means a new term, in which the client asserts its locks itself
		if fs.KindOf(t.Set(context.Background(), session, l)) == fs.KindWouldBlock {
			lost = append(lost, l)
		}
	}
	return lost
}
