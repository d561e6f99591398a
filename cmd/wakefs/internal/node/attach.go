package node

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/datadir"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/lifecycle"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/peers"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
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
	Keeper    string        // as in Config
	Hides     bool          // allow a mount point that is not empty
	Patience  time.Duration // timeout of requests while the cluster is unreachable; 0 for none
	Relaxed   bool          // durability=fsync
	Buffers   uint64        // limit of the write buffers in bytes; 0 for a share of Memory
	Memory    uint64        // as in Config; 0 for DefaultMountMemory
	Cache     string        // directory for copies of stripes; empty for none
	CacheSize int64         // of those, in bytes; at least client.MinStripeCache
	Suid, Dev bool
	// as in mount.Options
	ReadOnly, NoExec bool
}

// Attached is a client-only mount: it stores no data and runs no functions.
type Attached struct {
	frontend
	group *lifecycle.Group
	log   *slog.Logger

	confined bool // to a folder, by the token
	user     uint32
}

// remotePing is how long a connection to another machine may be silent before it is pinged.
const remotePing = 2 * time.Second

// sessionPropagation is the time until all nodes have seen a new mount's session and their kernels'
// cached entries have expired.
const sessionPropagation = heartbeatInterval + mount.ShortTTL

// Attach mounts the cluster of the node at cfg.Addr and returns once the mount is serving. On error
// it stops whatever it has started.
func Attach(ctx context.Context, cfg AttachConfig, log *slog.Logger) (*Attached, error) {
	return attach(ctx, cfg, thisMachine(), log)
}

func attach(ctx context.Context, cfg AttachConfig, env environment, log *slog.Logger) (a *Attached, err error) {
	if cfg.Memory != 0 && cfg.Memory < MinMemory {
		return nil, errLittleMemory
	}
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
			a.keepInherited()
			err = errors.Join(err, a.Close(context.WithoutCancel(ctx)))
			a = nil
		}
	}()
	if err := a.dialKeeper(ctx, cfg.Keeper, cfg.Dir, log); err != nil {
		return a, err
	}
	ctx = a.startContext(ctx)
	if cfg.Dir != "" && !a.keeper.Inherited() {
		if _, err := awaitUnmount(ctx, cfg.Dir); err != nil {
			return a, err
		}
	}
	c, err := cfg.contact(ctx)
	if err != nil {
		return a, err
	}
	if c.id != nil {
		a.user, a.confined = c.id.User()
		a.warnOfToken(c.id, &cfg)
	}
	c.dial = env.dialer(c.dial)
	cluster := &remoteMap{contact: c, log: log, dialFailed: make(chan struct{}, 1)}
	options := c.options()
	options.Dial = cluster.Dial
	service := wire.NewMetaClient(options, c.addrs...)
	a.group.OnClose("the connection to the leader", func(context.Context) error { service.Close(); return nil })
	name, shared, files := fs.SessionMount.Name(peers.HostName()+":"+datadir.Abs(cfg.Dir)), always, log.With("part", "files")
	// no cache to invalidate, and write errors go to the caller
	if cfg.Dir == "" && !env.cachesWithoutMount {
		name, shared, files = "copy "+peers.HostName(), nil, nil
	}
	if err := a.resumeSession(ctx, service, name, log); err != nil {
		return a, err
	}
	session, err := a.openSession(ctx, func() (fs.Meta, error) {
		return client.OpenReconnecting(ctx, service, name, log.With("part", "metadata"))
	})
	if err != nil {
		return a, err
	}
	a.group.OnClose("the mount's session", func(ctx context.Context) error {
		if a.paused {
			return nil
		}
		ctx, cancel := context.WithTimeout(ctx, unmountWait)
		defer cancel()
		// after a timeout the session expires by itself
		if err := session.Close(ctx); ctx.Err() == nil {
			return err
		}
		return nil
	})
	if err := a.checkFolder(ctx, session); err != nil {
		return a, err
	}
	servers := wire.NewServers(options, nil)
	a.group.OnClose("the connections to the disks", func(context.Context) error { servers.Close(); return nil })
	cluster.Meta, cluster.service, cluster.servers = session, service, servers
	stripes := client.NewStripes(cluster, client.WithTimeouts(servers), rand.Uint64())
	stripes.Patient.Store(true)
	if a.confined {
		stripes.UseProxies()
	} else if !c.local {
		stripes.UseRelays(session)
	}
	fetcher := &remoteFetcher{cluster: cluster, options: options, nodes: map[string]*wire.Admin{}}
	a.group.OnClose("the off-site copy", fetcher.close)
	stripes.Fetch = fetcher.fetch
	sizes := cfg.sizes()
	stripes.LimitBuffers(sizes.buffers)
	cache, err := a.openCache(&cfg, client.StripeCacheOptions{
		Stripes: stripes, Connections: service.Connections, Log: log.With("part", "cache"),
	})
	if err != nil {
		return a, err
	}
	a.frontend.open(client.Options{
		Meta: session, Stripes: stripes, Clock: env.clock, Log: files, Postpones: true, Relaxed: cfg.Relaxed,
		Distant: always, RemoteLeader: always, StripeCache: cache, Connections: service.Connections,
		Shared: shared, RecordsWriters: true, ReadCache: int(sizes.readCache),
	})
	if err := stripes.Refresh(ctx); err != nil {
		return a, err
	}
	readOnly := c.id != nil && c.id.ReadOnly()
	o := mount.Options{
		Dir: cfg.Dir, Log: log.With("part", "mount"), Remote: always, Patience: cfg.Patience, Suid: cfg.Suid,
		Dev: cfg.Dev, Hides: cfg.Hides, ReadOnly: readOnly || cfg.ReadOnly, NoExec: cfg.NoExec, ReadOnlyToken: readOnly,
		Background: sizes.backgroundRequests(),
	}
	if err := a.resumeMount(ctx, o); err != nil {
		return a, err
	}
	a.group.Go("the open files", a.files.Run)
	a.group.Go("the cluster map", func(ctx context.Context) { cluster.follow(ctx, stripes.Refresh) })
	if cfg.Dir == "" || a.keeper.Inherited() {
		return a, nil
	}
	if err := fs.Sleep(ctx, sessionPropagation); err != nil {
		return a, err
	}
	return a, a.attach(o)
}

