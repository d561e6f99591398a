package wire

import (
	"errors"
	"sync"
)

// A connection that a client has given up can still deliver its requests, because the client's
// kernel goes on retransmitting them for a minute or more. Deduplication does not stop those whose
// repetition was refused, or never made: a write could land after its lock was lost and the loss
// was acknowledged, and an unlock could release a later lock.
//
// A client has one connection at a time for its ordinary calls. So when a session makes such a call
// on a new connection, the server ends the earlier one, and serves no such call from an older one.

var errReplaced = errors.New("the session has moved on to a later connection")

// mainConn is the latest connection on which a session has made an ordinary call.
type mainConn struct {
	mu   sync.Mutex
	conn *serverConn
}

// admit returns KindUnavailable for an ordinary call on a connection that was replaced.
func (m *mainConn) admit(r *request) error {
	if !r.isOrdinary() {
		return nil
	}

	m.mu.Lock()
	replaced := m.conn
	if replaced == nil || replaced.number <= r.conn.number {
		m.conn = r.conn
	} else {
		replaced = r.conn
	}
	latest := m.conn
	m.mu.Unlock()

	if replaced != nil && replaced != latest {
		replaced.fail(errReplaced)
	}
	if r.conn != latest {
		return unavailable("metadata request", "", errReplaced)
	}
	return nil
}

// isOrdinary reports whether a client never sends a request on its connection for long polls. The
// request's session must have been decoded, and nothing else.
func (r *request) isOrdinary() bool {
	if r.head.method == mLock {
		d := r.d
		return !decodeLock(&d).Wait
	}
	return !r.conn.server.handlers[r.head.method].longPoll
}
