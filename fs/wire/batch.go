package wire

import (
	"net"
	"sync/atomic"
)

// Package tls makes one system call per record of 16 KiB, and each may wake the peer. A link
// therefore has the records of a frame collected below TLS, and sent together. With cold sequential
// reads on a client-only mount, it and its three nodes use 17 % less CPU time.

const (
	// maxRecord is the most plaintext in one TLS record, in bytes.
	maxRecord = 16 << 10
	// maxBatch is the most ciphertext that is collected, in bytes. It fits a deadlinePart.
	maxBatch = 2 * deadlinePart
)

// batchConn is a connection below TLS, which serializes the calls of Write.
type batchConn struct {
	net.Conn
	more atomic.Bool // another Write will follow at once
	held *buffer     // what has been collected, or nil
}

// Batched wraps a connection over which TLS will run, so that a Server can send a frame with fewer
// system calls. The connection that the Server gets must lead to it through NetConn methods, like
// that of tls.Conn.
func Batched(nc net.Conn) net.Conn { return &batchConn{Conn: nc} }

// Write implements net.Conn.
func (c *batchConn) Write(p []byte) (int, error) {
	more := c.more.Load()
	if c.held == nil {
		if !more {
			return c.Conn.Write(p)
		}
		c.held = getBuffer(maxBatch)
		c.held.b = c.held.b[:0]
	}
	c.held.b = append(c.held.b, p...)
	if more && len(c.held.b)+2*maxRecord <= maxBatch {
		return len(p), nil
	}
	held := c.held
	c.held = nil
	defer held.free()
	if _, err := c.Conn.Write(held.b); err != nil {
		return 0, err
	}
	return len(p), nil
}

// NetConn returns the underlying connection.
func (c *batchConn) NetConn() net.Conn { return c.Conn }

// underlying returns the first connection of type T among nc and those that it wraps, or nil.
func underlying[T net.Conn](nc net.Conn) (none T) {
	for {
		if found, ok := nc.(T); ok {
			return found
		}
		wrapper, ok := nc.(interface{ NetConn() net.Conn })
		if !ok {
			return none
		}
		nc = wrapper.NetConn()
	}
}

// writeAll writes parts, of which none is empty, to the TLS connection above c. The batch is sent
// with the last record, from within a Write of that connection, so that its Close can interrupt it.
func (c *batchConn) writeAll(above net.Conn, parts [][]byte) error {
	last := parts[len(parts)-1]
	cut := (len(last) - 1) / maxRecord * maxRecord
	parts[len(parts)-1] = last[:cut]
	c.more.Store(true)
	var err error
	for _, p := range parts {
		if err == nil && len(p) > 0 {
			_, err = above.Write(p)
		}
	}
	c.more.Store(false)
	if err == nil {
		_, err = above.Write(last[cut:])
	}
	return err
}
