package sandboxinit

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// This file builds the network of a sandbox, which has only a loopback interface. Each destination
// is a socket that listens there, at the destination's own address or at one that /etc/hosts gives
// its name. The node accepts the connections; see relay.go in package command.

// Network is the part of a plan that describes the network.
type Network struct {
	Loopback  bool
	Listeners []Listener
	Hosts     string // lines for /etc/hosts
	// SeemsConnected adds an address besides 127.0.0.1. If getaddrinfo(3) can list the addresses and
	// finds no other, AI_ADDRCONFIG makes it refuse every name for IPv4.
	SeemsConnected bool
}

// A Listener stands for a destination.
type Listener struct {
	Destination string
	Address     [4]byte
	Port        int
}

// build raises the loopback interface, and passes the listening sockets to the node. It returns the
// address families that programs may use.
func (n *Network) build() (families []uint32, err error) {
	if !n.Loopback {
		return nil, nil
	}
	control, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("create a socket: %w", err)
	}
	defer unix.Close(control)
	var s steps
	s.do("raise the loopback interface", func() error {
		request, _ := unix.NewIfreq("lo") // the name is short enough
		request.SetUint16(unix.IFF_UP)
		return unix.IoctlIfreq(control, unix.SIOCSIFFLAGS, request)
	})

	// Asking for a socket would make the kernel load IPv6.
	families = []uint32{unix.AF_INET}
	addresses, _ := os.ReadFile("/proc/net/if_inet6") // a kernel without IPv6 lacks the file
	hasIPv6 := len(addresses) > 0
	if hasIPv6 {
		families = append(families, unix.AF_INET6)
	}

	if n.SeemsConnected {
		s.do("add an address", func() error { return addAddress(control, len(n.Listeners), [4]byte{127, 255, 255, 254}) })
	}

	added := map[[4]byte]bool{}
	for i, l := range n.Listeners {
		if isLoopback := l.Address[0] == 127; !isLoopback && !added[l.Address] {
			added[l.Address] = true
			s.do("add the address of "+l.Destination, func() error { return addAddress(control, i, l.Address) })
		}
		s.do("listen for "+l.Destination, func() error { return l.listen(unix.AF_INET, &unix.SockaddrInet4{Addr: l.Address, Port: l.Port}) })
		if hasIPv6 && l.Address == [4]byte{127, 0, 0, 1} { // curl tries ::1 first for localhost
			s.do("listen for "+l.Destination, func() error { return l.listen(unix.AF_INET6, &unix.SockaddrInet6{Addr: [16]byte{15: 1}, Port: l.Port}) })
		}
	}
	return families, s.err
}

// addAddress gives the loopback interface another address, under a numbered label.
func addAddress(control, label int, address [4]byte) error {
	request, _ := unix.NewIfreq(fmt.Sprint("lo:", label))
	set := func(what uint, value []byte) error {
		return errors.Join(request.SetInet4Addr(value), unix.IoctlIfreq(control, what, request))
	}
	return errors.Join(set(unix.SIOCSIFADDR, address[:]), set(unix.SIOCSIFNETMASK, []byte{255, 255, 255, 255}))
}

// backlog is how many connections the kernel holds until the node accepts them.
const backlog = 64

func (l Listener) listen(family int, at unix.Sockaddr) error {
	fd, err := unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	if err := unix.Bind(fd, at); err != nil {
		return err
	}
	if err := unix.Listen(fd, backlog); err != nil {
		return err
	}
	return Message{Destination: l.Destination}.send(fd)
}
