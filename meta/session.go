package meta

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/confine"
	"github.com/wakefs/wakefs/meta/internal/gc"
	"github.com/wakefs/wakefs/meta/internal/idalloc"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// session is the in-memory state of a session. It survives when the node loses and regains the
// leadership.
type session struct {
	id       fs.SessionID
	name     string // encodes the kind and a label; see fs.SessionKind.Name
	kind     fs.SessionKind
	lastSeen atomic.Int64 // time of the last KeepAlive or Tx, in ns; only for display
	ended    atomic.Bool  // closed or suspended
	// caching is set once the session has polled for invalidations, here or perhaps at another
	// leader. From then on its reads are tracked.
	caching atomic.Bool
	// fed is the position from which it last read the change feed. It has handled all before that.
	fed atomic.Uint64
	// missedChecks counts the runs of expireSessions since the session was last seen.
	missedChecks atomic.Int32
	seen         confine.Seen // if it has an fs.Scope

	// Guarded by the proposer's lock.
	seq  fs.Seq // of the last Tx
	last *entry // the entry with its last accepted Tx
	lost error  // why an accepted Tx was lost, until Sync has reported it

	alloc idalloc.Allocator
}

func newSession(id fs.SessionID, name string) *session {
	kind, _ := fs.ParseSessionName(name)
	return &session{id: id, name: name, kind: kind}
}

// alive returns KindStale if the session has ended.
func (s *session) alive() error {
	if s.ended.Load() {
		return fs.Errorf("session", fs.KindStale, s.name, "the session has ended")
	}
	return nil
}

// touch records a sign of life.
func (s *session) touch(now int64) {
	s.lastSeen.Store(now)
	s.missedChecks.Store(0)
}

// sessionTable holds the live sessions. Its methods that end in Locked need the proposer's lock.
type sessionTable struct {
	// transition is held while a session is suspended or resumed, and taken before all other locks.
	// Its holder waits for the log, so others must be able to give up.
	transition  *semaphore.Weighted
	suspensions gc.Ages[suspension]

	mu   sync.Mutex
	byID map[fs.SessionID]*session
	// By name, when sessions that expired and have not returned were last seen, in ns.
	expired map[string]int64
}

func (t *sessionTable) init() {
	t.byID, t.expired = map[fs.SessionID]*session{}, map[string]int64{}
}

// reset makes the table agree with the replicated state. Every session counts as seen now, because
// a new leader has no better information.
func (t *sessionTable) reset(infos []fs.SessionInfo, now int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	live := map[fs.SessionID]*session{}
	for _, i := range infos {
		s := t.byID[i.ID]
		if s == nil {
			s = newSession(i.ID, i.Name)
		}
		s.touch(now)
		live[i.ID] = s
	}
	for id, s := range t.byID {
		if live[id] == nil {
			s.ended.Store(true)
		}
	}
	t.byID = live
}

func (t *sessionTable) get(id fs.SessionID) *session {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.byID[id]
}

func (t *sessionTable) add(s *session) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.byID[s.id] = s
	delete(t.expired, s.name)
}

func (t *sessionTable) remove(id fs.SessionID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s := t.byID[id]; s != nil {
		s.ended.Store(true)
		delete(t.byID, id)
	}
}

// recordExpiry remembers an expired session for Node.Mounts.
func (t *sessionTable) recordExpiry(s *session) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.expired[s.name] = s.lastSeen.Load()
}

// ids returns the live sessions.
func (t *sessionTable) ids() []fs.SessionID {
	t.mu.Lock()
	defer t.mu.Unlock()
	out := make([]fs.SessionID, 0, len(t.byID))
	for id := range t.byID {
		out = append(out, id)
	}
	return out
}

// tick counts a missed check for every session, and returns those that have missed more than limit.
func (t *sessionTable) tick(limit int32) []*session {
	t.mu.Lock()
	defer t.mu.Unlock()
	var out []*session
	for _, s := range t.byID {
		if s.missedChecks.Add(1) > limit {
			out = append(out, s)
		}
	}
	return out
}

