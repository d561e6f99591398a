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

// AttachConfig is a mount of a cluster that runs in other processes.
type AttachConfig struct {
	Addr      string        // of a node: host:port, or a socket's path
	Token     string        // lets this machine in; empty: it was let in before, or the node is on this machine
	State     string        // a folder where this machine keeps who it is to others; empty: the user's own
	Dir       string        // the mount point; empty: there is to be none, see Files
	Hides     bool          // it may have files, which nobody sees while it is mounted
	Patience  time.Duration // that programs have while the cluster is away, then they get an error; 0: for ever
	Relaxed   bool          // durability=fsync
	Buffers   uint64        // bytes that may be written and not on disks yet; 0: client.DefaultBuffers
	Suid, Dev bool
}

// Attached is a mount that stores nothing and runs nothing itself.
type Attached struct {
	view
	group *lifecycle.Group
	log   *slog.Logger
}

// The rhythm in which a distant cluster is found to be away, and back.
const (
	distantPing = 2 * time.Second
	mapEvery    = 10 * time.Second
)

// noticed is when the nodes have seen a new session, and their kernels no longer believe what they were told before.
const noticed = reportEvery + mount.BelieveFor

// Attach mounts the cluster that a node belongs to and returns when the mount answers. On an error what was started is stopped.
func Attach(ctx context.Context, cfg AttachConfig, log *slog.Logger) (a *Attached, err error) {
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
	dial, beside := wire.NetDialer(nil), strings.ContainsRune(cfg.Addr, '/')
	switch {
	case id != nil:
		dial = id.Dial
	case beside:
		dial = besideNode(filepath.Dir(cfg.Addr))
	}
	options := wire.ClientOptions{Dial: dial, Ping: distantPing, MaxBackoff: peers.RedialBackoff}
	service := wire.NewMetaClient(options, cfg.Addr)
	a.group.OnClose(func(context.Context) error { service.Close(); return nil })
	name, shared, files := fs.SessionMount.Name(peers.HostName()+":"+datadir.Abs(cfg.Dir)), always, log.With("part", "files")
	if cfg.Dir == "" { // it keeps nothing that others would have to take back, and whoever writes is told of errors
		name, shared, files = "copy "+peers.HostName(), nil, nil
	}
	session, err := client.Lasting(ctx, service, name, log.With("part", "metadata"))
	if err != nil {
		return a, err
	}
	a.group.OnClose(func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, unmountWait)
		defer cancel()
		if err := session.Close(ctx); ctx.Err() == nil { // else it ends by itself
			return err
		}
		return nil
	})
	servers := wire.NewServers(options, nil)
	a.group.OnClose(func(context.Context) error { servers.Close(); return nil })
	stripes := client.NewStripes(distantMap{session, service, servers, cfg.Addr, id, beside}, client.Timely(servers), rand.Uint64())
	stripes.Patient.Store(true)
	if cfg.Buffers > 0 {
		stripes.LimitBuffers(int64(cfg.Buffers))
	}
	a.view.open(client.Options{
		Meta: session, Stripes: stripes, Clock: now, Log: files, Postpones: true, Relaxed: cfg.Relaxed, Distant: always, Shared: shared,
	})
	if err := stripes.Refresh(ctx); err != nil {
		return a, err
	}
	a.group.Go(a.files.Run)
	a.group.Go(func(background context.Context) { // nodes come and go
		t := time.NewTicker(mapEvery)
		defer t.Stop()
		for {
			select {
			case <-t.C:
				_ = stripes.Refresh(background) // it waits for as long as nobody answers
			case <-background.Done():
				return
			}
		}
	})
	if cfg.Dir == "" {
		return a, nil
	}
	if err := fs.Sleep(ctx, noticed); err != nil {
		return a, err
	}
	return a, a.attach(mount.Options{
		Dir: cfg.Dir, Log: log.With("part", "mount"), Remote: always, Patience: cfg.Patience, Suid: cfg.Suid, Dev: cfg.Dev, Hides: cfg.Hides,
	})
}

