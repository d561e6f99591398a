package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

func init() {
	// talk sends text, and prints the reply.
	actions["talk"] = func(a []string) error {
		c, err := net.Dial("tcp", a[0])
		if err != nil {
			return err
		}
		_, err = io.WriteString(c, a[1])
		err = errors.Join(err, c.(*net.TCPConn).CloseWrite())
		reply, readErr := io.ReadAll(c)
		fmt.Printf("%s", reply)
		return errors.Join(err, readErr)
	}
	// drop sends text on each of 40 connections, and exits at once.
	actions["drop"] = func(a []string) error {
		for range 40 {
			c, err := net.Dial("tcp", a[0])
			if err != nil {
				return err
			}
			if _, err := io.WriteString(c, a[1]); err != nil {
				return err
			}
		}
		return nil
	}
	actions["listen"] = func([]string) error {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return err
		}
		_, err = net.Dial("tcp", l.Addr().String())
		return err
	}
	actions["socket"] = func(a []string) error {
		var domain, kind, protocol int
		if _, err := fmt.Sscan(a[0], &domain, &kind, &protocol); err != nil {
			return err
		}
		_, err := unix.Socket(domain, kind, protocol)
		return err
	}
}

// networkWorld returns a world whose connections lead to accept, in memory.
func networkWorld(t *testing.T, accept func(*waketest.Peer)) *world {
	w := newWorld(t, nil)
	w.launcher.Policy.Loopback, w.Host.Accept, w.call.Dial = true, accept, w.Host.Dial
	return w
}

func withTCP(spec Spec, destinations ...string) Spec {
	spec.TCP = destinations
	return spec
}

func TestNetworkReachesDestinations(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	w := networkWorld(t, func(p *waketest.Peer) {
		got, _ := io.ReadAll(p)
		fmt.Fprintf(p, "%s got %s", p.Address, got)
	})
	all := []string{"a.test:25", "a.test:26", "b.test:25", "localhost:25", "127.255.0.1:25", "192.0.2.7:25", "192.0.2.7:26"}
	read := 0
	for _, destination := range all {
		got := w.ok(withTCP(act("talk", destination, "hello"), append(all, "[2001:db8::1]:25")...))
		if want := destination + " got hello"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		read += len(got)
	}
	if m := w.meter; m.written != 5*len(all) || m.read != read || m.ops < len(all) {
		t.Errorf("charged %+v for %d connections that received %d bytes", *m, len(all), read)
	}
	for _, undeclared := range []string{"b.test:26", "c.test:25", "192.0.2.8:25", "localhost:26"} {
		w.refused(withTCP(act("talk", undeclared, "hello"), all...))
	}
}

func TestNetworkDeliversAfterTheExit(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	var got string
	var open atomic.Int64
	w := networkWorld(t, func(p *waketest.Peer) {
		b, _ := io.ReadAll(p)
		mu.Lock()
		defer mu.Unlock()
		got += string(b)
		open.Add(-1)
	})
	w.call.Dial = func(ctx context.Context, destination string) (wake.HostConn, error) {
		if open.Add(1) > wake.MaxConnections {
			return nil, errors.New("too many connections")
		}
		time.Sleep(20 * time.Millisecond) // so that the program gets ahead
		return w.Host.Dial(ctx, destination)
	}
	w.ok(withTCP(act("drop", "a.test:25", "bye "), "a.test:25"))
	if want := strings.Repeat("bye ", 40); got != want {
		t.Errorf("the server got %q, want %q", got, want)
	}
}

func TestNetworkFailures(t *testing.T) {
	t.Parallel()
	talk := withTCP(act("talk", "a.test:25", "hello"), "a.test:25")
	w := networkWorld(t, nil)
	w.refused(talk) // it must not look like an empty reply

	w.Host.Accept = func(p *waketest.Peer) {
		if got, _ := io.ReadAll(p); len(got) > 0 {
			t.Errorf("%q was sent beyond the budget", got)
		}
	}
	w.meter.maxWritten = 4
	if _, _, err := w.run(talk); !errors.Is(err, errOverBudget) {
		t.Errorf("beyond the budget: %v", err)
	}

	dialing := make(chan struct{})
	w.call.Dial = func(ctx context.Context, _ string) (wake.HostConn, error) {
		close(dialing)
		<-ctx.Done()
		return nil, ctx.Err()
	}
	p, err := w.launcher.Start(&talk, w.call)
	if err != nil {
		t.Fatal(err)
	}
	<-dialing
	p.Kill()
	if _, err := p.Wait(); !errors.Is(err, ErrKilled) {
		t.Errorf("killed while it connects: %v", err)
	}
}

