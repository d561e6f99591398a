package command

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"

	"github.com/wakefs/wakefs/triggers/command/internal/sandboxinit"
)

var (
	localhost = netip.MustParseAddr("127.0.0.1")
	// The addresses of names follow this one.
	namesAfter = netip.MustParseAddr("127.255.0.0")
)

// planNetwork returns the network for canonical destinations. Programs reach one with an IPv6
// address only by a name.
func planNetwork(loopback bool, destinations []string) sandboxinit.Network {
	n := sandboxinit.Network{Loopback: loopback || len(destinations) > 0}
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
		if !addresses[host].Is4() {
			continue
		}

		l := sandboxinit.Listener{Destination: destination, Address: addresses[host].As4(), Port: int(number)}
		isSame := func(other sandboxinit.Listener) bool { return other.Address == l.Address && other.Port == l.Port }
		if !slices.ContainsFunc(n.Listeners, isSame) {
			n.Listeners = append(n.Listeners, l)
		}
	}
	return n
}
