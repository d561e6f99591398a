package raftlog

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/fs"
)

// A node serves a term at most once, and only while raft accepts its entries. Each entry is
// validated against its predecessors, so the log must have no holes. But raft refuses entries
// during a leadership transfer, and continues in the same term if the transfer fails. Hence:
//
//  1. The node stops serving before a transfer begins.
//  2. If a transfer fails, or raft refuses an entry or the first barrier, the node steps down.
//  3. A single goroutine, followLeadership, starts serving and starts transfers.
//
// As a second line of defence, the Host skips an entry whose predecessor is missing.

// followLeadership starts and stops serving as raft's leadership changes, and carries out
// transfers.
func (l *Log) followLeadership() {
	for {
		select {
		case leading := <-l.notify:
			if leading {
				l.transport.resetFollowers()
				l.transport.assembler.reset()
				l.beginTerm()
			} else {
				l.host.Resign(ErrLeaderChanged)
			}
		case done := <-l.transfers:
			done <- l.transfer()
		case <-l.ctx.Done():
			return
		}
	}
}

// beginTerm starts serving once all entries of earlier terms are applied.
func (l *Log) beginTerm() {
	term := l.raft.CurrentTerm()
	if l.raft.State() != raft.Leader {
		return // a stale notification; the next one will say so
	}
	err := l.barrier()
	if err != nil || l.raft.CurrentTerm() != term || l.servedTerm.Load() == term {
		l.cfg.Logger.Info("elected, but cannot serve this term; stepping down", "term", term, "err", err)
		l.gate.StepDown(term)
		return
	}
	if err := l.members.elected(l.raft.GetConfiguration().Configuration()); err != nil {
		l.host.Fail(err)
		return
	}
	if l.stalled.Load() != nil || l.diverged.Load() && !l.SoleVoter() {
		err := l.transfer()
		l.cfg.Logger.Warn("this node's metadata is unfit to serve; another node must lead", "transfer", err)
		return
	}
	if l.full.Load() && !l.SoleVoter() {
		// Heartbeats bring the conditions of the other voters.
		if fs.Sleep(l.ctx, l.cfg.Election/2) != nil || l.raft.State() != raft.Leader || l.raft.CurrentTerm() != term {
			return
		}
		if l.canBeRelieved() {
			l.relieve(l.transfer)
			return
		}
	}
	if !l.prepare(term) {
		return
	}
	l.servedTerm.Store(term)
	if err := l.host.Lead(term); err != nil {
		l.host.Fail(err)
		return
	}
	l.cfg.Logger.Info("metadata leader", "node", l.cfg.Name, "term", term)
}

// barrier waits until all earlier entries are applied. Raft refuses a barrier while a transfer from
// an earlier term still waits for an unreachable member. It is retried for one election timeout,
// during which the other voters receive this node's log and so become able to replace it.
func (l *Log) barrier() error {
	for deadline := time.Now().Add(l.cfg.Election); ; {
		err := l.await(l.raft.Barrier(0))
		if !errors.Is(err, raft.ErrLeadershipTransferInProgress) || time.Now().After(deadline) {
			return err
		}
		if err := fs.Sleep(l.ctx, l.cfg.Election/10); err != nil {
			return err
		}
	}
}

// await returns the outcome of a future, or an error after shutdown. Raft never resolves a future
// that is still queued when it shuts down.
func (l *Log) await(f raft.Future) error {
	done := make(chan error, 1)
	go func() { done <- f.Error() }()
	select {
	case err := <-done:
		return err
	case <-l.halted:
		return raft.ErrRaftShutdown
	}
}

// Append passes an entry to raft without waiting. Either the entry reaches Host.Apply, or the term
// ends.
func (l *Log) Append(data []byte) {
	select {
	case <-l.halted: // raft might queue the entry, and would never resolve its future
		return
	default:
	}

	term := l.servedTerm.Load()
	f := l.raft.ApplyLog(raft.Log{Data: data, Extensions: commitMark(l.host.Applied())}, 0)
	go func() {
		if err := f.Error(); err != nil {
			l.cfg.Logger.Debug("raft did not commit an entry", "term", term, "err", err)
			l.gate.StepDown(term)
		}
	}()
}

