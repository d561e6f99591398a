package wire

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/binary"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Attacher is an optional interface of an fs.MetaService. It lets clients resume sessions that were
// opened through another process, or through this one before a restart.
type Attacher interface {
	// Attach returns a handle for an existing session. Errors: KindStale (no such session),
	// KindNotLeader, KindUnavailable.
	Attach(ctx context.Context, id fs.SessionID) (fs.Meta, error)
}

// lossCounter is an optional interface of an fs.MetaService. Losses counts how often the service
// has lost Txs that it had accepted.
type lossCounter interface{ Losses() uint64 }

// checkLoss fails a connection that predates the service's latest loss. Txs accepted on it may be
// gone, and later requests may depend on them. The client then reconnects and replays its
// unconfirmed Txs first.
func (c *serverConn) checkLoss() error {
	if c.losses == c.server.losses() {
		return nil
	}
	err := unavailable("metadata request", "", errLoss)
	c.fail(err)
	return err
}

var errLoss = errors.New("the node lost accepted transactions; the client must reconnect and replay them")

// ServeMeta registers the metadata service. Requests of one session run concurrently, so Txs whose
// Propose calls overlap may reach the service out of Seq order, within its deduplication window.
func (s *Server) ServeMeta(svc fs.MetaService) {
	t := &sessions{svc: svc, key: s.opts.SessionKey, idle: s.opts.SessionIdle, byID: make(map[fs.SessionID]*servedSession)}
	t.attacher, _ = svc.(Attacher)
	if l, ok := svc.(lossCounter); ok {
		s.losses = l.Losses
	}
	s.register(mOpenSession, handler{class: Metadata, serve: t.open})
	s.register(mSpeculate, handler{class: Metadata, serve: t.speculate})
	for m, serve := range metaHandlers {
		h := handler{class: Metadata}
		switch m {
		case mPropose:
			h.retains = true // the state machine may retain parts of a Tx
		case mChanges, mRecalls, mWaiting, mLock, mTestLock, mRecalledDelegations:
			h.longPoll = true
		}
		h.serve = func(ctx context.Context, r *request) error { return t.serve(ctx, r, serve) }
		s.register(m, h)
	}
}

// tokenLen is the length of a session's token, in bytes.
const tokenLen = 16

// sessions is the table of sessions that this server serves. Sessions outlive connections, so every
// request carries its session's ID and token. replaced.go keeps their requests in order.
type sessions struct {
	svc      fs.MetaService
	attacher Attacher // nil if svc is not an Attacher
	key      []byte
	idle     time.Duration

	mu    sync.Mutex
	byID  map[fs.SessionID]*servedSession
	swept time.Time // when idle sessions were last evicted
}

type servedSession struct {
	meta   fs.Meta
	losses uint64 // loss count of the connection that this entry was created for; immutable
	token  [tokenLen]byte
	used   atomic.Int64 // time of the last use, in Unix ns
	views  views
	main   mainConn
}

// token returns the HMAC by which a client proves that it opened the session.
func (t *sessions) token(id fs.SessionID) [tokenLen]byte {
	mac := hmac.New(sha256.New, t.key)
	var b [8]byte
	binary.BigEndian.PutUint64(b[:], uint64(id))
	mac.Write(b[:])
	return [tokenLen]byte(mac.Sum(nil))
}

func (t *sessions) open(ctx context.Context, r *request) error {
	name := r.d.String()
	if err := r.malformed(); err != nil {
		return err
	}
	if err := r.findScope(); err != nil {
		return err
	}
	if r.scope != nil {
		name = r.scope.SessionName(name)
	}
	m, err := t.svc.OpenSession(ctx, name)
	if err != nil {
		return err
	}
	x := t.add(m, r.conn.losses)
	r.out = fs.AppendUint(r.out, m.Session())
	r.out = fs.AppendBytes(r.out, x.token[:])
	return nil
}

