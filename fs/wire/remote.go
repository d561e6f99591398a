package wire

import (
	"net"
	"os"
	"time"
)

// RemotePing is how long a connection to another machine may be silent before it is pinged.
const RemotePing = 2 * time.Second

// RedialBackoff bounds the delay between attempts to connect to a node.
const RedialBackoff = 250 * time.Millisecond

// IsLoopback reports whether addr is reachable only from this machine.
func IsLoopback(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return false
	}
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}

// HostName returns the name of this machine, or "".
func HostName() string {
	host, _ := os.Hostname() // only for display
	return host
}
