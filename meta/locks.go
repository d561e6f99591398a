package meta

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/locks"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// This file connects the table of file locks to the sessions and the log.

// Lock implements fs.Meta.
func (svc *service) Lock(ctx context.Context, l fs.Lock) error {
	if err := svc.ready(ctx); err != nil {
		return err
	}
	acquires := l.Type == fs.LockRead || l.Type == fs.LockWrite
	if acquires && !l.Again {
		if err := svc.awaitUnmarkedLocks(ctx); err != nil {
			return err
		}
	}
	return svc.n.locks.Set(ctx, svc.session().id, l)
}

// TestLock implements fs.Meta.
func (svc *service) TestLock(ctx context.Context, l fs.Lock) (fs.Lock, error) {
	if err := svc.ready(ctx); err != nil {
		return fs.Lock{}, err
	}
	if l.Type == fs.Unlock { // a client probes for the leader before it reclaims its locks
		return l, nil
	}
	if err := svc.awaitUnmarkedLocks(ctx); err != nil {
		return fs.Lock{}, err
	}
	return svc.n.locks.Test(ctx, svc.session().id, l)
}

// LockAndKeep implements fs.Delegator.
func (svc *service) LockAndKeep(ctx context.Context, l fs.Lock) (fs.DelegationID, error) {
	if err := svc.Lock(ctx, l); err != nil {
		return 0, err
	}
	return svc.n.locks.Delegate(svc.session().id, l.Ino), nil
}

// UpdateDelegations implements fs.Delegator.
func (svc *service) UpdateDelegations(ctx context.Context, updates []fs.DelegationUpdate) ([]bool, error) {
	err := svc.ready(ctx)
	renewed := make([]bool, len(updates))
	for i := 0; err == nil && i < len(updates); i++ {
		renewed[i], err = svc.n.locks.Update(ctx, svc.session().id, &updates[i])
	}
	return renewed, err
}

// RecalledDelegations implements fs.Delegator.
func (svc *service) RecalledDelegations(ctx context.Context, all bool) ([]fs.Delegation, error) {
	if err := svc.ready(ctx); err != nil {
		return nil, err
	}
	return svc.n.locks.Recalled(ctx, svc.session().id, all)
}

// awaitUnmarkedLocks gives mounts time to reclaim the locks that the log does not know of.
func (svc *service) awaitUnmarkedLocks(ctx context.Context) error {
	if err := svc.n.leases.AwaitLockReclaim(ctx); err != nil {
		return err
	}
	if s := svc.session(); s.caching.Load() {
		return svc.n.leases.AwaitOwnReclaim(ctx, s.id)
	}
	return nil
}

// openLocks starts a term of the lock table, with the marks of the previous leaders.
func (n *Node) openLocks(term uint64) error {
	notes, err := state.NotesWithPrefix(n.store, locks.MarkNotes)
	if err != nil {
		return err
	}
	suspended, err := state.SuspendedSessions(n.store)
	if err != nil {
		return err
	}
	in := locks.Inheritance{Notes: notes, Live: n.sessions.ids()}
	for id := range suspended {
		in.Suspended = append(in.Suspended, id)
	}
	n.locks.Open(lockHost{n, term}, in)
	return nil
}

func (n *Node) sweepLockMarks(ctx context.Context) {
	if err := n.locks.Sweep(); err != nil && ctx.Err() == nil {
		n.opts.Logger.Debug("cannot update the records of locked files; retrying", "err", err)
	}
}

// lockHost is the node during one term. It implements locks.Host.
type lockHost struct {
	n    *Node
	term uint64
}

func (h lockHost) Reclaims(id fs.SessionID) bool {
	s := h.n.sessions.get(id)
	return s != nil && s.kind == fs.SessionMount
}

func (h lockHost) Alone(id fs.SessionID) bool {
	return h.n.log.SoleMember() && !h.n.leases.HasOthers(id)
}

func (h lockHost) Store(notes []fs.Op, fences bool) error {
	wait := fs.Committed
	if h.n.log.SoleVoter() && !fences {
		wait = fs.Accepted
	}
	_, err := h.n.propose(h.n.ctx, nil, &fs.Tx{Ops: append(notes, onlyInTerm(h.term))}, wait)
	if fs.KindOf(err) == fs.KindConflict || fs.KindOf(err) == fs.KindCanceled {
		return fs.E("lock", fs.KindUnavailable, h.n.opts.Name, err) // the term is over
	}
	return err
}

func (h lockHost) Revoked(id fs.SessionID, ino fs.Ino) {
	h.n.opts.Logger.Warn("gave the file locks of a silent mount to another", "session", id, "ino", ino)
}
