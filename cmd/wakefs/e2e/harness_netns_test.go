package e2e

import (
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

// netns is a network namespace with only a loopback interface, for nodes that need fixed ports.
// Commands still reach those nodes from outside, through the socket in their data directory.
type netns struct {
	calls chan func() // run by the one thread that is in the namespace
}

// newNetns makes a namespace that lasts until the test ends. It needs root.
func newNetns(t *testing.T) *netns {
	t.Helper()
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