// stampLocked fills in a Tx's time, session and sequence number, and reports whether it assigned
// the sequence number.
func (t *sessionTable) stampLocked(s *session, tx *fs.Tx, now int64) (assigned bool, err error) {
	if tx.Time == 0 {
		tx.Time = now
	}
	if s == nil {
		tx.Session, tx.Seq = 0, 0
		return false, nil
	}
	if err := s.alive(); err != nil {
		return false, err
	}
	s.touch(now)
	tx.Session = s.id
	if tx.Seq == 0 {
		tx.Seq = s.seq + 1
		return true, nil
	}
	s.seq = max(s.seq, tx.Seq)
	return false, nil
}

// advanceLocked consumes a sequence number that stampLocked has assigned.
func (t *sessionTable) advanceLocked(s *session, seq fs.Seq) {
	if s != nil {
		s.seq = max(s.seq, seq)
	}
}

// setLastEntryLocked records the entry that holds a session's last Tx.
func (t *sessionTable) setLastEntryLocked(s *session, e *entry) {
	if s != nil {
		s.last = e
	}
}

// markLostLocked records the loss of an entry in the sessions of its Txs.
func (t *sessionTable) markLostLocked(e *entry, cause error) {
	for i := range e.txs {
		if s := t.get(e.txs[i].session); s != nil {
			s.lost = cause
		}
	}
}

// OpenSession implements fs.MetaService.
func (n *Node) OpenSession(ctx context.Context, name string) (fs.Meta, error) {
	s, err := n.beginSession(ctx, name)
	if err != nil {
		return nil, err
	}
	return newService(n, s), nil
}

func (n *Node) beginSession(ctx context.Context, name string) (*session, error) {
	res, err := n.propose(ctx, nil, &fs.Tx{Ops: []fs.Op{&fs.OpenSession{Name: name}}}, fs.Committed)
	if err != nil {
		return nil, err
	}
	s := newSession(fs.SessionID(res.Ops[0].ID), name)
	s.touch(n.opts.Clock())
	n.sessions.add(s)
	n.leases.SessionOpened(name)
	return s, nil
}

// Attach returns the service for an existing session, when a client fails over to this node.
// Errors: KindStale (no such session), KindNotLeader, KindUnavailable.
func (n *Node) Attach(ctx context.Context, id fs.SessionID) (fs.Meta, error) {
	s, err := n.findSession(ctx, id)
	if err != nil {
		return nil, err
	}
	if s.kind.Caches() { // its subscription at the previous leader may still seem alive to it
		s.caching.Store(true)
	}
	return newService(n, s), nil
}

// Resume is like Attach, for the session of this node's previous process, whose cache is gone. The
// caller must number its Txs itself.
func (n *Node) Resume(ctx context.Context, id fs.SessionID) (fs.Meta, error) {
	s, err := n.findSession(ctx, id)
	if err != nil {
		return nil, err
	}
	n.leases.SessionResumed(id)
	return newService(n, s), nil
}

// findSession returns a session that is live or was suspended.
func (n *Node) findSession(ctx context.Context, id fs.SessionID) (*session, error) {
	if err := n.leaderCheck.check(ctx); err != nil {
		return nil, err
	}
	info, err := readApplied(n, func(r kv.Reader) (fs.SessionInfo, error) { return state.GetSession(r, id) })
	if errors.Is(err, fs.KindNotFound) {
		return nil, fs.E("attach", fs.KindStale, "", err)
	}
	if err != nil {
		return nil, checkStoreError(n, err)
	}
	return n.resumeSession(ctx, newSession(id, info.Name))
}

// endSession commits the end of a session, and releases its locks, its lease and its orphans.
func (n *Node) endSession(ctx context.Context, id fs.SessionID) error {
	_, err := n.propose(ctx, nil, &fs.Tx{Ops: []fs.Op{&fs.CloseSession{ID: id}}}, fs.Committed)
	if err != nil {
		return err
	}
	n.sessions.remove(id)
	n.txMemory.Abort(id, errors.New("its session has ended"))
	n.locks.ReleaseSession(id)
	n.leases.SessionEnded(id)
	n.reaper.SessionEnded(id)
	return nil
}
