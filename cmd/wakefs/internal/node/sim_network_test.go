//go:build sim

package node

import (
	"context"
	"fmt"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/wakefs/wakefs/fs/wire"
)

// processKey is the context key of the process that dials.
type processKey struct{}

// maxAddresses limits the addresses in one simulation.
const maxAddresses = 40

// network is the simulated network. Its partitions may overlap.
type network struct {
	*wire.Memory
	firewalled sync.Map // the addresses to which no process can connect

	mu        sync.Mutex
	used      int
	addresses int // replaces maxAddresses if it is more; partitions do not reach the others
	parted    map[[2]string]int
}

func newNetwork(latency time.Duration) *network {
	n := &network{Memory: wire.NewMemory(), parted: make(map[[2]string]int)}
	n.SetFault(func(wire.Write) wire.Fault { return wire.Fault{Delay: latency} })
	return n
}

func address(i int) string { return fmt.Sprintf("10.0.0.%d:7400", i) }

func (n *network) newAddress() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.used++
	if n.used > max(maxAddresses, n.addresses) {
		panic("the simulation has run out of addresses")
	}
	return address(n.used)
}

// Dial implements wire.Network.
func (n *network) Dial(ctx context.Context, addr string) (net.Conn, error) {
	p, _ := ctx.Value(processKey{}).(*process)
	if p == nil { // a command, or a probe without credentials
		return n.Memory.Dial(ctx, addr)
	}
	if _, refuses := n.firewalled.Load(addr); refuses {
		return nil, syscall.ECONNREFUSED
	}
	nc, err := n.DialFrom(p.addr)(ctx, addr)
	if err == nil && p.dead.Load() {
		_ = nc.Close() // nothing was sent
		return nil, net.ErrClosed
	}
	return nc, err
}

// disconnect breaks the connections of a process, and prevents new ones.
func (n *network) disconnect(p *process) {
	p.dead.Store(true)
	for _, other := range everybody() {
		n.CutAll(p.addr, other)
	}
}

// everybody returns all addresses, including those not yet in use and that of commands.
func everybody() []string {
	list := []string{""}
	for i := range maxAddresses {
		list = append(list, address(i+1))
	}
	return list
}

// partition holds back all traffic between addr and the others until heal is called.
func (n *network) partition(addr string, others ...string) (heal func()) {
	change := func(by int) {
		n.mu.Lock()
		defer n.mu.Unlock()
		for _, other := range others {
			if pair := [2]string{min(addr, other), max(addr, other)}; other != addr {
				n.parted[pair] += by
				n.Partition(addr, other, n.parted[pair] > 0)
			}
		}
	}
	change(1)
	return func() { change(-1) }
}
