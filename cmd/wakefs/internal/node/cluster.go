package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/datadir"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/disks"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/fencing"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/peers"
	"github.com/wakefs/wakefs/fs/trust"
	"github.com/wakefs/wakefs/fs/wire"
)

// defaultPort is the port on which a cluster member listens without --listen.
const defaultPort = "7400"

// openIdentity creates, obtains by joining, or loads the node's identity, checks that the node is
// not fenced, and starts listening for peers.
func (n *Node) openIdentity(ctx context.Context) (err error) {
	guard := fencing.NewGuard(n.cfg.Data, n.dir, &n.layout, n.log)
	if n.cfg.Join != "" {
		err = n.join(ctx, guard)
	} else {
		err = guard.CheckMetadata()
	}
	if err != nil {
		return err
	}
	if n.layout.Node == "" {
		n.layout.Node = trust.NewID()
	}
	key, err := datadir.SessionKey(n.cfg.Data)
	if err != nil {
		return err
	}
	if n.trust, err = trust.Open(n.dir, n.layout.Node, key, time.Now); err != nil {
		return err
	}
	n.followAccounts()
	if err := errors.Join(guard.CheckGeneration(ctx, n.trust), n.trust.IssueCertificate(n.layout.System)); err != nil {
		return err
	}
	id := n.trust.Identity()
	options := wire.ClientOptions{Dial: n.dialer(id.Dial), Ping: wire.RemotePing, MaxBackoff: wire.RedialBackoff}
	if err := peers.CheckReleases(ctx, options, n.layout.Node, n.trust.Nodes()); err != nil {
		return err
	}
	// peers must reach this node
	if n.cfg.Listen == "" && (n.layout.Joined() || len(n.trust.Nodes()) > 1) {
		n.cfg.Listen = cmp.Or(n.layout.Listen, net.JoinHostPort("0.0.0.0", defaultPort))
	}
	addr := ""
	if n.cfg.Listen != "" {
		n.layout.Listen = n.cfg.Listen
		if n.listener, err = wire.Listen(n.cfg.Listen, nil); err != nil {
			return fmt.Errorf("%w; give --listen an address of this machine with a free port", err)
		}
		n.group.OnClose("the listener", func(context.Context) error {
			// The wire server may have closed it already.
			if err := n.listener.Close(); !errors.Is(err, net.ErrClosed) {
				return err
			}
			return nil
		})
		addr = n.advertised()
	}
	n.connect(addr, id, options)
	n.group.Go("the check for stale nodes", n.fence.WatchGeneration)
	if n.listener != nil {
		n.group.Go("the check for foreign nodes", func(ctx context.Context) { n.peers.LogMistaken(ctx, n.log) })
	}
	return n.fence.CheckClone(ctx)
}

// connect creates everything that talks to other nodes, which reach this one at addr.
func (n *Node) connect(addr string, id *trust.Identity, o wire.ClientOptions) {
	n.peers = peers.NewSet(n.layout.Node, addr, n.trust, id, o)
	n.tracker = peers.NewTracker(n.peers, n.log)
	n.fence = fencing.New(n.cfg.Data, n.dir, n.trust, n.peers)
	n.raft = wire.NewRaftLayer(o.Dial, cmp.Or(addr, "nowhere"))
	n.servers = disks.NewCluster(o, addr)
	n.group.OnClose("the connections to other disks", func(context.Context) error { n.servers.Close(); return nil })
}

// advertised returns the address at which other machines reach this node.
func (n *Node) advertised() string {
	if n.cfg.Advertise != "" {
		return n.cfg.Advertise
	}
	addr := n.listener.Addr().String()
	host, port, err := net.SplitHostPort(addr)
	if err != nil || !net.ParseIP(host).IsUnspecified() {
		return addr
	}
	if n.layout.Joined() { // use the source address of the route to a peer; no packet is sent
		if c, err := net.Dial("udp", n.layout.Home[0]); err == nil {
			host, _, _ = net.SplitHostPort(c.LocalAddr().String()) // always host:port
			_ = c.Close()
			return net.JoinHostPort(host, port)
		}
	}
	list, _ := net.InterfaceAddrs() // on error, fall back to loopback
	for _, a := range list {
		if ip, ok := a.(*net.IPNet); ok && ip.IP.IsGlobalUnicast() {
			return net.JoinHostPort(ip.IP.String(), port)
		}
	}
	return net.JoinHostPort("127.0.0.1", port)
}
