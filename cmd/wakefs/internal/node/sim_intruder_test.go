//go:build sim

package node

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"net"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/trust"
	"github.com/wakefs/wakefs/fs/wire"
)

// An intruder is a machine that has only a token, and keeps all bytes that it receives. It has a
// session for requests that are well formed, and builds all others from bytes.
type intruder struct {
	fs.Meta
	s       *simulation
	id      *trust.Identity
	service *wire.MetaClient
	conns   map[rawTarget]net.Conn
	dialed  uint64 // the service's connections when conns were last checked

	mu       sync.Mutex
	received []*bytes.Buffer // by connection
}

type rawTarget struct {
	addr  string
	class wire.Class
}

// The numbers of some methods in the protocol.
const (
	methodShardGet    = 2
	methodAdminCall   = 7
	methodAdminStream = 8
	methodClose       = 10
	methodExtents     = 23
	methodStore       = 51
	methodRead        = 52
)

func (s *simulation) newIntruder(token string) *intruder {
	var addrs []string
	for _, x := range s.nodes() {
		addrs = append(addrs, x.addr)
	}
	id, err := trust.Join(s.t.Context(), s.t.TempDir(), addrs[0], token, "intruder")
	s.must("the token is refused", err)
	m := &intruder{s: s, id: id, conns: map[rawTarget]net.Conn{}}
	m.service = wire.NewMetaClient(wire.ClientOptions{Dial: m.dial}, addrs...)
	m.Meta = m.open(fs.SessionMount.Name("intruder:/mnt"))
	return m
}

func (m *intruder) open(name string) (session fs.Meta) {
	m.s.until("the intruder has a session", func() (err error) {
		session, err = m.service.OpenSession(m.s.t.Context(), name)
		return err
	})
	return session
}

func (m *intruder) disconnect() {
	m.service.Close()
	for _, nc := range m.conns {
		_ = nc.Close() // nothing is in flight
	}
}

// disconnectFrom forgets the connections to a node that has restarted.
func (m *intruder) disconnectFrom(addr string) {
	for to, nc := range m.conns {
		if to.addr == addr {
			_ = nc.Close() // it is broken
			delete(m.conns, to)
		}
	}
}

func (m *intruder) dial(ctx context.Context, addr string) (net.Conn, error) {
	nc, err := m.id.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.received = append(m.received, new(bytes.Buffer))
	return recorded{nc, &m.mu, m.received[len(m.received)-1]}, nil
}

// recorded is a connection, above TLS, whose input is kept.
type recorded struct {
	net.Conn
	mu   *sync.Mutex
	kept *bytes.Buffer
}

func (c recorded) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.kept.Write(b[:n])
	return n, err
}

// hasSeen reports whether any marker has arrived since the last call.
func (m *intruder) hasSeen(markers ...[]byte) (seen bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, kept := range m.received {
		for _, marker := range markers {
			seen = seen || bytes.Contains(kept.Bytes(), marker)
		}
		kept.Reset()
	}
	return seen
}

// prefix returns the start of a message of the session.
func (m *intruder) prefix() []byte {
	token := m.Meta.(interface{ Token() []byte }).Token()
	return append(fs.AppendBytes(fs.AppendUint(nil, m.Session()), token), 0)
}

// A rawReply is the last frame of a reply.
type rawReply struct {
	fs.Decoder
	bulk []byte
	ok   bool
	kind fs.Kind // unless ok
}

// send makes one request, for which the node has the given time.
func (m *intruder) send(to rawTarget, method uint16, timeout time.Duration, message, bulk []byte) rawReply {
	const (
		headerLen = 24
		flagError = 2
		flagMore  = 4
	)
	order := binary.LittleEndian
	frame := order.AppendUint32(order.AppendUint32(nil, uint32(len(message))), uint32(len(bulk)))
	frame = append(order.AppendUint16(order.AppendUint32(frame, 1), method), 0, 0)
	frame = append(append(order.AppendUint64(frame, uint64(timeout)), message...), bulk...)
	nc := m.connect(to)
	_, err := nc.Write(frame)
	m.s.must("sending a request", err)

	for {
		head := m.read(nc, headerLen)
		reply := rawReply{ok: head[14]&flagError == 0}
		reply.B = m.read(nc, order.Uint32(head))
		reply.bulk = m.read(nc, order.Uint32(head[4:]))
		if !reply.ok {
			reply.Bytes() // the operation
			reply.kind = fs.Kind(reply.Uint())
		}
		if head[14]&flagMore == 0 {
			return reply
		}
	}
}

func (m *intruder) connect(to rawTarget) net.Conn {
	m.forgetReplaced()
	if m.conns[to] == nil {
		nc, err := m.dial(m.s.t.Context(), to.addr)
		m.s.must("connecting", err)
		_, err = nc.Write(append([]byte(wire.Magic), 1, byte(to.class), 0, 0))
		m.s.must("sending the preamble", err)
		m.read(nc, 8)
		m.conns[to] = nc
	}
	return m.conns[to]
}

// forgetReplaced drops the connections to the metadata if the service has opened a later one. A
// session has one at a time, so the two take turns.
func (m *intruder) forgetReplaced() {
	if m.dialed == m.service.Connections() {
		return
	}

	m.dialed = m.service.Connections()
	for to, nc := range m.conns {
		if to.class == wire.Metadata {
			_ = nc.Close() // the node may have closed it
			delete(m.conns, to)
		}
	}
}

func (m *intruder) read(nc net.Conn, n uint32) []byte {
	b := make([]byte, n)
	_, err := io.ReadFull(nc, b)
	m.s.must("reading a reply", err)
	return b
}

// extents returns the extents of a file and their grants, or nothing if the leader refuses.
func (m *intruder) extents(leader string, ino fs.Ino) (list []fs.Extent, grants []string) {
	request := fs.AppendInt(fs.AppendInt(fs.AppendUint(m.prefix(), ino), 0), fs.MaxSize)
	reply := m.send(rawTarget{leader, wire.Metadata}, methodExtents, time.Minute, request, nil)
	if !reply.ok {
		return nil, nil
	}
	reply.Bytes() // the attributes
	reply.Int()
	list = make([]fs.Extent, reply.Count())
	for i := range list {
		list[i].Decode(&reply.Decoder)
	}
	for range list {
		grants = append(grants, reply.String())
	}
	return list, grants
}

// readStripe asks a node for the bytes of an extent.
func (m *intruder) readStripe(node string, e fs.Extent, grant string) rawReply {
	return m.send(rawTarget{node, wire.Bulk}, methodRead, time.Minute, fs.AppendBytes(e.Append(nil), grant), nil)
}

// store has a node store a stripe.
func (m *intruder) store(node string, data []byte) (st fs.Stripe, ok bool) {
	reply := m.send(rawTarget{node, wire.Bulk}, methodStore, time.Minute, nil, data)
	if reply.ok {
		st.Decode(&reply.Decoder)
	}
	return st, reply.ok
}
