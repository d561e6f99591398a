package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/trust"
	"github.com/wakefs/wakefs/fs/wire"
)

// What a node knows of the others, and how they reach each other.

// defaultPort is where a node listens that joins others and is not told.
const defaultPort = "7400"

// joined tells whether this node has joined others, and not begun a file system.
func (n *Node) joined() bool { return len(n.layout.Home) > 0 }

// openIdentity finds out who this node is: a new file system's first, one that joins others, or the one it was.
func (n *Node) openIdentity(ctx, background context.Context) (err error) {
	if n.cfg.Join != "" {
		err = n.join(ctx)
	} else {
		err = n.checkLost()
	}
	if err != nil {
		return err
	}
	if n.layout.Node == "" {
		n.layout.Node = trust.NewID()
	}
	key, err := sessionKey(n.cfg.Data)
	if err != nil {
		return err
	}
	if n.trust, err = trust.Open(n.dir, n.layout.Node, key, time.Now); err != nil {
		return err
	}
	if err := errors.Join(n.checkPast(ctx), n.trust.Show(n.layout.System)); err != nil {
		return err
	}
	n.watchPast(background)
	if n.cfg.Listen == "" && (n.joined() || len(n.trust.Nodes()) > 1) { // the others need it
		n.cfg.Listen = cmp.Or(n.layout.Listen, net.JoinHostPort("0.0.0.0", defaultPort))
	}
	if n.cfg.Listen != "" {
		n.layout.Listen = n.cfg.Listen
		if n.listener, err = wire.Listen(n.cfg.Listen, nil); err != nil {
			return fmt.Errorf("%w; give --listen an address of this machine with a free port", err)
		}
		n.onClose(func(context.Context) error { // the second time if it was served
			if err := n.listener.Close(); !errors.Is(err, net.ErrClosed) {
				return err
			}
			return nil
		})
		n.addr = n.advertised()
	}
	n.sessionKey = n.trust.SessionKey()
	n.identity = n.trust.Identity()
	n.connect(wire.ClientOptions{Dial: n.identity.Dial, Ping: distantPing, MaxBackoff: distantBackoff})
	return n.checkClone(ctx)
}

// connect makes the ways to the others.
func (n *Node) connect(o wire.ClientOptions) {
	n.options = o
	n.raft = wire.NewRaftLayer(o.Dial, cmp.Or(n.addr, "nowhere"))
	n.disks = newLocalServers()
	far := wire.NewServers(n.options, nil)
	n.servers = &clusterServers{localServers: n.disks, far: far, timely: client.Timely(distantDisks{far}), self: n.addr}
	n.onClose(func(context.Context) error { far.Close(); return nil })
}

// advertised is the address at which other machines reach this node.
func (n *Node) advertised() string {
	if n.cfg.Advertise != "" {
		return n.cfg.Advertise
	}
	addr := n.listener.Addr().String()
	host, port, err := net.SplitHostPort(addr)
	if err != nil || !net.ParseIP(host).IsUnspecified() {
		return addr
	}
	if n.joined() { // the address that the others see; nothing is sent
		if c, err := net.Dial("udp", n.layout.Home[0]); err == nil {
			host, _, _ = net.SplitHostPort(c.LocalAddr().String()) // it has both
			_ = c.Close()
			return net.JoinHostPort(host, port)
		}
	}
	list, _ := net.InterfaceAddrs() // without one it is this machine's own
	for _, a := range list {
		if ip, ok := a.(*net.IPNet); ok && ip.IP.IsGlobalUnicast() {
			return net.JoinHostPort(ip.IP.String(), port)
		}
	}
	return net.JoinHostPort("127.0.0.1", port)
}

// clusterServers is all chunk servers: this node's own, and the others' over the wire. It implements fs.Servers.
type clusterServers struct {
	*localServers
	far    *wire.Servers
	timely fs.Servers // far
	self   string     // this node's address
}

// Server implements fs.Servers.
func (c *clusterServers) Server(id fs.ServerID) (fs.ShardStore, error) {
	if s, err := c.localServers.Server(id); err == nil {
		return s, nil
	}
	return c.timely.Server(id)
}

// learn takes over where the others are, and tells whether there are any.
func (c *clusterServers) learn(list []fs.ServerInfo) (any bool) {
	others := slices.Clone(list)
	for i := range others {
		if others[i].Addr == c.self { // a disk that is not here any more: nobody is asked in a circle
			others[i].Addr = ""
		}
	}
	c.far.Update(others)
	return slices.ContainsFunc(others, func(s fs.ServerInfo) bool { return s.Addr != "" && !s.Lost })
}
