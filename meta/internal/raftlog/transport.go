package raftlog

import (
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// Transport is a raft.Transport with pre-vote, without which a node that was away ends the leader's term when it comes back.
type Transport interface {
	raft.Transport
	raft.WithPreVote
}

// dialTimeout is how long connecting to another member may take.
const dialTimeout = 3 * time.Second

// transport is the transport that raft sees. It sends what is for a member to the address that this has today, and takes note of how the others
// are when they answer the leader: raft itself does not tell.
type transport struct {
	Transport
	layer      *streamLayer  // beneath Transport; nil: it has its own way
	lease      *leaderLease  // that answers prolong
	durable    func() uint64 // the last entry that is safe on this node
	soleVoter  func() bool   // nobody else votes
	maxSilence time.Duration // a silence that counts as one, see follower.since

	// onEmptyMember is called before raft learns that a member has no log, and sends it a snapshot.
	onEmptyMember func() error
	// onLaterTerm is called when a member responds to a sole voter with a later term than the voter's.
	onLaterTerm func(term uint64)

	raft atomic.Pointer[raft.Raft] // that uses this; nil: it is being started

	mu          sync.Mutex
	addresses   map[raft.ServerID]raft.ServerAddress // that are known better than from raft's configuration
	followers   map[raft.ServerID]*follower
	preVotes    map[raft.ServerID]int // requests under way
	leaderSince time.Time             // of leading
}

// follower is what the leader knows of another member.
type follower struct {
	responsiveSince time.Time // it has answered again and again since then; zero: it never did
	lastResponse    time.Time // it answered last
	lastIndex       uint64    // the index of the last entry that it had then
	sendingSnapshot uint64    // the index of the snapshot that is on its way to it; 0: none is
}

// newTransport makes the transport of a node as its options have it. A lone voter needs none.
func newTransport(o *Config, company *configTracker, durable func() uint64, log hclog.Logger) *transport {
	l := &transport{Transport: o.Transport, durable: durable, soleVoter: company.soleVoter.Load, lease: &company.lease, maxSilence: 4 * o.Election, followers: map[raft.ServerID]*follower{}, leaderSince: time.Now()}
	l.preVotes, l.onEmptyMember = map[raft.ServerID]int{}, func() error { return nil }
	l.onLaterTerm = func(uint64) {}
	switch {
	case o.Streams != nil:
		l.layer = newStreamLayer(o.Streams, o.Name)
		if company.shared {
			l.layer.acceptFrom = time.Now().Add(o.Election)
		}
		l.lease.length = o.Election / 5
		l.Transport = raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{Stream: l.layer, MaxPool: maxPool, Timeout: dialTimeout, Logger: log})
	case o.Transport == nil:
		_, l.Transport = raft.NewInmemTransport(raft.ServerAddress(o.Addr))
	}
	return l
}

// setAddresses sets today's addresses.
func (l *transport) setAddresses(addresses map[raft.ServerID]raft.ServerAddress) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.addresses = addresses
}

func (l *transport) address(id raft.ServerID, known raft.ServerAddress) raft.ServerAddress {
	l.mu.Lock()
	defer l.mu.Unlock()
	if a := l.addresses[id]; a != "" {
		known = a
	}
	if l.layer != nil {
		return namedAddress(id, known)
	}
	return known
}

// resetFollowers begins to take notes anew.
func (l *transport) resetFollowers() {
	l.mu.Lock()
	defer l.mu.Unlock()
	clear(l.followers)
	l.leaderSince = time.Now()
}

// follower returns what is known of a member, and since when this node could know.
func (l *transport) follower(id raft.ServerID) (f follower, began time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if p := l.followers[id]; p != nil {
		f = *p
	}
	return f, l.leaderSince
}

func (l *transport) updateFollower(id raft.ServerID, note func(f *follower)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f := l.followers[id]
	if f == nil {
		f = &follower{}
		l.followers[id] = f
	}
	note(f)
}

// firstNeeded is the first index that some member will ask for who answers, or is being sent a snapshot; 0: none will.
func (l *transport) firstNeeded() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	first := uint64(0)
	for _, f := range l.followers {
		next := f.lastIndex + 1
		if f.sendingSnapshot > 0 {
			next = f.sendingSnapshot + 1
		} else if time.Since(f.lastResponse) > l.maxSilence {
			continue
		}
		if first == 0 || next < first {
			first = next
		}
	}
	return first
}

