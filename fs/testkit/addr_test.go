package testkit

import (
	"errors"
	"net"
	"net/netip"
	"syscall"
	"testing"
)

// TestAddr: the port stays taken before, between and after the listeners that use it.
func TestAddr(t *testing.T) {
	addr := Addr(t)
	at := netip.MustParseAddrPort(addr)
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(fd)
	for range 2 {
		err := syscall.Bind(fd, &syscall.SockaddrInet4{Addr: at.Addr().As4(), Port: int(at.Port())})
		if !errors.Is(err, syscall.EADDRINUSE) {
			t.Fatalf("bind without SO_REUSEADDR: %v, want EADDRINUSE", err)
		}
		if _, err := net.Dial("tcp", addr); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Fatalf("dial without a listener: %v, want ECONNREFUSED", err)
		}
		l, err := net.Listen("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
