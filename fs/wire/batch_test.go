package wire

import (
	"bytes"
	"crypto/tls"
	"io"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// countedConn counts the calls of Write.
type countedConn struct {
	net.Conn
	writes atomic.Int64
}

func (c *countedConn) Write(p []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(p)
}

// TestFramesAreBatchedBelowTLS checks that each frame arrives whole, without waiting for the next,
// and takes one write per deadlinePart.
func TestFramesAreBatchedBelowTLS(t *testing.T) {
	serverConf, clientConf := testTLS(t, true)
	serverConf.SessionTicketsDisabled = true
	near, far := net.Pipe()
	defer near.Close()
	defer far.Close()
	sizes := []int{0, 1, 4 << 10, maxRecord, maxRecord + 1, deadlinePart, deadlinePart + 1, 1 << 20}
	received := make(chan []byte, len(sizes))
	go func() {
		defer close(received)
		in := newLink(tls.Server(far, serverConf), testkit.Patience)
		for {
			h, err := in.readHeader()
			body := make([]byte, h.msg+h.bulk)
			if err != nil || in.readBody(body, nil) != nil {
				return
			}
			received <- body
		}
	}()
	raw := &countedConn{Conn: near}
	nc, err := clientTLS(testContext(t), raw, "localhost:1", clientConf)
	if err != nil {
		t.Fatal(err)
	}
	out := newLink(nc, testkit.Patience)
	send := func(msg, bulk int) int64 {
		t.Helper()
		b := make([]byte, headerLen+msg+bulk)
		if _, err := io.ReadFull(rand.NewChaCha8([32]byte{}), b); err != nil {
			t.Fatal(err)
		}
		raw.writes.Store(0)
		if err := out.write(header{}, b[:headerLen+msg], b[headerLen+msg:]); err != nil {
			t.Fatal(err)
		}
		if got := <-received; !bytes.Equal(got, b[headerLen:]) {
			t.Fatalf("a frame of %d+%d bytes arrived as %d, or changed", msg, bulk, len(got))
		}
		return raw.writes.Load()
	}
	send(1<<20, 0) // more than one batch; afterwards, TLS uses its largest records
	for _, size := range sizes {
		if got, want := send(10, size), max((size+deadlinePart-1)/deadlinePart, 1); got != int64(want) {
			t.Errorf("%d bytes of bulk data took %d writes, want %d", size, got, want)
		}
	}
}
