package wire

import (
	"context"
	"crypto/tls"
	"net"
	"sync/atomic"
)

// Network stands in for the machine's TCP and unix sockets in a simulation.
type Network interface {
	Listen(addr string) (net.Listener, error)
	Dial(ctx context.Context, addr string) (net.Conn, error)
}

var simulated atomic.Pointer[Network]

// Simulate makes Listen and NetDialer use n for the rest of this process's life. TLS works as
// usual.
func Simulate(n Network) { simulated.Store(&n) }

func dialSimulated(ctx context.Context, n Network, addr string, conf *tls.Config) (net.Conn, error) {
	nc, err := n.Dial(ctx, addr)
	if err != nil || conf == nil {
		return nc, err
	}
	return clientTLS(ctx, nc, addr, conf)
}
