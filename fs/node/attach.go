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

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/lifecycle"
	"github.com/wakefs/wakefs/fs/trust"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/mount"
	"github.com/wakefs/wakefs/mount/frontend"
)

// AttachConfig configures a mount of a cluster that runs in other processes.
type AttachConfig struct {
	Addr string // a node's host:port, or the path of its socket
	// admits this machine; empty if it was admitted before or the node is local
	Token string
	// directory for this machine's credentials; empty for the user's default
	State     string
	Dir       string        // mount point; empty for none, see Attached.Files
	Keeper    string        // socket of the keeper; empty for none
	Hides     bool          // allow a mount point that is not empty
	Patience  time.Duration // timeout of requests while the cluster is unreachable; 0 for none
	Relaxed   bool          // durability=fsync
	Buffers   uint64        // limit of the write buffers in bytes; 0 for a share of Memory
	Memory    uint64        // in bytes; 0 for DefaultMountMemory
	Cache     string        // directory for copies of stripes; empty for none
	CacheSize int64         // of those, in bytes; at least client.MinStripeCache
	Suid, Dev bool
	// as in mount.Options
	ReadOnly, NoExec bool

	Simulation *Simulation // nil in a real process
}

// A Simulation replaces the clock and the connections of a simulated machine. Such a machine has no
// mount point, but caches like a mount.
type Simulation struct {
	Clock  func() int64 // ns since the Unix epoch
	Dialer func(wire.Dialer) wire.Dialer
}

// Attached is a client-only mount: it stores no data and runs no functions.
type Attached struct {
	front frontend.Frontend
	group *lifecycle.Group
	log   *slog.Logger

	confined bool // to a folder, by the token
	user     uint32
}

// Attach mounts the cluster of the node at cfg.Addr and returns once the mount is serving. On error
// it stops whatever it has started.
func Attach(ctx context.Context, cfg AttachConfig, log *slog.Logger) (a *Attached, err error) {
	if cfg.Memory != 0 && cfg.Memory < frontend.MinMemory {
		return nil, frontend.ErrLittleMemory
	}
	if strings.ContainsRune(cfg.Addr, '/') {
		if cfg.Addr, err = filepath.Abs(cfg.Addr); err != nil {
			return nil, err
		}
	}
	if cfg.Dir != "" {
		if cfg.Dir, err = filepath.Abs(cfg.Dir); err != nil {
			return nil, err
		}
	}
	a = &Attached{group: lifecycle.New(context.Background(), log), log: log}
	defer func() {
		if err != nil {
			a.front.KeepInherited()
			err = errors.Join(err, a.Close(context.WithoutCancel(ctx)))
			a = nil
		}
	}()
	if err := a.front.DialKeeper(ctx, cfg.Keeper, cfg.Dir, log); err != nil {
		return a, err
	}
	ctx = a.front.StartContext(ctx)
	if cfg.Dir != "" && !a.front.Keeper().Inherited() {
		if _, err := frontend.AwaitUnmount(ctx, cfg.Dir); err != nil {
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
	clock := func() int64 { return time.Now().UnixNano() }
	if sim := cfg.Simulation; sim != nil {
		c.dial, clock = sim.Dialer(c.dial), sim.Clock
	}
	cluster := &remoteMap{contact: c, log: log, dialFailed: make(chan struct{}, 1)}
	options := c.options()
	options.Dial = cluster.Dial
	service := wire.NewMetaClient(options, c.addrs...)
	a.group.OnClose("the connection to the leader", func(context.Context) error { service.Close(); return nil })
	name, shared, files := fs.SessionMount.Name(wire.HostName()+":"+cfg.Dir), always, log.With("part", "files")
	// no cache to invalidate, and write errors go to the caller
	if cfg.Dir == "" && cfg.Simulation == nil {
		name, shared, files = "copy "+wire.HostName(), nil, nil
	}
	if err := a.front.ResumeSession(ctx, service, name, log); err != nil {
		return a, err
	}
	session, err := a.front.OpenSession(ctx, func() (fs.Meta, error) {
		if cfg.Dir != "" {
			defer time.AfterFunc(admissionNotice, func() { log.Warn(awaitsAdmission) }).Stop()
		}
		return client.OpenReconnecting(ctx, service, name, log.With("part", "metadata"))
	})
	if err != nil {
		return a, err
	}
	a.group.OnClose("the mount's session", func(ctx context.Context) error {
		if a.front.Paused() {
			return nil
		}
		ctx, cancel := context.WithTimeout(ctx, frontend.UnmountWait)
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
	stripes.LimitBuffers(sizes.Buffers)
	cache, err := a.openCache(&cfg, client.StripeCacheOptions{
		Stripes: stripes, Connections: service.Connections, Log: log.With("part", "cache"),
	})
	if err != nil {
		return a, err
	}
	a.front.Open(client.Options{
		Meta: session, Stripes: stripes, Clock: clock, Log: files, Postpones: true, Relaxed: cfg.Relaxed,
		Distant: always, RemoteLeader: always, StripeCache: cache, Connections: service.Connections,
		Shared: shared, RecordsWriters: true, ReadCache: int(sizes.ReadCache),
	})
	if err := stripes.Refresh(ctx); err != nil {
		return a, err
	}
	readOnly := c.id != nil && c.id.ReadOnly()
	o := mount.Options{
		Dir: cfg.Dir, Log: log.With("part", "mount"), Remote: always, Patience: cfg.Patience, Suid: cfg.Suid,
		Dev: cfg.Dev, Hides: cfg.Hides, ReadOnly: readOnly || cfg.ReadOnly, NoExec: cfg.NoExec, ReadOnlyToken: readOnly,
		Background: sizes.BackgroundRequests(),
	}
	if err := a.front.ResumeMount(ctx, o); err != nil {
		return a, err
	}
	a.group.Go("the open files", a.front.Files().Run)
	a.group.Go("the cluster map", func(ctx context.Context) { cluster.follow(ctx, stripes.Refresh) })
	if cfg.Dir == "" || a.front.Keeper().Inherited() {
		return a, nil
	}
	if err := fs.Sleep(ctx, frontend.SessionPropagation); err != nil {
		return a, err
	}
	return a, a.front.Attach(o)
}

// Files returns the client through which this process can use the file system directly.
func (a *Attached) Files() *client.Client { return a.front.Files() }

// Unmounted returns a channel that is closed when the mount ends for any reason, or nil if there is
// no mount.
func (a *Attached) Unmounted() <-chan struct{} { return a.front.Unmounted() }

// PauseOnClose makes Close leave the mount to the next process, if a keeper has it.
func (a *Attached) PauseOnClose() { a.front.PauseOnClose() }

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
	slow := time.AfterFunc(2*frontend.UnmountWait, func() {
		a.log.Warn("waiting for the node: buffered writes are not stored yet; press ^C again to discard them")
	})
	defer slow.Stop()
	defer a.front.CloseKeeper()
	return errors.Join(a.front.Close(ctx), a.group.Close(ctx))
}

// A mount logs awaitsAdmission if the opening of its session takes longer than admissionNotice.
const (
	admissionNotice = 3 * time.Second
	awaitsAdmission = "waiting to be admitted: a node's own mount must first store the writes that it has " +
		"buffered, which needs its disks and a leader; if that lasts, run `wakefs status` on that node"
)
