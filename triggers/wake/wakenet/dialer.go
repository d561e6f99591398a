package wakenet

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

// A Dialer connects to the servers of //wake:allow tcp. It has the methods that drivers ask for,
// and is safe for concurrent use.
type Dialer struct{ c *wake.Context }

// NewDialer returns the Dialer of a call.
func NewDialer(c *wake.Context) *Dialer { return &Dialer{c} }

// Dial connects to a HOST:PORT, as [wake.Context.Dial] does. The network must be TCP.
func (d *Dialer) Dial(network, address string) (net.Conn, error) {
	if network != "tcp" && network != "tcp4" && network != "tcp6" {
		return nil, fmt.Errorf("dial %s %s: a function can connect only by TCP: %w", network, address, wake.ErrNotSupported)
	}

	stream, err := d.c.Dial(address)
	if err != nil {
		return nil, err
	}
	return newConn(stream, address), nil
}

// DialContext is Dial, unless ctx has ended. Once it has begun, the node's timeout applies.
func (d *Dialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	return d.Dial(network, address)
}

// DialTimeout is Dial. The node's timeout applies instead of the given one.
func (d *Dialer) DialTimeout(network, address string, _ time.Duration) (net.Conn, error) {
	return d.Dial(network, address)
}

// LookupHost returns the name itself, for drivers that resolve it before they dial. The node checks
// that name against the allow lists, and then resolves it.
func (d *Dialer) LookupHost(_ context.Context, host string) ([]string, error) {
	return []string{host}, nil
}