// transfer stops serving and asks another voter to lead. Whatever it returns, the term is over for
// this node, unless no other member votes.
func (l *Log) transfer() error {
	term := l.raft.CurrentTerm()
	if l.raft.State() != raft.Leader || l.SoleVoter() {
		return nil
	}
	ctx, cancel := context.WithTimeout(l.ctx, l.cfg.Election)
	defer cancel()
	if err := l.host.Drain(ctx); err != nil {
		l.cfg.Logger.Debug("sessions will replay their last changes to the next leader", "err", err)
	}
	l.host.Resign(ErrLeaderChanged)
	var err error
	if to, ok := l.fitSuccessor(); ok {
		err = l.await(l.raft.LeadershipTransferToServer(to.ID, to.Address))
	} else {
		err = l.await(l.raft.LeadershipTransfer())
	}
	if err != nil {
		l.gate.StepDown(term)
	}
	return err
}

// requestTransfer has followLeadership carry out a transfer, and returns its outcome.
func (l *Log) requestTransfer() error {
	done := make(chan error, 1)
	select {
	case l.transfers <- done:
		return <-done
	case <-l.halted:
		return raft.ErrRaftShutdown
	}
}

// hasSuccessor reports whether this node is raft's leader and another voter is reachable.
func (l *Log) hasSuccessor() bool {
	fit := func(s raft.Server) bool {
		return s.Suffrage == raft.Voter && string(s.ID) != l.cfg.Name && l.responsive(s.ID)
	}
	return l.raft.State() == raft.Leader &&
		slices.ContainsFunc(l.raft.GetConfiguration().Configuration().Servers, fit)
}

// HandOver transfers the leadership, if this node has it and another voter is reachable.
func (l *Log) HandOver() {
	if !l.hasSuccessor() {
		return
	}
	if err := l.requestTransfer(); err != nil {
		l.cfg.Logger.Info("the leadership transfer failed; the voters hold an election", "err", err)
	}
}

// VerifyLeader returns nil if no other node can have led since the call began. Errors:
// ErrNotLeader, those of ctx.
//
// Raft's VerifyLeader is used only to send heartbeats at once. Its own verdict counts non-voters,
// and responses to requests that were sent before the check began.
func (l *Log) VerifyLeader(ctx context.Context) error {
	begun, term := time.Now(), l.servedTerm.Load()
	for l.host.Leads() && l.servedTerm.Load() == term && l.await(l.raft.VerifyLeader()) == nil {
		wait, cancel := context.WithTimeout(ctx, l.cfg.Election/10)
		confirmed := l.members.lease.confirm(wait, term, begun)
		cancel()
		if confirmed || ctx.Err() != nil {
			return ctx.Err()
		}
	}
	return ErrNotLeader
}

// SoleMember reports whether this node is the only member, so that no other node reads its log.
func (l *Log) SoleMember() bool { return l.members.soleMember.Load() }

// SoleVoter reports whether this node is the only voter, so that an entry on its disk is committed.
func (l *Log) SoleVoter() bool { return l.members.soleVoter.Load() }

// HasLease reports whether no other node can lead now, so that VerifyLeader is unnecessary.
func (l *Log) HasLease() bool { return l.SoleVoter() || l.members.lease.valid() }

// Leader returns the leader, if it is known, and the names of all members.
func (l *Log) Leader() (Peer, []string) {
	addr, id := l.raft.LeaderWithID()
	var peers []string
	for _, s := range l.raft.GetConfiguration().Configuration().Servers {
		peers = append(peers, string(s.ID))
	}
	return Peer{string(id), string(addr)}, peers
}

// PreviousLeaderEnd returns the latest time at which another leader, or an earlier process of this
// node, can have served a request. A leader that failed has been out of contact with the electing
// quorum for an election timeout. One that transferred its leadership served until just now.
func (l *Log) PreviousLeaderEnd() time.Time {
	last, now := l.raft.LastContact(), time.Now()
	if last.IsZero() {
		return l.opened
	}
	if old := now.Add(-l.cfg.Election); last.Before(old) {
		return old
	}
	return now
}

// Position returns the current term and the commit index.
func (l *Log) Position() (term, commit uint64) { return l.raft.CurrentTerm(), l.raft.CommitIndex() }
