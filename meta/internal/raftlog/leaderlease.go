package raftlog

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/meta/internal/membership"
)

// leaderLease tracks the period in which no other node can be elected, so that the leader can serve
// reads without a round trip.
//
// A member that accepts a heartbeat grants no vote to another node for Config.Election. Raft
// refuses votes while it knows a leader, and a restarted member, which knows none, accepts no
// connections for that long (streamLayer.acceptFrom). So once a quorum has accepted requests sent
// at time t, no other node can be elected before t+Election, unless the leader votes for it. To do
// so it first adopts a new term, which ends the lease.
//
// The lease lasts only a fifth of Election. The clock of a paused virtual machine stands still, so
// after resuming, the leader may serve stale reads for the rest of its lease. A read that finds no
// valid lease calls Log.VerifyLeader, which starts the next one.
//
// All members must have the same Config.Election.
type leaderLease struct {
	length time.Duration             // 0 disables leases
	until  atomic.Pointer[time.Time] // nil if there is no lease

	mu     sync.Mutex
	self   raft.ServerID
	voters []raft.ServerID // from the newest configuration in the log
	term   uint64          // the term that this node has adopted
	// acked holds, for each member, when the latest request that it accepted in this term was sent.
	// It is nil if the lease is waived.
	acked map[raft.ServerID]time.Time
	// confirmed is the latest time after which a quorum is known to have followed in this term.
	confirmed time.Time
	advanced  chan struct{} // closed when confirmed advances; nil if no caller waits
}

// valid reports whether the lease is in effect. It checks the wall clock too, because the monotonic
// clock stands still while the machine is suspended.
func (l *leaderLease) valid() bool {
	until := l.until.Load()
	if until == nil {
		return false
	}
	now := time.Now()
	return now.Before(*until) && now.Round(0).Before(until.Round(0))
}

// configure sets the voters, and revokes the lease.
func (l *leaderLease) configure(conf raft.Configuration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.voters = l.voters[:0]
	for _, s := range conf.Servers {
		if s.Suffrage == raft.Voter {
			l.voters = append(l.voters, s.ID)
		}
	}
	l.revokeLocked()
}

func (l *leaderLease) revokeLocked() {
	l.confirmed = time.Time{}
	l.until.Store(nil)
}

// setTerm adopts a term, and discards the acknowledgements of earlier ones.
func (l *leaderLease) setTerm(term uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.term, l.acked = term, map[raft.ServerID]time.Time{}
	l.revokeLocked()
}

// waive revokes the lease for the rest of the term. It is called for a leadership transfer, in
// which members vote for the successor although they know a leader.
func (l *leaderLease) waive() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acked = nil
	l.revokeLocked()
}

// acknowledge records that a member has accepted a request of a term that was sent at begun.
func (l *leaderLease) acknowledge(id raft.ServerID, term uint64, begun time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if term != l.term || l.acked == nil || !slices.Contains(l.voters, l.self) {
		return
	}
	l.acked[id] = latest(l.acked[id], begun)
	var others []time.Time
	for _, v := range l.voters {
		if v != l.self {
			others = append(others, l.acked[v])
		}
	}
	need := membership.Quorum(len(l.voters)) - 1
	if need == 0 {
		return
	}
	slices.SortFunc(others, time.Time.Compare)
	t := others[len(others)-need]
	if !t.After(l.confirmed) {
		return
	}
	l.confirmed = t
	if l.advanced != nil {
		close(l.advanced)
		l.advanced = nil
	}
	if l.length > 0 {
		t = t.Add(l.length)
		l.until.Store(&t)
	}
}

// confirm waits until a quorum has accepted requests of a term that were sent at or after since. It
// returns false if ctx ends first.
func (l *leaderLease) confirm(ctx context.Context, term uint64, since time.Time) bool {
	for {
		l.mu.Lock()
		alone := len(l.voters) == 1 && l.voters[0] == l.self
		ok := l.term == term && (alone || !l.confirmed.Before(since))
		if l.advanced == nil {
			l.advanced = make(chan struct{})
		}
		advanced := l.advanced
		l.mu.Unlock()
		if ok {
			return true
		}
		select {
		case <-advanced:
		case <-ctx.Done():
			return false
		}
	}
}
