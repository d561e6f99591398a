package e2e

import (
	"fmt"
	"os/exec"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
)

// netns is a network namespace with only a loopback interface, for nodes that need fixed ports.
// Commands still reach those nodes from outside, through the socket in their data directory.
type netns struct {
	calls chan func() // run by the one thread that is in the namespace
}

// newNetns makes a namespace that lasts until the test ends. It needs root.
func newNetns(t *testing.T) *netns {
	t.Helper()
	testkit.NeedRoot(t)
	ns := &netns{calls: make(chan func())}
	go func() {
		runtime.LockOSThread() // never unlocked, so the thread runs nothing else
		for f := range ns.calls {
			f()
		}
	}()
	t.Cleanup(func() { close(ns.calls) })
	if err := ns.do(func() error { return unix.Unshare(unix.CLONE_NEWNET) }); err == unix.EPERM {
		t.Skip("needs the right to make a network namespace")
	} else if err != nil {
		t.Fatal(err)
	}
	if err := ns.do(loopbackUp); err != nil {
		t.Fatal(err)
	}
	return ns
}

// do calls f in the namespace, where a process that f starts stays. A nil netns is the test's.
func (ns *netns) do(f func() error) error {
	if ns == nil {
		return f()
	}
	done := make(chan error)
	ns.calls <- func() { done <- f() }
	return <-done
}

// ip runs commands of ip(8) in the namespace.
func (ns *netns) ip(t *testing.T, commands ...string) {
	t.Helper()
	cmd := exec.Command("ip", "-batch", "-")
	cmd.Stdin = strings.NewReader(strings.Join(commands, "\n") + "\n")
	succeed(t, ns.do(func() error {
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("ip %q: %w: %s", commands, err, out)
		}
		return nil
	}))
}

// bridge connects namespaces with each other, and with nothing else.
type bridge struct {
	t  *testing.T
	ns *netns
}

func newBridge(t *testing.T) *bridge {
	t.Helper()
	if _, err := exec.LookPath("ip"); err != nil {
		t.Skip("needs iproute2, which .ci/run installs")
	}
	b := &bridge{t: t, ns: newNetns(t)}
	b.ns.ip(t, "link add br0 type bridge", "link set br0 up")
	return b
}

// attach returns a new namespace at a port of the bridge, and its IP address.
func (b *bridge) attach(port int) (*netns, string) {
	b.t.Helper()
	ns := newNetns(b.t)
	var thread int
	succeed(b.t, ns.do(func() error {
		thread = unix.Gettid()
		return nil
	}))
	b.ns.ip(b.t, fmt.Sprintf("link add p%d type veth peer name eth0 netns %d", port, thread))
	b.connect(port)
	address := fmt.Sprint("10.0.0.", port+1)
	ns.ip(b.t, "addr add "+address+"/24 dev eth0", "link set eth0 up")
	return ns, address
}

// cut silently drops the packets of a port, until connect is called.
func (b *bridge) cut(port int) { b.ns.ip(b.t, fmt.Sprintf("link set p%d nomaster", port)) }

func (b *bridge) connect(port int) { b.ns.ip(b.t, fmt.Sprintf("link set p%d master br0 up", port)) }

func loopbackUp() error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	lo, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	lo.SetUint16(unix.IFF_UP)
	return unix.IoctlIfreq(fd, unix.SIOCSIFFLAGS, lo)
}