// Ask returns a way to ask the node that cfg names what a machine without one may ask. Errors are those of Attach.
func Ask(ctx context.Context, cfg AttachConfig) (*wire.Admin, error) {
	id, err := cfg.identity(ctx)
	if err != nil {
		return nil, err
	}
	dial := wire.NetDialer(nil)
	if id != nil {
		dial = id.Dial
	}
	return wire.NewAdmin(wire.ClientOptions{Dial: dial, Ping: distantPing, MaxBackoff: peers.RedialBackoff}, cfg.Addr), nil
}

// besideNode is how a process on a node's own machine connects: to that node by its socket, and to the others, any of which may lead, as that node does.
// Who may open the socket may read who it is.
func besideNode(data string) wire.Dialer {
	own := sync.OnceValues(func() (*trust.Identity, error) {
		l, err := datadir.Load(data)
		if err != nil {
			return nil, err
		}
		dir, err := disk.OpenReal(data)
		if err != nil {
			return nil, err
		}
		defer dir.Close() //nolint:errcheck // it is only read
		a, err := trust.Open(dir, l.Node, nil, time.Now)
		if err == nil {
			err = a.Show(l.System)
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

// Files is the file system for this process itself.
func (a *Attached) Files() *client.Client { return a.files }

func always() bool { return true }

// identity says who this machine is, where it has to; else it is nil.
func (cfg *AttachConfig) identity(ctx context.Context) (*trust.Identity, error) {
	if strings.ContainsRune(cfg.Addr, '/') || cfg.Token == "" && loopback(cfg.Addr) {
		return nil, nil
	}
	if _, _, err := net.SplitHostPort(cfg.Addr); err != nil {
		return nil, badConfig("%s: need the HOST:PORT where a node listens, or its data directory", cfg.Addr)
	}
	if cfg.State == "" {
		cfg.State = stateDir()
	}
	if cfg.Token != "" {
		return trust.Join(ctx, cfg.State, cfg.Addr, cfg.Token, peers.HostName())
	}
	return trust.Known(ctx, cfg.State, cfg.Addr)
}

// stateDir is where a user's programs keep what they have to remember.
func stateDir() string {
	if os.Geteuid() == 0 {
		return "/var/lib/wakefs"
	}
	if dir := os.Getenv("XDG_STATE_HOME"); filepath.IsAbs(dir) {
		return filepath.Join(dir, "wakefs")
	}
	home, _ := os.UserHomeDir() // without one it is here
	return filepath.Join(home, ".local/state/wakefs")
}

// Close unmounts, stores what was written, and ends the session. While the cluster is away it waits if there is something to store.
func (a *Attached) Close(ctx context.Context) error {
	slow := time.AfterFunc(2*unmountWait, func() {
		a.log.Warn("waiting for the node: what was written is not stored yet; ^C once more gives it up")
	})
	defer slow.Stop()
	return errors.Join(a.view.close(ctx), a.group.Close(ctx))
}

// distantMap tells of a cluster as it is seen from elsewhere. The servers of the node that was dialled are where it was found, whatever it says
// of itself; who shows no identity reaches the others through it. What this process thinks of the servers it keeps to itself: they know
// better how they are.
type distantMap struct {
	fs.Meta
	service *wire.MetaClient
	servers *wire.Servers
	addr    string
	id      *trust.Identity // nil: none
	beside  bool            // the node is on this machine
}

// ClusterMap implements fs.Maintenance.
func (d distantMap) ClusterMap(ctx context.Context) (fs.ClusterMap, error) {
	m, err := d.Meta.ClusterMap(ctx)
	if err != nil {
		return m, err
	}
	servers := make([]fs.ServerInfo, len(m.Servers))
	for i := range m.Servers {
		if servers[i] = m.Servers[i]; servers[i].Addr == "" || d.id == nil || d.id.Met(d.addr) == servers[i].Node() {
			servers[i].Addr = d.addr
		}
	}
	d.servers.Update(servers)
	if d.id != nil || d.beside { // any node may lead one day
		nodes := servers
		if d.beside {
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
func (d distantMap) ReportStatus(ctx context.Context, _ []fs.ServerStatus) (fs.ClusterMap, error) {
	return d.ClusterMap(ctx)
}
