package link

import (
	"io"
	"net"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/testkit"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newNetwork(t *testing.T) *Network {
	testkit.NeedRoot(t)
	if _, err := exec.LookPath("ip"); err != nil {
		t.Skip("needs iproute2")
	}
	if _, err := os.Stat("/dev/net/tun"); err != nil {
		t.Skip("needs /dev/net/tun")
	}
	n, err := New(2, 1)
	must(t, err)
	t.Cleanup(func() { must(t, n.Close()) })
	return n
}

// connect returns both ends of a TCP connection between two hosts.
func connect(t *testing.T, from, to *Host) (near, far net.Conn) {
	var l net.Listener
	must(t, to.Do(func() (err error) {
		l, err = net.Listen("tcp", to.Addr+":0")
		return err
	}))
	defer l.Close()
	must(t, from.Do(func() (err error) {
		near, err = net.Dial("tcp", l.Addr().String())
		return err
	}))
	far, err := l.Accept()
	must(t, err)
	t.Cleanup(func() {
		near.Close()
		far.Close()
	})
	return near, far
}

func pass(t *testing.T, from, to net.Conn, bytes int) {
	t.Helper()
	sent := make(chan error)
	go func() {
		_, err := from.Write(make([]byte, bytes))
		sent <- err
	}()
	_, err := io.ReadFull(to, make([]byte, bytes))
	must(t, err)
	must(t, <-sent)
}

// A request that a server forwards is delayed twice, and counts once. Requests that are in flight
// together count once too.
func TestRoundTrips(t *testing.T) {
	n := newNetwork(t)
	client, front := connect(t, n.Clients[0], n.Servers[0])
	forward, back := connect(t, n.Servers[0], n.Servers[1])
	n.Set(Shape{ClientRTT: 4 * time.Millisecond, ServerRTT: 2 * time.Millisecond})
	n.Take()
	began := time.Now()
	for range 5 {
		pass(t, client, front, 100)
		pass(t, client, front, 100)
		pass(t, forward, back, 100)
		pass(t, back, forward, 100)
		pass(t, front, client, 100)
	}
	if took := time.Since(began); took < 5*8*time.Millisecond {
		t.Errorf("it took only %v", took)
	}
	c := n.Take()
	if c.RoundTrips != 5 || c.Sent < 1000 || c.Received < 500 || c.AmongServers < 1000 {
		t.Errorf("counted %+v", c)
	}
}

func TestRateLimit(t *testing.T) {
	n := newNetwork(t)
	client, server := connect(t, n.Clients[0], n.Servers[0])
	n.Set(Shape{Mbit: 80})
	began := time.Now()
	pass(t, client, server, 1e6)
	if took := time.Since(began); took < 100*time.Millisecond {
		t.Errorf("1 MB took only %v at 10 MB/s", took)
	}
	if c := n.Take(); c.Sent < 1e6 || c.Received != 0 {
		t.Errorf("counted %+v", c)
	}
}