// Files returns the client through which this process can use the file system directly.
func (a *Attached) Files() *client.Client { return a.files }

// warnOfToken says so if the machine will not act as its user may expect.
func (a *Attached) warnOfToken(id *trust.Identity, cfg *AttachConfig) {
	if id.Ignores(cfg.Token) {
		a.log.Warn("the token is not used, because this machine was admitted before and keeps those rights; " +
			"run `wakefs token remove` for the earlier token, or give another --state")
	}
	if euid := os.Geteuid(); a.confined && cfg.Dir != "" && euid != 0 && uint32(euid) != a.user {
		a.log.Warn("new files will belong to the token's user, so this user may be unable to change them; "+
			"mount as root, or get a token with --user for this uid", "token_uid", a.user, "uid", euid)
	}
}

// checkFolder fails if the token is for a folder that has been removed, since nothing could be
// stored.
func (a *Attached) checkFolder(ctx context.Context, session fs.Meta) error {
	if !a.confined {
		return nil
	}
	way, err := session.Names(ctx, fs.RootIno, "", 1)
	if err == nil && len(way) == 0 {
		return fs.Errorf("token", fs.KindNotFound, "", "the folder of this machine's token has been removed; "+
			"run `wakefs token remove` for that token, and mount with a new one")
	}
	return err
}

// User returns the UID as which this process acts, if its token is for one folder.
func (a *Attached) User() (uid uint32, confined bool) { return a.user, a.confined }

func always() bool { return true }

// Close unmounts, flushes buffered writes and closes the session. If there is data to flush, it
// waits for an unreachable cluster.
func (a *Attached) Close(ctx context.Context) error {
	slow := time.AfterFunc(2*unmountWait, func() {
		a.log.Warn("waiting for the node: buffered writes are not stored yet; press ^C again to discard them")
	})
	defer slow.Stop()
	defer a.closeKeeper()
	return errors.Join(a.frontend.close(ctx), a.group.Close(ctx))
}
