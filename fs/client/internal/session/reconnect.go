package session

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/internal/replay"
)

// retryDelay is the pause between requests to an unreachable service.
const retryDelay = 100 * time.Millisecond

// Mover is a metadata service that runs on this node and may lose leadership to another node.
type Mover interface {
	fs.MetaService
	// Others reports whether any other node can become the leader. If not, retrying is pointless
	// and errors go straight to the caller.
	Others() bool
	// Here reports whether a session talks directly to this node's metadata.
	Here(fs.Meta) bool
	// Move returns the same session, connected to the current leader.
	Move(s fs.Meta, name string) fs.Meta
}

// reconnecting is an fs.Meta that survives outages, session expiry and leader changes.
type reconnecting struct {
	service fs.MetaService
	mover   Mover // service if it is a Mover, otherwise nil
	name    string
	log     *slog.Logger

	locks         heldLocks
	failoverToken chan struct{} // holds a token unless a failover is in progress; guards next
	next          fs.Meta       // the session at the new leader, until replay has finished
	reopenToken   chan struct{} // holds a token unless a session is being opened
	closed        atomic.Bool   // set by Close; stops all retries
	resuming      atomic.Bool   // set during Resume, for which a new session is of no use

	mu struct {
		sync.Mutex
		session   fs.Meta
		accepted  uint64 // Txs that were acknowledged before their commit
		synced    uint64 // how many of those a Sync has confirmed
		changes   uint64 // accepted Txs whose loss would be visible; see OnlyAnnounces
		committed uint64 // how many of those are committed, because a later Tx or Sync is
		term      uint64 // the term that accepted the rest; nothing is lost within one term
		lost      error
		// accepted by this node, which may lose them along with its leadership
		unconfirmed replay.Queue[struct{}]
	}
}

// Open opens a session that lasts until it is closed, however long the service is unreachable. The
// name appears in status output.
func Open(ctx context.Context, service fs.MetaService, name string, log *slog.Logger) (fs.Meta, error) {
	s, err := service.OpenSession(ctx, name)
	if err != nil {
		return nil, err
	}
	r := newReconnecting(service, name, log)
	r.mu.session = s
	r.locks.follow(s)
	r.mu.term, err = term(ctx, s)
	return r, err
}

func newReconnecting(service fs.MetaService, name string, log *slog.Logger) *reconnecting {
	r := &reconnecting{
		service: service, name: name, log: log,
		reopenToken: make(chan struct{}, 1), failoverToken: make(chan struct{}, 1),
	}
	r.failoverToken <- struct{}{}
	r.mover, _ = service.(Mover)
	r.reopenToken <- struct{}{}
	return r
}

func term(ctx context.Context, s fs.Meta) (uint64, error) {
	st, err := s.Status(replay.TermOnly(ctx))
	return st.Term, err
}

func (r *reconnecting) session() fs.Meta {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.session
}

// retry repeats call on the current session until it succeeds, fails permanently, or ctx ends.
func retry[T any](ctx context.Context, r *reconnecting, call func(fs.Meta) (T, error)) (T, error) {
	for {
		s := r.session()
		v, err := call(s)
		if err == nil {
			return v, nil
		}
		if err = r.recoverFrom(ctx, s, err); err != nil {
			var none T
			return none, err
		}
	}
}

// recoverFrom prepares a retry after err by waiting, failing over or reopening the session. It
// returns nil if the caller should retry, and otherwise the error to report.
func (r *reconnecting) recoverFrom(ctx context.Context, s fs.Meta, err error) error {
	if r.closed.Load() || r.mover != nil && !r.mover.Others() {
		return err
	}
	switch fs.KindOf(err) {
	case fs.KindUnavailable, fs.KindNotLeader:
		if r.mover != nil && r.mover.Here(s) {
			return r.failOver(ctx, s)
		}
		if ended := fs.Sleep(ctx, retryDelay); ended != nil {
			return fs.E("metadata request", fs.KindOf(ended), "", err)
		}
		return nil
	case fs.KindStale:
		if !r.resuming.Load() {
			return r.reopen(ctx, s)
		}
	}
	return err
}

// reopen replaces an expired session, and records a loss if accepted Txs are in doubt.
func (r *reconnecting) reopen(ctx context.Context, old fs.Meta) error {
	select {
	case <-r.reopenToken:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { r.reopenToken <- struct{}{} }()
	for r.session() == old {
		s, err := r.service.OpenSession(ctx, r.name)
		if err != nil {
			if fs.KindOf(err) == fs.KindStale { // not about our session, so reopening cannot help
				return err
			}
			if err := r.recoverFrom(ctx, old, err); err != nil {
				return err
			}
			continue
		}
		now, err := term(ctx, s)
		if err != nil {
			if err := r.recoverFrom(ctx, old, err); err != nil {
				return err
			}
			continue
		}
		r.mu.Lock()
		r.mu.session = s
		inDoubt := r.mu.changes - r.mu.committed
		if now == r.mu.term {
			inDoubt = 0
		}
		r.mu.accepted, r.mu.committed, r.mu.term = r.mu.synced, r.mu.changes, now
		if inDoubt > 0 {
			r.mu.lost = fs.Errorf("sync", fs.KindOther, "",
				"the session expired with unconfirmed changes (%d), which may be lost", inDoubt)
		}
		r.mu.Unlock()
		r.log.Warn("the session expired; opened a new one", "changes_in_doubt", inDoubt)
	}
	return nil
}

// Session implements fs.Meta.
func (r *reconnecting) Session() fs.SessionID { return r.session().Session() }

// Close implements fs.Meta. Closing an expired session succeeds.
func (r *reconnecting) Close(ctx context.Context) error {
	defer r.closed.Store(true)
	err := r.session().Close(ctx)
	if fs.KindOf(err) == fs.KindStale {
		return nil
	}
	return err
}

// Speculate implements fs.Meta.
func (r *reconnecting) Speculate(o fs.SpeculateOptions) fs.Speculation {
	return r.session().Speculate(o)
}
