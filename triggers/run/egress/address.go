package egress

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"time"
)

// named reports whether the allowlist names this host and port explicitly.
func (o *Outbound) named(hostport string) bool {
	for _, prefix := range o.allowed().prefixes {
		if prefix.Names(hostport) {
			return true
		}
	}
	return false
}

// dial connects for an HTTP request.
func (o *Outbound) dial(ctx context.Context, network, hostport string) (net.Conn, error) {
	return dialChecked(ctx, network, hostport, o.named(hostport),
		"exactly this host and port in //wake:allow http")
}

// dialChecked connects only to addresses that are public or that the allowlist names. It checks the
// address being dialed, after DNS resolution, so an earlier result for the name does not count.
// remedy says what the script must name if the address is refused.
func dialChecked(ctx context.Context, network, hostport string, named bool, remedy string) (net.Conn, error) {
	d := net.Dialer{Timeout: 30 * time.Second, Control: func(_, address string, _ syscall.RawConn) error {
		return mayDial(hostport, address, named, remedy)
	}}
	return d.DialContext(ctx, network, hostport)
}

// mayDial returns an error unless hostport may be reached at the address it resolved to.
func mayDial(hostport, address string, named bool, remedy string) error {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return err
	}
	_, literal := netip.ParseAddr(strings.Trim(hostport[:strings.LastIndexByte(hostport, ':')], "[]"))
	if !dialable(at.Addr(), named, literal == nil) {
		return denied("%s resolves to %s, which is not public: name %s, and run `wakefs function allow NAME`",
			hostport, at.Addr(), remedy)
	}
	return nil
}

// special lists reserved ranges, which are not public and to which no host name should resolve.
var special = prefixesOf("0.0.0.0/8", "100.64.0.0/10", "192.0.0.0/24", "192.0.2.0/24", "192.88.99.0/24",
	"198.18.0.0/15", "198.51.100.0/24",
	"203.0.113.0/24", "240.0.0.0/4", "::/96", "::ffff:0:0:0/96", "64:ff9b::/96", "64:ff9b:1::/48", "100::/64",
	"2001::/23", "2001:db8::/32", "2002::/16", "3fff::/20",
	"5f00::/16", "fd00:ec2::/32", "fec0::/10")

// nat64 embeds all of IPv4 (RFC 6052).
var nat64 = netip.MustParsePrefix("64:ff9b::/96")

func prefixesOf(list ...string) []netip.Prefix {
	out := make([]netip.Prefix, len(list))
	for i, s := range list {
		out[i] = netip.MustParsePrefix(s)
	}
	return out
}

// dialable reports whether an address may be dialed. Public addresses always may. Loopback and
// private ones need a host that the allowlist names. All others, such as the link-local addresses
// of cloud metadata services, must be named literally.
func dialable(a netip.Addr, named, literal bool) bool {
	a = a.Unmap().WithZone("")
	// an IPv6-only network reaches a name's IPv4 address this way
	if nat64.Contains(a) && !literal {
		b := a.As16()
		return dialable(netip.AddrFrom4([4]byte(b[12:])), false, false)
	}
	switch {
	case a.IsLoopback():
		return named
	case !a.IsGlobalUnicast() || slices.ContainsFunc(special, func(p netip.Prefix) bool { return p.Contains(a) }):
		return named && literal
	}
	return named || !a.IsPrivate()
}
