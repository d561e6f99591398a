package node

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/node/internal/datadir"
	"github.com/wakefs/wakefs/fs/node/internal/lifecycle"
	"github.com/wakefs/wakefs/fs/node/internal/peers"
	"github.com/wakefs/wakefs/fs/trust"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/mount"
)

// AttachConfig configures a mount of a cluster that runs in other processes.
type AttachConfig struct {
	Addr string // a node's host:port, or the path of its socket
	// admits this machine; empty if it was admitted before or the node is local
	Token string
	// directory for this machine's credentials; empty for the user's default
	State     string
	Dir       string        // mount point; empty for none, see Attached.Files
	Hides     bool          // allow a mount point that is not empty
	Patience  time.Duration // timeout of requests while the cluster is unreachable; 0 for none
	Relaxed   bool          // durability=fsync
	Buffers   uint64        // limit of the write buffers in bytes; 0 for client.DefaultBuffers
	Suid, Dev bool
}

// Attached is a client-only mount: it stores no data and runs no functions.
type Attached struct {
	frontend
	group *lifecycle.Group
	log   *slog.Logger
}

// Intervals for connections to a remote cluster.
const (
	remotePing         = 2 * time.Second
	mapRefreshInterval = 10 * time.Second
)

// sessionPropagation is the time until all nodes have seen a new mount's session and their kernels'
// cached entries have expired.
const sessionPropagation = heartbeatInterval + mount.ShortTTL

// Attach mounts the cluster of the node at cfg.Addr and returns once the mount is serving. On error
// it stops whatever it has started.
func Attach(ctx context.Context, cfg AttachConfig, log *slog.Logger) (*Attached, error) {
	return attach(ctx, cfg, thisMachine(), log)
}

func attach(ctx context.Context, cfg AttachConfig, env environment, log *slog.Logger) (a *Attached, err error) {
	if strings.ContainsRune(cfg.Addr, '/') {
		if cfg.Addr, err = filepath.Abs(cfg.Addr); err != nil {
			return nil, err
		}
	}
	if cfg.Dir != "" {
		cfg.Dir = datadir.Abs(cfg.Dir)
	}
	a = &Attached{group: lifecycle.New(context.Background(), log), log: log}
	defer func() {
		if err != nil {
			err = errors.Join(err, a.Close(context.WithoutCancel(ctx)))
			a = nil
		}
	}()
	id, err := cfg.identity(ctx)
	if err != nil {
		return a, err
	}
	dial, local := wire.NetDialer(nil), strings.ContainsRune(cfg.Addr, '/')
	switch {
	case id != nil:
		dial = id.Dial
	case local:
		dial = localDialer(filepath.Dir(cfg.Addr))
	}
	options := wire.ClientOptions{Dial: env.dialer(dial), Ping: remotePing, MaxBackoff: peers.RedialBackoff}
	service := wire.NewMetaClient(options, cfg.Addr)
	a.group.OnClose(func(context.Context) error { service.Close(); return nil })
	name, shared, files := fs.SessionMount.Name(peers.HostName()+":"+datadir.Abs(cfg.Dir)), always, log.With("part", "files")
	if cfg.Dir == "" { // no cache to invalidate, and write errors go to the caller
		name, shared, files = "copy "+peers.HostName(), nil, nil
	}
	session, err := client.OpenReconnecting(ctx, service, name, log.With("part", "metadata"))
	if err != nil {
		return a, err
	}
	a.group.OnClose(func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, unmountWait)
		defer cancel()
		// after a timeout the session expires by itself
		if err := session.Close(ctx); ctx.Err() == nil {
			return err
		}
		return nil
	})
	servers := wire.NewServers(options, nil)
	a.group.OnClose(func(context.Context) error { servers.Close(); return nil })
	stripes := client.NewStripes(remoteMap{session, service, servers, cfg.Addr, id, local}, client.WithTimeouts(servers),
		rand.Uint64())
	stripes.Patient.Store(true)
	if cfg.Buffers > 0 {
		stripes.LimitBuffers(int64(cfg.Buffers))
	}
	a.frontend.open(client.Options{
		Meta: session, Stripes: stripes, Clock: env.clock, Log: files, Postpones: true, Relaxed: cfg.Relaxed, Distant: always,
		Shared: shared,
	})
	if err := stripes.Refresh(ctx); err != nil {
		return a, err
	}
	a.group.Go(a.files.Run)
	a.group.Go(func(ctx context.Context) { // follow changes of membership
		t := time.NewTicker(mapRefreshInterval)
		defer t.Stop()
		for {
			select {
			case <-t.C:
				_ = stripes.Refresh(ctx) // blocks while the cluster is unreachable
			case <-ctx.Done():
				return
			}
		}
	})
	if cfg.Dir == "" {
		return a, nil
	}
	if err := fs.Sleep(ctx, sessionPropagation); err != nil {
		return a, err
	}
	return a, a.attach(mount.Options{
		Dir: cfg.Dir, Log: log.With("part", "mount"), Remote: always, Patience: cfg.Patience, Suid: cfg.Suid,
		Dev: cfg.Dev, Hides: cfg.Hides,
	})
}

