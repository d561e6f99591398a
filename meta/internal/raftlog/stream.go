package raftlog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Streams accepts and dials the raft connections between members. Addr returns this node's address
// for the others.
type Streams interface {
	net.Listener
	// Dial must return when ctx ends. The connection must time out if the peer stops reading or
	// responding. If it has a method SetTimeout(time.Duration), that must change the timeout.
	Dial(ctx context.Context, addr string) (net.Conn, error)
}

// streamLayer implements raft.StreamLayer. Each connection begins with the name of the intended
// member, preceded by its length in one byte. Another node may have taken over the address, and
// must not respond in place of a member whose log and vote it does not have.
type streamLayer struct {
	net.Listener
	streams    Streams
	name       string    // this member's name
	acceptFrom time.Time // no connection is accepted earlier; see leaderLease

	mu       sync.Mutex
	conns    map[*memberConn]struct{} // the open connections
	isolated bool                     // new connections are refused

	dedicated map[raft.ServerAddress]func(net.Conn) // see dedicate
	serial    int                                   // of the last dedicated address
}

func newStreamLayer(s Streams, name string) *streamLayer {
	return &streamLayer{
		Listener: s, streams: s, name: name, conns: map[*memberConn]struct{}{},
		dedicated: map[raft.ServerAddress]func(net.Conn){},
	}
}

// namedAddress combines a member's name and address for streamLayer.Dial. Names contain no "|".
func namedAddress(id raft.ServerID, addr raft.ServerAddress) raft.ServerAddress {
	return raft.ServerAddress(id) + "|" + addr
}

// bulkAddress returns the alias of a namedAddress for large requests. Raft pools connections by
// address, so these would otherwise take the one of the heartbeats. On the link that they fill, the
// handshakes for a new one can outlast the leader's lease.
func bulkAddress(addr raft.ServerAddress) raft.ServerAddress { return addr + "|bulk" }

// dedicate returns an alias of a namedAddress for which raft has no pooled connection. Until forget
// is called, Dial passes the connections to that alias to prepare.
func (l *streamLayer) dedicate(addr raft.ServerAddress, prepare func(net.Conn)) (alias raft.ServerAddress, forget func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.serial++
	alias = raft.ServerAddress(fmt.Sprintf("%s|%d", addr, l.serial))
	l.dedicated[alias] = prepare
	return alias, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.dedicated, alias)
	}
}

// Dial implements raft.StreamLayer. It takes a namedAddress or an alias of one.
func (l *streamLayer) Dial(addr raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	name, to, _ := strings.Cut(string(addr), "|")
	to, _, _ = strings.Cut(to, "|")
	nc, err := l.streams.Dial(ctx, to)
	if err != nil {
		return nil, err
	}
	if _, err := nc.Write(append([]byte{byte(len(name))}, name...)); err != nil {
		return nil, errors.Join(err, nc.Close())
	}
	l.mu.Lock()
	prepare := l.dedicated[addr]
	l.mu.Unlock()
	if prepare != nil {
		prepare(nc)
	}
	return l.add(&memberConn{Conn: nc, layer: l, verified: true})
}

// add registers an open connection, or closes it if the node is isolated.
func (l *streamLayer) add(c *memberConn) (net.Conn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.isolated {
		return nil, errors.Join(errDiskHangs, c.Conn.Close())
	}
	l.conns[c] = struct{}{}
	return c, nil
}

// Accept implements net.Listener.
func (l *streamLayer) Accept() (net.Conn, error) {
	time.Sleep(time.Until(l.acceptFrom))
	nc, err := l.streams.Accept()
	if err != nil {
		return nil, err
	}
	return l.add(&memberConn{Conn: nc, layer: l})
}

// disconnect closes all connections. With isolate, it also refuses new ones until the next call.
func (l *streamLayer) disconnect(isolate bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.isolated = isolate
	for c := range l.conns {
		_ = c.Conn.Close() // its user gets an error and reconnects
	}
}

// memberConn is a connection with another member.
type memberConn struct {
	net.Conn
	layer    *streamLayer
	verified bool // the name has been checked, or was sent by us; owned by the reader
}

// Read implements net.Conn.
func (c *memberConn) Read(p []byte) (int, error) {
	if !c.verified {
		b := make([]byte, 256)
		if _, err := io.ReadFull(c.Conn, b[:1]); err != nil {
			return 0, err
		}
		name := b[1:][:b[0]]
		if _, err := io.ReadFull(c.Conn, name); err != nil {
			return 0, err
		}
		if string(name) != c.layer.name {
			return 0, fmt.Errorf("the connection is for member %q, but this is %q", name, c.layer.name)
		}
		c.verified = true
	}
	return c.Conn.Read(p)
}

// Close implements net.Conn.
func (c *memberConn) Close() error {
	c.layer.mu.Lock()
	delete(c.layer.conns, c)
	c.layer.mu.Unlock()
	return c.Conn.Close()
}
