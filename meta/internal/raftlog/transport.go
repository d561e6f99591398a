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

// Transport is a raft.Transport with pre-vote. Without pre-vote, a member that returns from a
// partition would end the leader's term.
type Transport interface {
	raft.Transport
	raft.WithPreVote
}

// dialTimeout is how long connecting to another member may take.
const dialTimeout = 3 * time.Second

// transport wraps a Transport. It sends requests to each member's current address, and records the
// members' responses, which raft does not expose.
type transport struct {
	Transport
	layer      *streamLayer  // beneath Transport; nil for a test's Transport
	lease      *leaderLease  // extended by responses
	durable    func() uint64 // returns the last index that is synced here
	soleVoter  func() bool   // reports whether this node is the only voter
	maxSilence time.Duration // a longer silence resets follower.responsiveSince

	// onEmptyMember is called before raft learns that a member has no log and sends it a snapshot.
	onEmptyMember func() error
	// onLaterTerm is called when a member responds to a single voter with a later term than the
	// voter's.
	onLaterTerm func(term uint64)

	raft atomic.Pointer[raft.Raft] // nil until raft has started

	mu          sync.Mutex
	addresses   map[raft.ServerID]raft.ServerAddress // override those in the configuration
	followers   map[raft.ServerID]*follower
	preVotes    map[raft.ServerID]int // requests in flight
	leaderSince time.Time             // when this node was last elected
}

// follower is what the leader knows of another member.
type follower struct {
	responsiveSince time.Time // it has responded without a gap since then; zero if never
	lastResponse    time.Time
	lastIndex       uint64 // its last log index, as of lastResponse
	sendingSnapshot uint64 // the index of the snapshot being sent to it, or 0
}

// newTransport returns the transport that cfg asks for. Without one, the node has no network.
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

// setAddresses sets the members' current addresses.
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

// resetFollowers discards all observations. It is called on election.
func (l *transport) resetFollowers() {
	l.mu.Lock()
	defer l.mu.Unlock()
	clear(l.followers)
	l.leaderSince = time.Now()
}

// follower returns what is known about a member, and since when this node has been observing it.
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

// firstNeeded returns the lowest index that a member needs which is responsive or is receiving a
// snapshot. It returns 0 if there is no such member.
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

// AppendEntries implements raft.Transport. Heartbeats take this path, and their responses carry the
// length of the member's log.
func (l *transport) AppendEntries(id raft.ServerID, to raft.ServerAddress, q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse) error {
	begun := time.Now()
	capped := *q // raft reuses q, and a request that has timed out may still refer to it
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
			// Raft steps down without adopting the term. A single voter asks for no votes, so it
			// would never learn the term, and would be elected and deposed once for each term in
			// between.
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
	// Raft stays the leader on these responses alone, so they must extend the lease too.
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

// maxPool is how many idle connections to a member raft keeps.
const maxPool = 3

// retryStaleConns retries an idempotent call that fails at once. Raft pools connections, and does
// not notice that the peer has restarted, so without retries a stale connection could fail an
// election.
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

// maxPreVotes limits the pre-vote requests in flight to one member. Raft begins a round whether or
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

// InstallSnapshot implements raft.Transport. The log after the snapshot is retained until the
// member has the snapshot.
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

// disconnect closes all connections, which aborts the transfers in progress.
func (l *transport) disconnect() { l.isolate(false) }

// isolate cuts this node off from the other members, or reconnects it.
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
