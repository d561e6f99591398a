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

// Streams connects a node with the other members, for raft: it accepts their connections and makes new ones. Addr tells by which address the
// others reach this node.
type Streams interface {
	net.Listener
	// Dial must return when ctx ends. What it returns must not wait for ever for a peer that takes nothing or owes an answer.
	Dial(ctx context.Context, addr string) (net.Conn, error)
}

// streamLayer implements raft.StreamLayer. Each connection begins with the name of the member that it is for, after its length in one byte: at an
// address there may be another node by now, which must not answer in the name of the one that was there, for it has not promised what that one has.
type streamLayer struct {
	net.Listener
	streams    Streams
	name       string    // this member's
	acceptFrom time.Time // before that it takes no calls, see lease

	mu       sync.Mutex
	conns    map[*memberConn]struct{} // that are open
	isolated bool                     // there are to be none
}

func newStreamLayer(s Streams, name string) *streamLayer {
	return &streamLayer{Listener: s, streams: s, name: name, conns: map[*memberConn]struct{}{}}
}

// namedAddress is an address that tells streamLayer.Dial whom it is of. A name has no bar, see Options.validate.
func namedAddress(id raft.ServerID, addr raft.ServerAddress) raft.ServerAddress {
	return raft.ServerAddress(id) + "|" + addr
}

// Dial implements raft.StreamLayer, for addresses that named made.
func (l *streamLayer) Dial(addr raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	name, to, _ := strings.Cut(string(addr), "|")
	nc, err := l.streams.Dial(ctx, to)
	if err != nil {
		return nil, err
	}
	if _, err := nc.Write(append([]byte{byte(len(name))}, name...)); err != nil {
		return nil, errors.Join(err, nc.Close())
	}
	return l.add(&memberConn{Conn: nc, layer: l, verified: true})
}

// add takes note of an open connection.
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

// disconnect ends all connections; with mute there will be no others until it is called without.
func (l *streamLayer) disconnect(mute bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.isolated = mute
	for c := range l.conns {
		_ = c.Conn.Close() // whoever uses it hears of it, and makes a new one
	}
}

// memberConn is a connection with another member.
type memberConn struct {
	net.Conn
	layer    *streamLayer
	verified bool // nothing of the name is still to be read; for the reader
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
			return 0, fmt.Errorf("the connection is for %q, this is %q", name, c.layer.name)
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
