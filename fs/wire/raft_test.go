package wire

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/testkit"
)

// rolePeer is a connection whose peer has a role.
type rolePeer struct {
	net.Conn
	role func() Role
}

func (p rolePeer) Role() Role     { return p.role() }
func (rolePeer) NodeAddr() string { return "" }

type roleListener struct {
	net.Listener
	role func() Role
}

func (l *roleListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	return rolePeer{nc, l.role}, err
}

// TestRaftLayer checks that raft shares the listeners of the other services: in memory, on a socket
// and with TLS.
func TestRaftLayer(t *testing.T) {
	server, client := testTLS(t, true)
	m := NewMemory()
	ml, err := m.Listen("a")
	if err != nil {
		t.Fatal(err)
	}
	sl, err := Listen(t.TempDir()+"/s", nil)
	if err != nil {
		t.Fatal(err)
	}
	tl, err := Listen("127.0.0.1:0", server)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		l    net.Listener
		dial Dialer
	}{{ml, m.Dial}, {sl, NetDialer(nil)}, {tl, NetDialer(client)}} {
		addr := c.l.Addr().String()
		layer := NewRaftLayer(c.dial, addr)
		serveOn(t, c.l, ServerOptions{}, func(s *Server) {
			s.ServeRaft(layer)
			s.Handle("echo", func(_ context.Context, b []byte) ([]byte, error) { return b, nil })
		})
		if layer.Addr().String() != addr {
			t.Errorf("the layer is at %v, not %s", layer.Addr(), addr)
		}
		there, err := layer.Dial(testContext(t), addr)
		if err != nil {
			t.Fatalf("%s: %v", addr, err)
		}
		here, err := layer.Accept()
		if err != nil {
			t.Fatal(err)
		}
		mustWrite(t, there, "entry")
		wantRead(t, here, "entry")
		mustWrite(t, here, "stored")
		wantRead(t, there, "stored")
		admin := NewAdmin(quick(c.dial), addr)
		if b, err := admin.Call(testContext(t), "echo", []byte("x")); err != nil || string(b) != "x" {
			t.Errorf("an admin call on raft's listener: %q, %v", b, err)
		}
		admin.Close()
		if err := here.Close(); err != nil {
			t.Error(err)
		}
		if _, err := there.Read(make([]byte, 1)); err == nil {
			t.Error("the other side is still open")
		}
		if err := layer.Close(); err != nil {
			t.Error(err)
		}
		if _, err := layer.Accept(); !errors.Is(err, net.ErrClosed) {
			t.Errorf("accept after close: %v", err)
		}
	}
}

// TestRaftRole checks that only a node of the cluster may use a raft connection, and only until it
// is revoked.
func TestRaftRole(t *testing.T) {
	m := NewMemory()
	var role atomic.Uint32
	role.Store(uint32(Mount))
	l, err := m.Listen("a")
	if err != nil {
		t.Fatal(err)
	}
	layer := NewRaftLayer(m.Dial, "a")
	defer layer.Close()
	serveOn(t, &roleListener{l, func() Role { return Role(role.Load()) }}, ServerOptions{},
		func(s *Server) { s.ServeRaft(layer) })
	if _, err := layer.Dial(testContext(t), "a"); err == nil || !strings.Contains(err.Error(), "node of the cluster") {
		t.Errorf("a mount as a member: %v", err)
	}
	role.Store(uint32(Owner))
	there, err := layer.Dial(testContext(t), "a")
	if err != nil {
		t.Fatal(err)
	}
	defer there.Close()
	here, err := layer.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer here.Close()
	mustWrite(t, there, "x")
	wantRead(t, here, "x")
	role.Store(uint32(Revoked))
	mustWrite(t, there, "y")
	if n, err := here.Read(make([]byte, 1)); err == nil || n > 0 {
		t.Errorf("read %d bytes from a revoked member, %v", n, err)
	}
}

// TestRaftTimeouts checks that a partitioned peer times out quickly, and that a slow one does not.
func TestRaftTimeouts(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, simulateRaftTimeout)
}

func simulateRaftTimeout(t *testing.T) {
	m := NewMemory()
	l, err := m.Listen("b")
	if err != nil {
		t.Fatal(err)
	}
	layer := NewRaftLayer(m.DialFrom("a"), "a")
	other := NewRaftLayer(m.DialFrom("b"), "b")
	defer other.Close()
	serveOn(t, l, ServerOptions{}, func(s *Server) { s.ServeRaft(other) })
	there, err := layer.Dial(testContext(t), "b")
	if err != nil {
		t.Fatal(err)
	}
	defer there.Close()
	here, err := other.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer here.Close()
	// Deadlines that raft sets are ignored.
	if err := there.SetDeadline(time.Now().Add(-time.Hour)); err != nil {
		t.Fatal(err)
	}
	m.SetFault(func(Write) Fault { return Fault{Delay: 100 * time.Millisecond} })
	mustWrite(t, there, "ask")
	b := make([]byte, 3)
	if _, err := io.ReadFull(here, b); err != nil {
		t.Fatal(err)
	}
	mustWrite(t, here, "yes")
	if _, err := io.ReadFull(there, b); err != nil || string(b) != "yes" {
		t.Fatalf("%q, %v", b, err)
	}
	m.SetFault(nil)
	m.Partition("a", "b", true)
	ended := make(chan error, 2)
	go func() {
		_, err := there.Read(b)
		ended <- err
	}()
	go func() {
		_, err := there.Write(make([]byte, 8<<20)) // more than any buffer
		ended <- err
	}()
	for range 2 {
		var ne net.Error
		if err := <-ended; !errors.As(err, &ne) || !ne.Timeout() {
			t.Errorf("with a partitioned peer: %v", err)
		}
	}
	ctx, cancel := context.WithTimeout(testContext(t), 20*time.Millisecond)
	defer cancel()
	if _, err := layer.Dial(ctx, "b"); err == nil {
		t.Error("connected to a partitioned peer")
	}
}
