package session

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client/internal/replay"
)

// retryDelay is the pause between two questions to a service that does not answer.
const retryDelay = 100 * time.Millisecond

// Mover is what the service of a Lasting session may also be: a node's own metadata, which leads today, while others may tomorrow.
type Mover interface {
	fs.MetaService
	// Others tells whether there are other nodes that may lead. While there are none there is nothing to wait for: errors are the caller's.
	Others() bool
	// Here tells whether a session is one with this node's own metadata.
	Here(fs.Meta) bool
	// Move returns a session as it is where the leader is.
	Move(s fs.Meta, name string) fs.Meta
}

// reconnecting is a session with a service that may be away for long. Whatever is asked waits until the service is back or the context
// ends, and a session that expired meanwhile is opened anew. What was accepted and may be lost is told once, by Sync.
type reconnecting struct {
	service fs.MetaService
	mover   Mover // service; nil: it is no Mover
	name    string
	log     *slog.Logger

	locks         heldLocks
	failoverToken chan struct{} // holds a token while nobody moves the session; guards next
	next          fs.Meta       // the session where it goes on, until what is owed is proposed there
	reopenToken   chan struct{} // holds a token while nobody opens a session
	closed        atomic.Bool   // nobody waits any more

	mu struct {
		sync.Mutex
		session     fs.Meta
		accepted    uint64 // Txs that were only accepted
		synced      uint64 // as many of those are committed
		changes     uint64 // those without which something would be missing, see announces
		committed   uint64 // as many of these are committed, since something behind them is
		term        uint64 // of the leader that accepted the others: while there is no new one, none is lost
		lost        error
		unconfirmed replay.Queue[struct{}] // accepted by this node, which may lose them when it leads no longer
	}
}

// Lasting opens a session that lasts as long as the caller wants it, however long the service is away. Its name is for people.
func Open(ctx context.Context, service fs.MetaService, name string, log *slog.Logger) (fs.Meta, error) {
	s, err := service.OpenSession(ctx, name)
	if err != nil {
		return nil, err
	}
	l := &reconnecting{service: service, name: name, log: log, reopenToken: make(chan struct{}, 1), failoverToken: make(chan struct{}, 1)}
	l.failoverToken <- struct{}{}
	l.mover, _ = service.(Mover)
	l.reopenToken <- struct{}{}
	l.mu.session = s
	l.mu.term, err = term(ctx, s)
	return l, err
}

func term(ctx context.Context, s fs.Meta) (uint64, error) {
	st, err := s.Status(ctx)
	return st.Term, err
}

func (l *reconnecting) session() fs.Meta {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.session
}

// retry asks the service until it answers.
func retry[T any](ctx context.Context, l *reconnecting, call func(fs.Meta) (T, error)) (T, error) {
	for {
		s := l.session()
		v, err := call(s)
		if err == nil {
			return v, nil
		}
		if err = l.recoverFrom(ctx, s, err); err != nil {
			var none T
			return none, err
		}
	}
}

// recoverFrom does what makes the question worth asking once more, or returns the error to give.
func (l *reconnecting) recoverFrom(ctx context.Context, s fs.Meta, err error) error {
	if l.closed.Load() || l.mover != nil && !l.mover.Others() {
		return err
	}
	switch fs.KindOf(err) {
	case fs.KindUnavailable, fs.KindNotLeader:
		if l.mover != nil && l.mover.Here(s) {
			return l.failOver(ctx, s)
		}
		if ended := fs.Sleep(ctx, retryDelay); ended != nil {
			return fs.E("ask the metadata", fs.KindOf(ended), "", err)
		}
		return nil
	case fs.KindStale:
		return l.reopen(ctx, s)
	}
	return err
}

// reopen replaces a session that the service no longer knows.
func (l *reconnecting) reopen(ctx context.Context, old fs.Meta) error {
	select {
	case <-l.reopenToken:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { l.reopenToken <- struct{}{} }()
	for l.session() == old {
		s, err := l.service.OpenSession(ctx, l.name)
		if err != nil {
			if fs.KindOf(err) == fs.KindStale { // not of ours: nothing to renew
				return err
			}
			if err := l.recoverFrom(ctx, old, err); err != nil {
				return err
			}
			continue
		}
		now, err := term(ctx, s)
		if err != nil {
			if err := l.recoverFrom(ctx, old, err); err != nil {
				return err
			}
			continue
		}
		l.mu.Lock()
		l.mu.session = s
		inDoubt := l.mu.changes - l.mu.committed
		if now == l.mu.term {
			inDoubt = 0
		}
		l.mu.accepted, l.mu.committed, l.mu.term = l.mu.synced, l.mu.changes, now
		if inDoubt > 0 {
			l.mu.lost = fs.Errorf("sync", fs.KindOther, "", "the session ended while changes were on their way (%d): they may be lost", inDoubt)
		}
		l.mu.Unlock()
		l.log.Warn("the session had ended; a new one is open", "changes_in_doubt", inDoubt)
	}
	return nil
}

// Session implements fs.Meta.
func (l *reconnecting) Session() fs.SessionID { return l.session().Session() }

// Close implements fs.Meta. A session that has ended is closed.
func (l *reconnecting) Close(ctx context.Context) error {
	defer l.closed.Store(true)
	err := l.session().Close(ctx)
	if fs.KindOf(err) == fs.KindStale {
		return nil
	}
	return err
}

// Speculate implements fs.Meta.
func (l *reconnecting) Speculate(o fs.SpeculateOptions) fs.Speculation {
	return l.session().Speculate(o)
}
