package metarouter

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/lifecycle"
	"github.com/wakefs/wakefs/fs/wire"
)

// closeWait is how long a node waits to close sessions that block no other node.
const closeWait = time.Second

// A Fence says whether the cluster has excluded this node; see package fencing.
type Fence interface {
	Done() <-chan struct{}
	Err() error
	ConfirmRemoval(context.Context) error
}

// Sessions opens and closes the metadata sessions of a node.
type Sessions struct {
	router  *Router
	fence   Fence
	waiting func(what string)
	log     *slog.Logger
	closeBy atomic.Pointer[time.Time] // nil until BeginShutdown
}

// NewSessions returns the Sessions of a router. It calls waiting with a description of what it
// waits for whenever no leader is reachable.
func NewSessions(r *Router, fence Fence, waiting func(what string), log *slog.Logger) *Sessions {
	return &Sessions{router: r, fence: fence, waiting: waiting, log: log}
}

// Open is like Await, but the session is closed with g. All sessions of g share one deadline for
// that.
func (m *Sessions) Open(ctx context.Context, g *lifecycle.Group, name string) (fs.Meta, error) {
	s, err := m.Await(ctx, name)
	if err != nil {
		return nil, err
	}
	g.OnClose("a session with the leader", func(ctx context.Context) error {
		if !m.router.Others() {
			return s.Close(ctx)
		}
		ctx, cancel := context.WithDeadline(ctx, g.Deadline(m.CloseDeadline()))
		defer cancel()
		return m.Close(ctx, s)
	})

	m.SuspendPredecessors(ctx, s)
	return s, nil
}

// SuspendPredecessors suspends the sessions of the same name that a single node has left behind in
// a crash. Until they expire, they would hold back their last arrivals and keep all deleted files.
func (m *Sessions) SuspendPredecessors(ctx context.Context, s fs.Meta) {
	if m.router.Others() {
		return
	}
	if err := m.router.local.SuspendPredecessors(ctx, s.Session()); err != nil {
		m.log.Warn("cannot end a session of the previous process; it will expire", "err", err)
	}
}

// BeginShutdown fixes the deadline for all sessions that are still to be closed.
func (m *Sessions) BeginShutdown() {
	by := time.Now().Add(closeWait)
	m.closeBy.Store(&by)
}

// electionWait is how long a leader may be missing before a warning is logged. A normal election
// takes less.
const electionWait = 5 * time.Second

// Await opens a session, which the caller must close. In a cluster it waits until a quorum has
// elected a leader.
func (m *Sessions) Await(ctx context.Context, name string) (s fs.Meta, err error) {
	for warned, began := false, time.Now(); ; {
		if s, err = client.OpenReconnecting(ctx, m.router, name, m.log.With("part", "metadata")); err == nil {
			return s, nil
		}
		// the peers recognize this node and reject it
		if m.router.Others() && fs.KindOf(err) == fs.KindPermission {
			return nil, m.fence.ConfirmRemoval(ctx)
		}
		if !m.router.Others() || fs.KindOf(err) != fs.KindUnavailable && fs.KindOf(err) != fs.KindNotLeader {
			return nil, err
		}
		addrs := strings.Join(addresses(m.router.Nodes()), ", ")
		why := "a quorum of the metadata voters, last seen at " + addrs
		m.waiting(why)
		if !warned && time.Since(began) > electionWait {
			m.log.Warn("waiting for a quorum of the metadata voters", "addrs", addrs, "err", err)
			warned = true
		}
		select {
		case <-m.fence.Done():
			return nil, m.fence.Err()
		default:
		}
		if fs.Sleep(ctx, wire.RedialBackoff) != nil {
			return nil, err
		}
	}
}

// CloseDeadline returns the deadline for closing the sessions of a part that stops now. During
// shutdown it is the same for all parts.
func (m *Sessions) CloseDeadline() time.Time {
	if by := m.closeBy.Load(); by != nil {
		return *by
	}
	return time.Now().Add(closeWait)
}

// Close closes a session. In a cluster, an unreachable leader is not an error: the session then
// expires.
func (m *Sessions) Close(ctx context.Context, s fs.Meta) error {
	if !m.router.Others() {
		return s.Close(ctx)
	}
	// finds the current leader; Close is tried only once, and reports a failure
	_, _ = s.Status(ctx)
	switch err := s.Close(ctx); fs.KindOf(err) {
	case fs.KindUnavailable, fs.KindNotLeader, fs.KindTimeout, fs.KindCanceled, fs.KindPermission:
		return nil
	default:
		return err
	}
}