// Ask returns a client for the admin calls that a mount may make to the node at cfg.Addr. It fails
// for the same reasons as Attach.
func Ask(ctx context.Context, cfg AttachConfig) (*wire.Admin, error) {
	id, err := cfg.identity(ctx)
	if err != nil {
		return nil, err
	}
	dial := wire.NetDialer(nil)
	if id != nil {
		dial = id.Dial
	}
	return wire.NewAdmin(wire.ClientOptions{Dial: dial, Ping: remotePing, MaxBackoff: peers.RedialBackoff}, cfg.Addr), nil
}

// localDialer returns the dialer for a process on a node's own machine. It reaches that node
// through its socket, and other nodes, any of which may lead, with that node's identity. A user who
// can open the socket can also read the identity.
func localDialer(data string) wire.Dialer {
	own := sync.OnceValues(func() (*trust.Identity, error) {
		l, err := datadir.Load(data)
		if err != nil {
			return nil, err
		}
		dir, err := disk.OpenDir(data)
		if err != nil {
			return nil, err
		}
		defer dir.Close()
		a, err := trust.Open(dir, l.Node, nil, time.Now)
		if err == nil {
			err = a.IssueCertificate(l.System)
		}
		if err != nil {
			return nil, err
		}
		return a.Identity(), nil
	})
	plain := wire.NetDialer(nil)
	return func(ctx context.Context, addr string) (net.Conn, error) {
		if strings.ContainsRune(addr, '/') {
			return plain(ctx, addr)
		}
		id, err := own()
		if err != nil {
			return nil, err
		}
		return id.Dial(ctx, addr)
	}
}

// Files returns the client through which this process can use the file system directly.
func (a *Attached) Files() *client.Client { return a.files }

func always() bool { return true }

// identity returns this machine's credentials, or nil if the connection needs none.
func (cfg *AttachConfig) identity(ctx context.Context) (*trust.Identity, error) {
	if strings.ContainsRune(cfg.Addr, '/') || cfg.Token == "" && loopback(cfg.Addr) {
		return nil, nil
	}
	if _, _, err := net.SplitHostPort(cfg.Addr); err != nil {
		return nil, badConfig("invalid address %s: expected a node's HOST:PORT or its data directory", cfg.Addr)
	}
	if cfg.State == "" {
		cfg.State = stateDir()
	}
	if cfg.Token != "" {
		return trust.Join(ctx, cfg.State, cfg.Addr, cfg.Token, peers.HostName())
	}
	return trust.Known(ctx, cfg.State, cfg.Addr)
}

// stateDir returns the current user's directory for persistent state.
func stateDir() string {
	if os.Geteuid() == 0 {
		return "/var/lib/wakefs"
	}
	if dir := os.Getenv("XDG_STATE_HOME"); filepath.IsAbs(dir) {
		return filepath.Join(dir, "wakefs")
	}
	home, _ := os.UserHomeDir() // on error, relative to the working directory
	return filepath.Join(home, ".local/state/wakefs")
}

// Close unmounts, flushes buffered writes and closes the session. If there is data to flush, it
// waits for an unreachable cluster.
func (a *Attached) Close(ctx context.Context) error {
	slow := time.AfterFunc(2*unmountWait, func() {
		a.log.Warn("waiting for the node: buffered writes are not stored yet; press ^C again to discard them")
	})
	defer slow.Stop()
	return errors.Join(a.frontend.close(ctx), a.group.Close(ctx))
}

// remoteMap adapts the cluster map for a client-only process. The disks of the dialed node get the
// address that was dialed, whatever the node advertises. A client without an identity reaches all
// other disks through that node too. The client does not report the status of disks, because their
// own nodes know it better.
type remoteMap struct {
	fs.Meta
	service *wire.MetaClient
	servers *wire.Servers
	addr    string
	id      *trust.Identity // may be nil
	local   bool            // the node is on this machine
}

// ClusterMap implements fs.Maintenance.
func (d remoteMap) ClusterMap(ctx context.Context) (fs.ClusterMap, error) {
	m, err := d.Meta.ClusterMap(ctx)
	if err != nil {
		return m, err
	}
	servers := make([]fs.ServerInfo, len(m.Servers))
	for i := range m.Servers {
		if servers[i] = m.Servers[i]; servers[i].Addr == "" || d.id == nil || d.id.NodeAt(d.addr) == servers[i].Node() {
			servers[i].Addr = d.addr
		}
	}
	d.servers.Update(servers)
	if d.id != nil || d.local { // any node may become the leader
		nodes := servers
		if d.local {
			nodes = m.Servers
		}
		addrs := []string{d.addr}
		for i := range nodes {
			if !nodes[i].Lost && nodes[i].Addr != "" && !slices.Contains(addrs, nodes[i].Addr) {
				addrs = append(addrs, nodes[i].Addr)
			}
		}
		d.service.SetAddrs(addrs...)
	}
	return m, nil
}

// ReportStatus implements fs.Maintenance.
func (d remoteMap) ReportStatus(ctx context.Context, _ []fs.ServerStatus) (fs.ClusterMap, error) {
	return d.ClusterMap(ctx)
}