func (t *sessions) add(m fs.Meta, losses uint64) *servedSession {
	x := &servedSession{meta: m, losses: losses, token: t.token(m.Session())}
	now := time.Now()
	x.used.Store(now.UnixNano())
	t.mu.Lock()
	defer t.mu.Unlock()
	t.byID[m.Session()] = x
	if now.Sub(t.swept) > t.idle/4 {
		t.swept = now
		for id, old := range t.byID {
			if now.UnixNano()-old.used.Load() > int64(t.idle) {
				delete(t.byID, id)
			}
		}
	}
	return x
}

func (t *sessions) forget(id fs.SessionID) {
	t.mu.Lock()
	delete(t.byID, id)
	t.mu.Unlock()
}

func stale(id fs.SessionID) error {
	return fs.Errorf("session", fs.KindStale, "", "session %d is unknown to this node", id)
}

// claim authenticates a request and returns its session. After a loss, a client that has
// reconnected to replay its unconfirmed Txs gets a newly attached handle.
func (t *sessions) claim(ctx context.Context, c *serverConn, id fs.SessionID, token []byte) (*servedSession, error) {
	t.mu.Lock()
	x := t.byID[id]
	t.mu.Unlock()
	if x != nil && x.losses > c.losses {
		return nil, c.checkLoss()
	}
	if x == nil || x.losses < c.losses && t.attacher != nil {
		want := t.token(id)
		if t.attacher == nil || subtle.ConstantTimeCompare(token, want[:]) != 1 {
			return nil, stale(id)
		}
		m, err := t.attacher.Attach(ctx, id)
		if err != nil {
			return nil, err
		}
		return t.add(m, c.losses), c.checkLoss()
	}
	if subtle.ConstantTimeCompare(token, x.token[:]) != 1 {
		return nil, stale(id)
	}
	x.used.Store(time.Now().UnixNano())
	return x, nil
}

func (t *sessions) serve(ctx context.Context, r *request, f metaHandler) error {
	x, number, err := t.claimFor(ctx, r)
	if err != nil {
		return err
	}
	m, err := r.confine(x.meta, number)
	if err != nil {
		return err
	}
	if number != 0 {
		return x.views.serve(ctx, number, r, f)
	}
	r.conn.server.noteFileRequest(x.meta, r.head.method)
	err = f(ctx, m, r)
	if lost := r.conn.checkLoss(); lost != nil {
		return lost
	}
	// Clients look for the leader with this request. A former leader still has their sessions, and
	// if it has left the raft group, only its Attacher knows the new one.
	if r.head.method == mTestLock && fs.KindOf(err) == fs.KindUnavailable && t.attacher != nil {
		if _, redirect := t.attacher.Attach(ctx, x.meta.Session()); leaderOf(redirect) != "" {
			return redirect
		}
	}
	if fs.KindOf(err) == fs.KindStale || err == nil && r.head.method == mCloseSession {
		t.forget(x.meta.Session())
	}
	return err
}

// claimFor decodes the session prefix of a request and claims the session.
func (t *sessions) claimFor(ctx context.Context, r *request) (x *servedSession, view uint64, err error) {
	id, token, view := fs.SessionID(r.d.Uint()), r.d.Bytes(), r.d.Uint()
	if err := r.malformed(); err != nil {
		return nil, 0, err
	}
	x, err = t.claim(ctx, r.conn, id, token)
	if err != nil {
		return nil, 0, err
	}
	return x, view, x.main.admit(r)
}

// speculate begins an optimistic transaction, under the view number that the client chose.
func (t *sessions) speculate(ctx context.Context, r *request) error {
	x, number, err := t.claimFor(ctx, r)
	if err != nil {
		return err
	}
	var o fs.SpeculateOptions
	o.Cred.Decode(&r.d)
	o.Chain, o.Time = decodeStrings(&r.d), r.d.Int()
	o.Call = fs.InvocationID(r.d.Uint())
	if err := r.malformed(); err != nil {
		return err
	}
	x.views.add(number, x.meta.Speculate(o))
	return nil
}
