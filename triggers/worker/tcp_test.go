package worker

import (
	"context"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/internal/testhost"
	"github.com/wakefs/wakefs/triggers/wake"
)

// echoHost has connections without any buffer, to a server that echoes.
type echoHost struct {
	*testhost.Host
	hungUp chan struct{}
}

type pipeConn struct{ net.Conn }

func (pipeConn) CloseWrite() error { return wake.ErrNotSupported }
func (pipeConn) StartTLS() error   { return nil }

func (h echoHost) Dial(context.Context, string) (wake.HostConn, error) {
	near, far := net.Pipe()
	go func() {
		_, _ = io.Copy(far, far)
		close(h.hungUp)
	}()
	return pipeConn{near}, nil
}

func TestConnections(t *testing.T) {
	testkit.Slow(t)
	pool := newPool(t)
	prog := compile(t, `//wake:on arrive /**
package main

import (
	"bytes"
	"io"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

func Handle(c *wake.Context, e wake.Event) error {
	conn, err := c.Dial("echo.test:7")
	if err != nil {
		return err
	}
	switch e.Name {
	case "echo":
		sent, got := bytes.Repeat([]byte("0123456789abcdef"), 1<<16), make([]byte, 1<<20)
		wrote := make(chan error)
		go func() { _, err := conn.Write(sent); wrote <- err }()
		_, err = io.ReadFull(conn, got)
		c.Log(bytes.Equal(sent, got), err, <-wrote, c.Budget().Write-c.Left().Write)
		return nil
	case "deadline":
		conn.SetDeadline(time.Now().Add(10 * time.Millisecond))
	case "closed":
		go conn.Close()
	}
	_, err = conn.Read(make([]byte, 1))
	return err
}
`)
	for _, tt := range []struct {
		name   string
		change func(*wake.Budget)
		want   string
	}{
		{"echo", func(*wake.Budget) {}, "true <nil> <nil> 1048576"},
		{"echo", func(b *wake.Budget) { b.Read-- }, "read budget"},
		{"echo", func(b *wake.Budget) { b.Write-- }, "write budget"},
		{"deadline", func(*wake.Budget) {}, "timeout"},
		{"closed", func(*wake.Budget) {}, "closed"},
		{"silent", func(b *wake.Budget) { b.Wall = 2 * time.Second }, "wall budget"},
	} {
		budget := wake.Budget{CPU: time.Minute, Wall: 3 * time.Minute, Memory: 256 << 20, Read: 1 << 20, Write: 1 << 20, Ops: 2}
		tt.change(&budget)
		host := echoHost{testhost.New(nil), make(chan struct{})}
		out, err := pool.Invoke(t.Context(), prog, wake.Event{Name: tt.name}, 1, budget, host)
		if err != nil || !strings.Contains(out.Output+out.Reason, tt.want) {
			t.Fatalf("%s: %+v, %v; want %q", tt.name, out, err, tt.want)
		}
		if out.Ops > 0 { // it has dialed
			<-host.hungUp
		}
	}
}
