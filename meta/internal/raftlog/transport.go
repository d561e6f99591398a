package raftlog

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/meta/internal/wal"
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
	wal        *wal.Log      // has the data of stubs
	soleVoter  func() bool   // reports whether this node is the only voter
	maxSilence time.Duration // a longer silence resets follower.responsiveSince
	maxAbsence time.Duration // a longer silence resets follower.presentSince
	logger     hclog.Logger

	// Large requests; see piece.go.
	maxQueueing time.Duration // how long one message may occupy a link
	assembler   assembler

	// onEmptyMember is called before raft learns that a member has no log and sends it a snapshot.
	onEmptyMember func() error
	// onLaterTerm is called when a member responds to a single voter with a later term than the
	// voter's.
	onLaterTerm func(term uint64)
	// condition is Log.Condition, and halted is closed when raft no longer responds.
	condition func() (Condition, error)
	halted    <-chan struct{}
	pace      func() time.Duration // of this member's log; see slow.go
	txMemory  int64                // Config.TxMemory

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
	presentSince    time.Time // the same, but short gaps are allowed
	lastResponse    time.Time
	lastIndex       uint64 // its last log index, as of lastResponse
	sendingSnapshot uint64 // the index of the snapshot being sent to it, or 0
	slowInstalls    int    // raft snapshots in a row that it was too slow for; see installTimeout
	window          window // of the link to it

	// As of its last response to a heartbeat.
	condition    Condition     // empty before the first
	pace         time.Duration // of its log, or 0
	txMemory     int64         // its Config.TxMemory, or 0
	commit       uint64        // the commit index when that heartbeat was sent
	lastWritable time.Time     // when its condition was last other than Unwritable
}

// newTransport returns the transport that cfg asks for. Without one, the node has no network.
func newTransport(cfg *Config, members *configTracker, w *wal.Log, log hclog.Logger) *transport {
	t := &transport{
		Transport: cfg.Transport, wal: w, soleVoter: members.soleVoter.Load, lease: &members.lease,
		maxSilence: 4 * cfg.Election, followers: map[raft.ServerID]*follower{}, leaderSince: time.Now(),
		maxAbsence: cfg.Stable, txMemory: cfg.TxMemory, maxQueueing: cfg.Election / 10, logger: log,
	}
	t.preVotes, t.onEmptyMember = map[raft.ServerID]int{}, func() error { return nil }
	t.onLaterTerm, t.condition = func(uint64) {}, func() (Condition, error) { return Fit, nil }
	switch {
	case cfg.Streams != nil:
		t.layer = newStreamLayer(cfg.Streams, cfg.Name)
		if members.shared {
			t.layer.acceptFrom = time.Now().Add(cfg.Election)
		}
		t.lease.length = cfg.Election / 5
		t.Transport = raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
			Stream: t.layer, MaxPool: maxPool, Timeout: dialTimeout, Logger: log,
		})
	case cfg.Transport == nil:
		_, t.Transport = raft.NewInmemTransport(raft.ServerAddress(cfg.Addr))
	}
	return t
}

// setAddresses sets the members' current addresses.
func (t *transport) setAddresses(addresses map[raft.ServerID]raft.ServerAddress) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.addresses = addresses
}

func (t *transport) address(id raft.ServerID, known raft.ServerAddress) raft.ServerAddress {
	t.mu.Lock()
	defer t.mu.Unlock()
	if current := t.addresses[id]; current != "" {
		known = current
	}
	if t.layer != nil {
		return namedAddress(id, known)
	}
	return known
}

// resetFollowers discards all observations. It is called on election.
func (t *transport) resetFollowers() {
	t.mu.Lock()
	defer t.mu.Unlock()
	clear(t.followers)
	t.leaderSince = time.Now()
}

// follower returns what is known about a member, and since when this node has been observing it.
func (t *transport) follower(id raft.ServerID) (f follower, began time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.followers[id]; p != nil {
		f = *p
	}
	return f, t.leaderSince
}

func (t *transport) updateFollower(id raft.ServerID, note func(f *follower)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	f := t.followers[id]
	if f == nil {
		f = &follower{}
		t.followers[id] = f
	}
	note(f)
}

