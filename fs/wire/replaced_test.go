package wire

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// cutConn is a connection whose writes stay in the sender's kernel while the network is cut, even
// after it is closed.
type cutConn struct {
	net.Conn
	cut    atomic.Bool
	unsent chan []byte
}

func (c *cutConn) Write(b []byte) (int, error) {
	if !c.cut.Load() {
		return c.Conn.Write(b)
	}
	c.unsent <- append([]byte(nil), b...)
	return len(b), nil
}

func (c *cutConn) Close() error {
	if c.cut.Load() {
		return nil
	}
	return c.Conn.Close()
}

// TestLateRequestOfReplacedConnection delivers a Tx that its client has given up, after that client
// has gone on over a new connection.
func TestLateRequestOfReplacedConnection(t *testing.T) {
	for name, next := range map[string]func(context.Context, fs.Meta) error{
		"a Tx": func(ctx context.Context, s fs.Meta) error {
			_, err := s.Propose(ctx, create("later"), fs.Committed)
			return err
		},
		"a lock": func(ctx context.Context, s fs.Meta) error {
			return s.Lock(ctx, fs.Lock{Ino: 2, Type: fs.LockAcknowledge})
		},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) { deliverLate(t, next) })
		})
	}
}

func deliverLate(t *testing.T, next func(context.Context, fs.Meta) error) {
	svc := newFakeService()
	m, _, _ := memoryMeta(t, svc)
	first := &cutConn{unsent: make(chan []byte, 100)}
	c := NewMetaClient(quick(func(ctx context.Context, addr string) (net.Conn, error) {
		nc, err := m.DialFrom("mount")(ctx, addr)
		if err != nil || first.Conn != nil {
			return nc, err
		}
		first.Conn = nc
		return first, nil
	}), "meta")
	defer c.Close()
	s, err := c.OpenSession(t.Context(), "mount")
	if err != nil {
		t.Fatal(err)
	}
	defer first.Conn.Close()

	first.cut.Store(true)
	ctx, giveUp := context.WithCancel(t.Context())
	go func() { _, _ = s.Propose(ctx, create("given up"), fs.Committed) }() // it is canceled
	late := <-first.unsent
	giveUp()
	synctest.Wait()
	c.main.reconnect()
	if err := next(t.Context(), s); err != nil {
		t.Fatal(err)
	}

	before := len(svc.effects())
	_, _ = first.Conn.Write(late) // the server may have closed it
	synctest.Wait()
	if effects := svc.effects(); len(effects) != before {
		t.Errorf("the effects are %v", effects)
	}
}
