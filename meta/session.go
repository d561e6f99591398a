package meta

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/kv"
	"github.com/wakefs/wakefs/meta/state"
)

// session is what this node keeps in memory of a session. It lives on when the node loses and
// regains the lead.
type session struct {
	id       fs.SessionID
	name     string // encodes the kind and a label; see fs.SessionKind.Name
	kind     fs.SessionKind
	lastSeen atomic.Int64 // ns, of the last KeepAlive or Tx, for people
	ended    atomic.Bool  // closed or expired
	// caching tells that it may keep what it reads, see recall.go.
	caching atomic.Bool
	// missedChecks is how often expireSessions has looked since the session was last heard of.
	missedChecks atomic.Int32

	// Guarded by the proposer.
	seq  fs.Seq // of the last Tx
	last *entry // with the last accepted Tx
	lost error  // an accepted Tx was lost; until Sync has told it

	alloc allocator
}

func newSession(id fs.SessionID, name string) *session {
	kind, _ := fs.ParseSessionName(name)
	return &session{id: id, name: name, kind: kind}
}

// alive is KindStale when the session has ended.
func (s *session) alive() error {
	if s.ended.Load() {
		return fs.Errorf("session", fs.KindStale, s.name, "the session has ended")
	}
	return nil
}

// touch notes that the session lives.
func (s *session) touch(now int64) {
	s.lastSeen.Store(now)
	s.missedChecks.Store(0)
}

// sessionTable knows the sessions.
type sessionTable struct {
	mu      sync.Mutex
	byID    map[fs.SessionID]*session
	expired map[string]int64 // by name, those that have ended by silence, and did not come back: when they were last heard of, ns
}

func (t *sessionTable) init() {
	t.byID, t.expired = map[fs.SessionID]*session{}, map[string]int64{}
}

// reset makes the table agree with the state. Everybody counts as seen now: a new leader
// cannot know better.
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

// addOnce adds a session unless it is known, and returns the one that is.
func (t *sessionTable) addOnce(s *session) *session {
	t.mu.Lock()
	defer t.mu.Unlock()
	if known := t.byID[s.id]; known != nil {
		return known
	}
	t.byID[s.id] = s
	return s
}

func (t *sessionTable) remove(id fs.SessionID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s := t.byID[id]; s != nil {
		s.ended.Store(true)
		delete(t.byID, id)
	}
}

// recordExpiry remembers a session that has ended by silence.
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

// tick returns the sessions that were not heard of at so many looks, this one included.
func (t *sessionTable) tick(looks int32) []*session {
	t.mu.Lock()
	defer t.mu.Unlock()
	var out []*session
	for _, s := range t.byID {
		if s.missedChecks.Add(1) > looks {
			out = append(out, s)
		}
	}
	return out
}

// stampLocked fills in what a Tx lacks and tells whether it gave it a sequence number. The proposer is locked.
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

// advanceLocked takes a sequence number for good. The proposer is locked.
func (t *sessionTable) advanceLocked(s *session, seq fs.Seq) {
	if s != nil {
		s.seq = max(s.seq, seq)
	}
}

// setLastEntryLocked remembers which entry a session's last Tx is in. The proposer is locked.
func (t *sessionTable) setLastEntryLocked(s *session, e *entry) {
	if s != nil {
		s.last = e
	}
}

// markLostLocked notes that an entry's Txs are lost. The proposer is locked.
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

// Attach returns the service as an existing session sees it: for a client that comes to this node
// because it leads now. Errors: KindStale (no such session), KindNotLeader, KindUnavailable.
func (n *Node) Attach(ctx context.Context, id fs.SessionID) (fs.Meta, error) {
	if err := n.leaderCheck.check(ctx); err != nil {
		return nil, err
	}
	s, err := readApplied(n, func(r kv.Reader) (*session, error) {
		info, err := state.GetSession(r, id)
		if err != nil {
			return nil, err
		}
		s := newSession(id, info.Name)
		s.seq, err = state.LastSeq(r, id)
		return s, err
	})
	if errors.Is(err, fs.KindNotFound) {
		return nil, fs.E("attach", fs.KindStale, "", err)
	}
	if err != nil {
		return nil, checkStoreError(n, err)
	}
	s.touch(n.opts.Clock())
	return newService(n, n.sessions.addOnce(s)), nil
}

// endSession closes a session in the state, and forgets what is kept of it in memory.
func (n *Node) endSession(ctx context.Context, id fs.SessionID) error {
	_, err := n.propose(ctx, nil, &fs.Tx{Ops: []fs.Op{&fs.CloseSession{ID: id}}}, fs.Committed)
	if err != nil {
		return err
	}
	n.sessions.remove(id)
	n.locks.ReleaseSession(id)
	n.leases.SessionEnded(id)
	n.reaper.SessionEnded(id)
	return nil
}

// expiryChecks is how often a session is looked at in the time that a silent one lives.
const expiryChecks = 8

// expireSessions looks at every session and ends those that have been silent for too long. It counts its own looks and not the
// time: a node that was stopped for a while, or whose clock was set, has not listened meanwhile.
func (n *Node) expireSessions(ctx context.Context) {
	for _, s := range n.sessions.tick(expiryChecks) {
		if !n.leads() {
			return
		}
		n.opts.Logger.Info("session expired", "session", s.id, "name", s.name)
		if err := n.endSession(ctx, s.id); err != nil {
			n.opts.Logger.Warn("session not closed; retrying", "session", s.id, "err", err)
			return
		}
		n.sessions.recordExpiry(s)
	}
}
