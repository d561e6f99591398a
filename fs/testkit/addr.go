package testkit

import (
	"fmt"
	"syscall"
	"testing"
)

// Addr reserves a TCP address on the loopback interface until the test ends. Any process can
// listen there, stop and listen again; while none does, connections are refused.
//
// The reservation is a socket that is bound with SO_REUSEADDR and never listens. Linux then gives
// the port neither to a listener on port 0 nor to an outgoing connection, but accepts an explicit
// bind with SO_REUSEADDR, which is what net.Listen does.
func Addr(t testing.TB) string {
	t.Helper()
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Close(fd) })
	if err := syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		t.Fatal(err)
	}
	bound, err := syscall.Getsockname(fd)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint("127.0.0.1:", bound.(*syscall.SockaddrInet4).Port)
}