// firstNeeded returns the lowest index that a member needs which is responsive or is receiving a
// snapshot. It returns 0 if there is no such member.
func (t *transport) firstNeeded() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	first := uint64(0)
	for _, f := range t.followers {
		next := f.lastIndex + 1
		if f.sendingSnapshot > 0 {
			next = f.sendingSnapshot + 1
		} else if time.Since(f.lastResponse) > t.maxSilence {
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
//
// It removes the entries beyond maxBatchBytes from req, where raft looks for what it has sent.
func (t *transport) AppendEntries(
	id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	begun, commit := time.Now(), t.quorumIndex()
	capped := *req         // raft reuses req, and a request that has timed out may still refer to it
	if !isHeartbeat(req) { // a heartbeat must not wait for the log's lock
		req.Entries = firstBatch(req.Entries)
		capped.Entries = req.Entries
		capped.LeaderCommitIndex = min(commitIndexFor(req), t.wal.Durable())
	}
	err := t.send(id, to, &capped, resp)
	if err == nil {
		if resp.Success && resp.Term == req.Term {
			t.lease.acknowledge(id, req.Term, begun)
		}
		now := time.Now()
		t.updateFollower(id, func(f *follower) {
			if f.responsiveSince.IsZero() || now.Sub(f.lastResponse) > t.maxSilence {
				f.responsiveSince = now
			}
			if f.presentSince.IsZero() || now.Sub(f.lastResponse) > max(t.maxSilence, t.maxAbsence) {
				f.presentSince = now
			}
			f.lastResponse, f.lastIndex = now, resp.LastLog
			if isHeartbeat(req) {
				f.noteHeartbeat(resp, commit, now)
			}
		})
		switch {
		case resp.Term > req.Term && t.soleVoter():
			// Raft steps down without adopting the term. A single voter asks for no votes, so it
			// would never learn the term, and would be elected and deposed once for each term in
			// between.
			t.onLaterTerm(resp.Term)
		case resp.Term <= req.Term && !resp.Success && resp.LastLog == 0:
			return t.onEmptyMember()
		}
	}
	return err
}

// commitIndexFor returns the commit index that a request may carry. Raft commits a follower's log
// up to that index, although its entries after those of the request may be from a deposed leader.
func commitIndexFor(req *raft.AppendEntriesRequest) uint64 {
	return min(req.LeaderCommitIndex, req.PrevLogEntry+uint64(len(req.Entries)))
}

// AppendEntriesPipeline implements raft.Transport.
func (t *transport) AppendEntriesPipeline(id raft.ServerID, to raft.ServerAddress) (raft.AppendPipeline, error) {
	p, err := t.Transport.AppendEntriesPipeline(id, t.address(id, to))
	if err != nil {
		return nil, err
	}
	return newPipeline(p, t, id, to), nil
}

// quorumIndex returns the last index that raft knows a quorum to have. For a single voter it
// returns 0, so that its non-voters are never throttled: they have the only other copies of its
// commits.
func (t *transport) quorumIndex() uint64 {
	if r := t.raft.Load(); r != nil && !t.soleVoter() {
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
func (t *transport) RequestVote(
	id raft.ServerID, to raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse,
) error {
	return retryStaleConns(func() error { return t.Transport.RequestVote(id, t.address(id, to), req, resp) })
}

// RequestPreVote implements raft.WithPreVote.
func (t *transport) RequestPreVote(
	id raft.ServerID, to raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	defer t.countPreVotes(id, -1)
	if t.countPreVotes(id, 1) > maxPreVotes {
		return errors.New("the member has not responded to the previous pre-vote requests yet")
	}
	return retryStaleConns(func() error { return t.Transport.RequestPreVote(id, t.address(id, to), req, resp) })
}

// maxPreVotes limits the pre-vote requests in flight to one member. Raft begins a round whether or
// not the earlier ones have ended, so on an overloaded machine they would pile up.
const maxPreVotes = 4

func (t *transport) countPreVotes(id raft.ServerID, by int) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.preVotes[id] += by
	return t.preVotes[id]
}

// TimeoutNow implements raft.Transport.
func (t *transport) TimeoutNow(
	id raft.ServerID, to raft.ServerAddress, req *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse,
) error {
	t.lease.waive()
	return retryStaleConns(func() error { return t.Transport.TimeoutNow(id, t.address(id, to), req, resp) })
}

// disconnect closes all connections, which aborts the transfers in progress.
func (t *transport) disconnect() { t.isolate(false) }

// isolate cuts this node off from the other members, or reconnects it.
func (t *transport) isolate(on bool) {
	if t.layer != nil {
		t.layer.disconnect(on)
	}
}

// Close implements raft.WithClose. It may be called twice.
func (t *transport) Close() error {
	if nt, ok := t.Transport.(*raft.NetworkTransport); ok {
		nt.CloseStreams()
	}
	defer t.assembler.reset()
	defer t.disconnect()
	if c, ok := t.Transport.(raft.WithClose); ok {
		return c.Close()
	}
	return nil
}
