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

// leaderLease is a time in which nobody else can lead, so that a leader need not ask the others before each read. A member that answers a heartbeat gives
// no vote to anybody else for Options.Election from then on: raft refuses it as long as it knows a leader, and one that was started again, and
// knows none, takes no calls for as long (see streamLayer). So when a majority has answered what was sent at some time, no other node can be elected
// for that long, unless this one votes for it: before it does, it adopts a newer term, and the lease ends with the old one.
//
// The lease is a fifth of that: the clock of a virtual machine that is halted stands still, and when it goes on the rest of the lease is a time in which
// it may tell what is no longer true. A read that finds none asks, and that begins the next one.
//
// All members must have the same Options.Election.
type leaderLease struct {
	length time.Duration             // 0: there are none
	until  atomic.Pointer[time.Time] // nil: there is none

	mu     sync.Mutex
	self   raft.ServerID
	voters []raft.ServerID             // of the newest configuration in the log
	term   uint64                      // that this node has adopted
	acked  map[raft.ServerID]time.Time // when the last call to a member was begun that it answered in this term; nil: there is no lease
	// confirmed is the latest time after which a quorum is known to have followed in this term.
	confirmed time.Time
	advanced  chan struct{} // closed when confirmed advances; nil: no caller waits
}

// valid asks both clocks: the one that is never set stands still while the machine sleeps.
func (l *leaderLease) valid() bool {
	until := l.until.Load()
	if until == nil {
		return false
	}
	now := time.Now()
	return now.Before(*until) && now.Round(0).Before(until.Round(0))
}

// configure begins anew with other voters.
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

// setTerm ends what was promised in earlier terms.
func (l *leaderLease) setTerm(term uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.term, l.acked = term, map[raft.ServerID]time.Time{}
	l.revokeLocked()
}

// waive ends the lease for the rest of the term: a member is asked to take over, and then the others vote for it though they know a leader.
func (l *leaderLease) waive() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acked = nil
	l.revokeLocked()
}

// acknowledge takes note that a member followed this node in a term at some time after a call to it was begun.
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

// confirm waits until a quorum of voters has answered requests of a term that were sent at or after
// a time. It returns false if ctx ends first.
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