func TestNetworkLoopback(t *testing.T) {
	t.Parallel()
	loopback := func(args ...string) Spec {
		spec := act(args...)
		spec.Loopback = true
		return spec
	}
	if _, _, err := newWorld(t, nil).run(loopback("listen")); err == nil || !strings.Contains(err.Error(), "not allow a loopback network") {
		t.Errorf("on a node that does not allow it: %v", err)
	}
	w := networkWorld(t, nil)
	w.refused(act("listen"))
	w.ok(loopback("listen"))
	machine, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer machine.Close()
	w.refused(loopback("dial", "tcp", encode(machine.Addr().String())))
	w.ok(loopback("socket", fmt.Sprint(unix.AF_UNIX, unix.SOCK_DGRAM, 0)))
	w.ok(loopback("socket", fmt.Sprint(unix.AF_INET, unix.SOCK_STREAM, unix.IPPROTO_TCP)))
	w.ok(loopback("socket", fmt.Sprint(unix.AF_INET, unix.SOCK_DGRAM, 0)))
	for _, family := range []int{unix.AF_INET, unix.AF_INET6} {
		w.refused(act("socket", fmt.Sprint(family, unix.SOCK_DGRAM, 0)))
		w.refused(loopback("socket", fmt.Sprint(family, unix.SOCK_STREAM, unix.IPPROTO_MPTCP)))
		w.refused(loopback("socket", fmt.Sprint(family, unix.SOCK_DGRAM, unix.IPPROTO_UDPLITE)))
		w.refused(loopback("socket", fmt.Sprint(family, unix.SOCK_DGRAM, unix.IPPROTO_ICMP)))
		w.refused(loopback("socket", fmt.Sprint(family, unix.SOCK_SEQPACKET, 0)))
	}
	w.refused(loopback("socket", fmt.Sprint(unix.AF_NETLINK, unix.SOCK_RAW, 0)))
}

// hasIPv6 reports whether the machine has it, and so a sandbox with a network.
func hasIPv6() bool {
	out, err := os.ReadFile("/proc/net/if_inet6")
	return err == nil && len(out) > 0
}

// The sockets of a sandbox are in its own namespace, so none reaches a server on the machine.
func TestNetworkKeepsEveryProtocolInside(t *testing.T) {
	t.Parallel()
	hosts := []string{"127.0.0.1"}
	if hasIPv6() {
		hosts = append(hosts, "::1")
	}
	for _, host := range hosts {
		streams, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
		if err != nil {
			t.Fatal(err)
		}
		defer streams.Close()
		packets, err := net.ListenPacket("udp", net.JoinHostPort(host, "0"))
		if err != nil {
			t.Fatal(err)
		}
		defer packets.Close()

		// The kernel of the sandbox answers that nothing listens.
		const refused = `import sys; from socket import *
for kind, port in (SOCK_STREAM, %d), (SOCK_DGRAM, %d):
    s = socket(AF_INET6 if ":" in "%[3]s" else AF_INET, kind)
    try: s.connect(("%[3]s", port)); s.send(b"x"); s.send(b"x"); s.recv(1, MSG_DONTWAIT)
    except ConnectionRefusedError: continue
    sys.exit(1)`
		w := networkWorld(t, nil)
		spec := w.commandLine("", "python3 -c '"+fmt.Sprintf(refused, streams.Addr().(*net.TCPAddr).Port, packets.LocalAddr().(*net.UDPAddr).Port, host)+"'")
		spec.Loopback = true
		w.ok(spec)
	}
}
