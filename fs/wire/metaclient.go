package wire

import (
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// MetaClient is a remote fs.MetaService. It has two connections: one for ordinary calls and one for
// long polls. It is safe for concurrent use.
//
// Sessions outlive connections: each request carries the session's ID and a token that proves
// ownership. On every new connection the client first replays the unconfirmed Txs (accepted, but
// not known to be committed), in order and with their original Seqs.
type MetaClient struct {
	opts       ClientOptions
	main, poll leaderClient
	dialed     atomic.Uint64 // see Connections

	mu       sync.Mutex
	closed   bool
	sessions map[*metaSession]struct{}
}

// NewMetaClient returns a client for the nodes at addrs: at least one, all serving the same
// metadata. It connects on first use. With several addresses it discovers the leader, and fails
// over when the leader dies or freezes. During a failover, calls fail with KindUnavailable, except
// for Propose and Sync, which retry until their context ends.
func NewMetaClient(o ClientOptions, addrs ...string) *MetaClient {
	if len(addrs) > 1 {
		setDefault(&o.MaxBackoff, maxSearchBackoff)
	}
	c := &MetaClient{opts: o.withDefaults(), sessions: make(map[*metaSession]struct{})}
	c.opts.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		nc, err := o.Dial(ctx, addr)
		if err == nil {
			c.dialed.Add(1)
		}
		return nc, err
	}
	c.main.init(c, c.opts, addrs)
	c.poll.init(c, c.opts, addrs)
	c.main.onConnect = func(ctx context.Context, cc *clientConn) error {
		if err := c.checkLeader(ctx, cc); err != nil {
			return err
		}
		return c.replay(ctx, cc)
	}
	c.poll.onConnect = c.checkLeader
	c.main.onSilence, c.main.canFailOver = c.main.probeOthers, c.main.hasAlternatives
	return c
}

// Connections returns how many connections the client has opened. Each is counted before its first
// response.
func (c *MetaClient) Connections() uint64 { return c.dialed.Load() }

// SetAddrs replaces the addresses of the metadata nodes; there must be at least one. On its own,
// the client only learns of nodes that it is redirected to.
func (c *MetaClient) SetAddrs(addrs ...string) {
	before := c.main.hasAlternatives()
	c.main.setAddrs(addrs)
	c.poll.setAddrs(addrs)
	if cc := c.main.slots[0].cur.Load(); cc != nil && before != c.main.hasAlternatives() {
		cc.rescheduleCheck()
	}
}

// Addr returns the address of the node that the client is connected to, or "". That node was the
// leader when it last responded.
func (c *MetaClient) Addr() string {
	if cc := c.main.anyAlive(); cc != nil {
		return cc.addr
	}
	return ""
}

// errReconnect is the cause when the client closes a connection that may still work.
var errReconnect = fs.E("reconnect", fs.KindUnavailable, "", nil)

// reconnect aborts the calls on the current connection, so that the next call dials a new one.
func (e *leaderClient) reconnect() {
	if cc := e.slots[0].cur.Load(); cc != nil {
		cc.fail(errReconnect)
	}
}

// do is like client.do, but follows redirects to the leader.
func (e *leaderClient) do(ctx context.Context, cl *call, retry bool) error {
	pause := e.opts.Backoff
	for tries := 0; ; tries++ {
		err := e.client.do(ctx, cl, retry)
		// the peer may be partitioned from the quorum
		if fs.KindOf(err) == fs.KindUnavailable && cl.from != nil && e.hasAlternatives() {
			e.abandon(cl.from, "")
		}
		if fs.KindOf(err) != fs.KindNotLeader {
			return err
		}
		if tries == maxRedirects {
			return fs.E(cl.op, fs.KindUnavailable, "", err)
		}
		e.abandon(cl.from, leaderOf(err))
		if backOff(ctx, &pause, e.opts.MaxBackoff) != nil {
			return contextError(cl.op, ctx)
		}
	}
}

// maxRedirects is how many redirects one call follows.
const maxRedirects = 8

// backOff sleeps for *pause and doubles it, up to limit. It fails only if ctx ends.
func backOff(ctx context.Context, pause *time.Duration, limit time.Duration) error {
	d := *pause
	*pause = min(2*d, limit)
	return fs.Sleep(ctx, d)
}

// OpenSession implements fs.MetaService.
func (c *MetaClient) OpenSession(ctx context.Context, name string) (fs.Meta, error) {
	cl := newCall("open session", mOpenSession)
	defer cl.free()
	cl.req = fs.AppendBytes(cl.req, name)
	if err := c.main.do(ctx, cl, true); err != nil { // a duplicate session just expires
		return nil, err
	}
	s := &metaSession{c: c, id: fs.SessionID(cl.d.Uint()), name: name}
	token := cl.d.Bytes()
	if err := cl.decodeErr(); err != nil {
		return nil, err
	}
	s.token = slices.Clone(token)
	s.prefix = prefix(s.id, s.token, 0)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, unavailable("open session", "", errClosed)
	}
	c.sessions[s] = struct{}{}
	return s, nil
}

// prefix returns the bytes that start every message of a session. View 0 is the session itself.
func prefix(id fs.SessionID, token []byte, view uint64) []byte {
	return fs.AppendUint(fs.AppendBytes(fs.AppendUint(nil, id), token), view)
}

// Close closes the connections. Calls in flight fail with KindUnavailable. It does not close the
// sessions, so close them first.
func (c *MetaClient) Close() {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.main.close()
	c.poll.close()
}

func (c *MetaClient) isClosed() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.closed
}

func (c *MetaClient) forget(s *metaSession) {
	c.mu.Lock()
	delete(c.sessions, s)
	c.mu.Unlock()
}

// replay replays the unconfirmed Txs of all sessions on a new connection, before any other call
// uses it.
func (c *MetaClient) replay(ctx context.Context, cc *clientConn) error {
	c.mu.Lock()
	all := make([]*metaSession, 0, len(c.sessions))
	for s := range c.sessions {
		all = append(all, s)
	}
	c.mu.Unlock()
	for _, s := range all {
		if err := s.replay(ctx, cc); err != nil {
			return err
		}
	}
	return nil
}
