package script

import (
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
)

// maxDestinations limits Spec.TCP. Each is a listening socket in the sandbox of a program.
const maxDestinations = 32

// ParseDestination checks a HOST:PORT to connect to, and returns its canonical form, in which equal
// destinations are equal strings.
func ParseDestination(s string) (string, error) {
	host, port, err := net.SplitHostPort(strings.ToLower(s))
	if err != nil {
		return "", fmt.Errorf("%q is not a host and a port, such as db.example.com:5432", s)
	}
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil || number == 0 {
		return "", fmt.Errorf("%q has no port from 1 to 65535", s)
	}
	if address, err := netip.ParseAddr(host); err == nil {
		address = address.Unmap()
		if address.Zone() != "" || address.IsUnspecified() || address.IsMulticast() {
			return "", fmt.Errorf("%q is not the address of one machine", s)
		}
		return netip.AddrPortFrom(address, uint16(number)).String(), nil
	}
	if strings.Contains(host, "*") {
		return "", fmt.Errorf("%q is too broad; name each host", s)
	}
	// Resolvers take a name such as 127.1 for an address.
	numeric := strings.Trim(host, "0123456789.") == ""
	if len(host) > 253 || numeric || !hostName.MatchString(host) {
		return "", fmt.Errorf("%q has no valid host name (write an internationalized name in its xn-- form)", s)
	}
	return fmt.Sprintf("%s:%d", host, number), nil
}

// allowTCP parses the destinations of //wake:allow tcp HOST:PORT….
func (d *directives) allowTCP(destinations []word) {
	for _, a := range destinations {
		destination, err := ParseDestination(a.text)
		switch {
		case err != nil:
			d.errorf(a.pos, "%v", err)
		case len(d.spec.TCP) == maxDestinations:
			d.errorf(a.pos, "a script can name at most %d destinations", maxDestinations)
		case d.once(a.pos, "allow tcp "+destination):
			d.spec.TCP = append(d.spec.TCP, destination)
		}
	}
}
