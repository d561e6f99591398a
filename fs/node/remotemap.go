package node

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/wire"
)

// The intervals at which a client-only process fetches the cluster map: normally, and while it
// cannot connect to some node, which may have a new address.
const (
	mapRefreshInterval = 10 * time.Second
	mapRetryInterval   = time.Second
)

// remoteMap adapts the cluster map for a client-only process, and follows the nodes' addresses.
// The disks of the named node get the address in the command for as long as it responds there,
// whatever it advertises. A client without credentials reaches all other disks through that node
// too. The client does not report the status of disks, because their own nodes know it better.
type remoteMap struct {
	fs.Meta
	*contact
	service    *wire.MetaClient
	servers    *wire.Servers
	log        *slog.Logger
	dialFailed chan struct{} // holds a signal for follow

	mu    sync.Mutex
	saved []string // the addresses that were last saved with the identity
}

// Dial is a wire.Dialer that reports its failures to follow.
func (d *remoteMap) Dial(ctx context.Context, addr string) (net.Conn, error) {
	nc, err := d.dial(ctx, addr)
	if err != nil {
		select {
		case d.dialFailed <- struct{}{}:
		default:
		}
	}
	return nc, err
}

// follow calls refresh from time to time until ctx ends.
func (d *remoteMap) follow(ctx context.Context, refresh func(context.Context) error) {
	for fs.Sleep(ctx, mapRetryInterval) == nil {
		select {
		case <-d.dialFailed:
		case <-time.After(mapRefreshInterval - mapRetryInterval):
			d.probeNamed(ctx)
		case <-ctx.Done():
			return
		}
		_ = refresh(ctx) // blocks while the cluster is unreachable; the next one may succeed
	}
}

// probeNamed finds out whether a node responds at the named address again.
func (d *remoteMap) probeNamed(ctx context.Context) {
	if d.id == nil || d.id.NodeAt(d.named) != "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	if nc, err := d.dial(ctx, d.named); err == nil {
		_ = nc.Close() // nothing was sent
	}
}

// ClusterMap implements fs.Maintenance.
func (d *remoteMap) ClusterMap(ctx context.Context) (fs.ClusterMap, error) {
	m, err := d.Meta.ClusterMap(ctx)
	if err != nil {
		return m, err
	}
	servers := slices.Clone(m.Servers)
	for i := range servers {
		if s := &servers[i]; s.Addr == "" || d.throughNamed(s.Node()) {
			s.Addr = d.named
		}
	}
	d.servers.Update(servers)
	if addrs := nodeAddresses(&m); d.id != nil || d.local { // any node may become the leader
		d.service.SetAddrs(withFirst(d.named, addrs)...)
		d.save(addrs)
	}
	return m, nil
}

// save saves the addresses for the next start, if they have changed.
func (d *remoteMap) save(addrs []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.id == nil || slices.Equal(addrs, d.saved) {
		return
	}
	d.saved = addrs
	if err := d.id.SaveAddresses(d.named, addrs); err != nil {
		d.log.Warn("the next start will need the node in the command", "node", d.named, "err", err)
	}
}

// ReportStatus implements fs.Maintenance.
func (d *remoteMap) ReportStatus(ctx context.Context, _ []fs.ServerStatus) (fs.ClusterMap, error) {
	return d.ClusterMap(ctx)
}