// AppendEntries implements raft.Transport. Heartbeats come this way, and their answers tell how long the peer's log is.
func (l *transport) AppendEntries(id raft.ServerID, to raft.ServerAddress, q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse) error {
	begun := time.Now()
	capped := *q // raft uses q again, and an answer that came too late may be about it still
	capped.LeaderCommitIndex = min(q.LeaderCommitIndex, l.durable())
	err := l.Transport.AppendEntries(id, l.address(id, to), &capped, a)
	if err == nil {
		if a.Success && a.Term == q.Term {
			l.lease.acknowledge(id, q.Term, begun)
		}
		now := time.Now()
		l.updateFollower(id, func(f *follower) {
			if f.responsiveSince.IsZero() || now.Sub(f.lastResponse) > l.maxSilence {
				f.responsiveSince = now
			}
			f.lastResponse, f.lastIndex = now, a.LastLog
		})
		switch {
		case a.Term > q.Term && l.soleVoter():
			// Raft steps down without adopting the term. A sole voter asks for no votes, so it
			// would never learn it, and be elected and deposed once for each term in between.
			l.onLaterTerm(a.Term)
		case a.Term <= q.Term && !a.Success && a.LastLog == 0:
			return l.onEmptyMember()
		}
	}
	return err
}

// AppendEntriesPipeline implements raft.Transport.
func (l *transport) AppendEntriesPipeline(id raft.ServerID, to raft.ServerAddress) (raft.AppendPipeline, error) {
	p, err := l.Transport.AppendEntriesPipeline(id, l.address(id, to))
	if err != nil {
		return nil, err
	}
	// Raft stays the leader on these responses alone, so they must confirm its reads too.
	followed := func(term uint64, sent time.Time) { l.lease.acknowledge(id, term, sent) }
	return newPipeline(p, l.durable, l.spread, followed), nil
}

// spread is the last entry that a majority of several voters has, as far as raft has heard. What a lone voter has committed its copies need at once.
func (l *transport) spread() uint64 {
	if r := l.raft.Load(); r != nil && !l.soleVoter() {
		return r.CommitIndex()
	}
	return 0
}

// maxPool is how many connections to a member raft keeps for later.
const maxPool = 3

// retryStaleConns makes a call that may be made twice. Raft keeps connections, and does not see that the peer was started again since: then the call
// fails at once, and with it an election would.
func retryStaleConns(call func() error) error {
	var err error
	for begun, i := time.Now(), 0; i <= maxPool && time.Since(begun) < 100*time.Millisecond; i++ {
		if err = call(); err == nil {
			return nil
		}
	}
	return err
}

// RequestVote implements raft.Transport.
func (l *transport) RequestVote(id raft.ServerID, to raft.ServerAddress, q *raft.RequestVoteRequest, a *raft.RequestVoteResponse) error {
	return retryStaleConns(func() error { return l.Transport.RequestVote(id, l.address(id, to), q, a) })
}

// RequestPreVote implements raft.WithPreVote.
func (l *transport) RequestPreVote(id raft.ServerID, to raft.ServerAddress, q *raft.RequestPreVoteRequest, a *raft.RequestPreVoteResponse) error {
	defer l.countPreVotes(id, -1)
	if l.countPreVotes(id, 1) > maxPreVotes {
		return errors.New("the member has not answered the last pre-vote requests yet")
	}
	return retryStaleConns(func() error { return l.Transport.RequestPreVote(id, l.address(id, to), q, a) })
}

// maxPreVotes bounds the pre-vote requests that wait for one member. Raft begins a round whether or
// not the earlier ones have ended, so on an overloaded machine they would pile up.
const maxPreVotes = 4

func (l *transport) countPreVotes(id raft.ServerID, by int) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.preVotes[id] += by
	return l.preVotes[id]
}

// TimeoutNow implements raft.Transport.
func (l *transport) TimeoutNow(id raft.ServerID, to raft.ServerAddress, q *raft.TimeoutNowRequest, a *raft.TimeoutNowResponse) error {
	l.lease.waive()
	return retryStaleConns(func() error { return l.Transport.TimeoutNow(id, l.address(id, to), q, a) })
}

// InstallSnapshot implements raft.Transport. The log behind the snapshot is kept until the member has it.
func (l *transport) InstallSnapshot(id raft.ServerID, to raft.ServerAddress, q *raft.InstallSnapshotRequest, a *raft.InstallSnapshotResponse, data io.Reader) error {
	l.updateFollower(id, func(f *follower) { f.sendingSnapshot = q.LastLogIndex })
	err := l.Transport.InstallSnapshot(id, l.address(id, to), q, a, data)
	l.updateFollower(id, func(f *follower) {
		f.sendingSnapshot = 0
		if err == nil && a.Success {
			f.lastIndex = max(f.lastIndex, q.LastLogIndex)
		}
	})
	return err
}

// disconnect ends what is under way: see snapshotStore.stalled.
func (l *transport) disconnect() { l.isolate(false) }

// isolate cuts this node off from the others, or no longer.
func (l *transport) isolate(on bool) {
	if l.layer != nil {
		l.layer.disconnect(on)
	}
}

// Close implements raft.WithClose. It may be called twice.
func (l *transport) Close() error {
	if t, ok := l.Transport.(*raft.NetworkTransport); ok {
		t.CloseStreams()
	}
	defer l.disconnect()
	if c, ok := l.Transport.(raft.WithClose); ok {
		return c.Close()
	}
	return nil
}
