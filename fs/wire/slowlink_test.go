//go:build stress

package wire

import (
	"bytes"
	"context"
	"io"
	"net"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
)

// slowLink proxies connections to an address at rate bytes per second in each direction, and
// returns its own address.
func slowLink(t *testing.T, to string, rate int) string {
	// otherwise the kernel buffers megabytes
	small := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUF, 32<<10) })
	}}
	l, err := small.Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	pass := func(to, from net.Conn) {
		defer to.Close()
		b := make([]byte, rate/50)
		for {
			n, err := io.ReadFull(from, b[:1])
			if err == nil {
				var more int
				more, err = from.Read(b[1:])
				n += more
			}
			time.Sleep(time.Duration(n) * time.Second / time.Duration(rate))
			if _, werr := to.Write(b[:n]); err != nil || werr != nil {
				return
			}
		}
	}
	go func() {
		for {
			near, err := l.Accept()
			if err != nil {
				return
			}
			far, err := net.Dial("tcp", to)
			if err != nil {
				_ = near.Close()
				return
			}
			_ = far.(*net.TCPConn).SetReadBuffer(32 << 10)
			go pass(far, near)
			go pass(near, far)
		}
	}()
	return l.Addr().String()
}

// TestSlowLink checks that a shard crosses a slow link in both directions, although the peer sends
// no frame for longer than the ping timeout, and the transfer takes longer than the stall timeout.
//
// It needs the kernel's TCP counters, hence real time, and fails if the relay is kept from running
// for 400 ms.
func TestSlowLink(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	const stall, ping = time.Second, 200 * time.Millisecond
	serveOn(t, l, ServerOptions{Stall: stall}, func(s *Server) { s.ServeShards(oneServer{1, newFakeStore()}, 1) })
	servers := NewServers(ClientOptions{Dial: NetDialer(nil), Ping: ping, Stall: stall, BulkConns: 1},
		[]fs.ServerInfo{{ID: 1, Addr: slowLink(t, l.Addr().String(), 1<<20)}})
	defer servers.Close()
	store, err := servers.Server(1)
	if err != nil {
		t.Fatal(err)
	}
	data, at := bytes.Repeat([]byte("shard"), 300_000), fs.ShardAddr{Stripe: 1}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := store.Put(ctx, at, fs.Owner{}, data); err != nil {
		t.Fatal(err)
	}
	got := make([]byte, len(data))
	if err := store.Get(ctx, at, 0, got); err != nil || !bytes.Equal(got, data) {
		t.Errorf("the shard read back differs: %v", err)
	}
}
