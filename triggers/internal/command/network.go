package command

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"
)

// This file builds the network of a sandbox, which has only a loopback interface. Each destination
// is a socket that listens there, at the destination's own address or at one that /etc/hosts gives
// its name. The node accepts the connections; see relay.go.

// certificates are where the machine keeps the authorities that it trusts. On Red Hat's systems,
// the first has links into the others, which also hold the settings of TLS.
var certificates = []string{
	"/etc/ssl/certs", "/etc/pki/ca-trust", "/etc/pki/tls/certs", "/etc/pki/tls/cert.pem",
	"/etc/pki/tls/openssl.cnf", "/etc/crypto-policies",
}

// network is the part of a plan that describes the network.
type network struct {
	Loopback  bool
	Listeners []listener
	Hosts     string // lines for /etc/hosts
}

// A listener stands for a destination.
type listener struct {
	Destination string
	Address     netip.AddrPort
}

var (
	localhost = netip.MustParseAddr("127.0.0.1")
	// The addresses of names follow this one.
	namesAfter = netip.MustParseAddr("127.255.0.0")
)

// planNetwork returns the network for canonical destinations. Programs have no IPv6, so they reach
// such a destination only by a name.
func planNetwork(loopback bool, destinations []string) network {
	n := network{Loopback: loopback || len(destinations) > 0}
	addresses := map[string]netip.Addr{"localhost": localhost}
	literal := map[netip.Addr]bool{}
	for _, destination := range destinations {
		if at, err := netip.ParseAddrPort(destination); err == nil {
			addresses[at.Addr().String()], literal[at.Addr()] = at.Addr(), true
		}
	}
	last := namesAfter
	for _, destination := range destinations {
		host, port, _ := net.SplitHostPort(destination)
		number, _ := strconv.ParseUint(port, 10, 16)
		if _, known := addresses[host]; !known {
			last = last.Next()
			for literal[last] {
				last = last.Next()
			}
			addresses[host] = last
			n.Hosts += fmt.Sprintf("%s %s\n", last, host)
		}
		at := netip.AddrPortFrom(addresses[host], uint16(number))
		taken := slices.ContainsFunc(n.Listeners, func(l listener) bool { return l.Address == at })
		if at.Addr().Is4() && !taken {
			n.Listeners = append(n.Listeners, listener{destination, at})
		}
	}
	return n
}

// build raises the loopback interface, and passes the listening sockets to the node.
func (n *network) build() error {
	if !n.Loopback {
		return nil
	}
	control, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("create a socket: %w", err)
	}
	defer unix.Close(control)
	var s steps
	s.do("raise the loopback interface", func() error {
		request, _ := unix.NewIfreq("lo") // the name is short enough
		request.SetUint16(unix.IFF_UP)
		return unix.IoctlIfreq(control, unix.SIOCSIFFLAGS, request)
	})
	added := map[netip.Addr]bool{}
	for i, l := range n.Listeners {
		if address := l.Address.Addr(); !address.IsLoopback() && !added[address] {
			added[address] = true
			s.do("add the address of "+l.Destination, func() error { return addAddress(control, i, address) })
		}
		s.do("listen for "+l.Destination, l.listen)
	}
	return s.err
}

// addAddress gives the loopback interface another address, under a numbered label.
func addAddress(control, label int, address netip.Addr) error {
	request, _ := unix.NewIfreq(fmt.Sprint("lo:", label))
	set := func(what uint, value []byte) error {
		return errors.Join(request.SetInet4Addr(value), unix.IoctlIfreq(control, what, request))
	}
	return errors.Join(set(unix.SIOCSIFADDR, address.AsSlice()), set(unix.SIOCSIFNETMASK, []byte{255, 255, 255, 255}))
}

// backlog is how many connections the kernel holds until the node accepts them.
const backlog = 64

func (l listener) listen() error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	if err := unix.Bind(fd, &unix.SockaddrInet4{Addr: l.Address.Addr().As4(), Port: int(l.Address.Port())}); err != nil {
		return err
	}
	if err := unix.Listen(fd, backlog); err != nil {
		return err
	}
	return message{Destination: l.Destination}.send(fd)
}
