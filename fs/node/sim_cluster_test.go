package node

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/wakefs/wakefs/chunks"
	"github.com/wakefs/wakefs/chunks/segment"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/node/internal/datadir"
	"github.com/wakefs/wakefs/fs/trust"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/meta"
	"github.com/wakefs/wakefs/triggers"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker"
)

// simCluster is a cluster in this process. Its nodes consist of the same parts as Open's, on an
// in-memory network and disks.
type simCluster struct {
	t       testing.TB
	log     *slog.Logger
	net     *wire.Memory
	tune    func(*meta.Options)
	handle  func(*wake.Context, wake.Event) error // the body of every function
	nodes   []*machine
	cleanup sync.WaitGroup // cleanup of killed nodes
}

// machine is the persistent state of one node. Only the test's goroutine changes it.
type machine struct {
	c          *simCluster
	id, addr   string
	data, disk *disk.Mem    // disk holds the shards
	skew       atomic.Int64 // clock offset, ns
	process    atomic.Pointer[process]
}

// process is one run of a node, from start to stop.
type process struct {
	*Node
	addr string
	ctx  context.Context // canceled when it stops
	end  context.CancelFunc
	dead atomic.Bool // killed: whatever it still does has no effect

	data, disk *disk.Faulty
	served     sync.WaitGroup
	handle     func(*wake.Context, wake.Event) error
}

func newSimCluster(t testing.TB, nodes int) *simCluster {
	c := &simCluster{t: t, net: wire.NewMemory(), log: slog.New(slog.DiscardHandler)}
	if os.Getenv("WAKEFS_LOG") != "" {
		c.log = slog.New(slog.NewTextHandler(os.Stderr, nil)).With("test", t.Name())
	}
	for i := range nodes {
		x := &machine{
			c: c, id: fmt.Sprintf("%08d", i+1), addr: fmt.Sprintf("10.0.0.%d:7400", i+1), data: disk.NewMem(),
			disk: disk.NewMem(),
		}
		x.data.SetCapacity(1 << 30)
		x.disk.SetCapacity(1 << 30)
		c.nodes = append(c.nodes, x)
	}
	return c
}

// bootstrap starts the first node and joins the others to it.
func (c *simCluster) bootstrap(ctx context.Context) error {
	first := c.nodes[0]
	if err := first.start(ctx); err != nil {
		return err
	}
	n := first.process.Load()
	for _, x := range c.nodes[1:] {
		if err := x.admit(ctx, n.trust); err != nil {
			return err
		}
	}
	errs := make(chan error)
	for _, x := range c.nodes[1:] {
		go func() { errs <- x.start(ctx) }()
	}
	var err error
	for range c.nodes[1:] {
		err = errors.Join(err, <-errs)
	}
	return err
}

// admit admits the node as `wakefs up --join` does.
func (x *machine) admit(ctx context.Context, by *trust.Authority) error {
	token, m, err := by.Token(ctx, fs.NodeMember, time.Hour)
	if err != nil {
		return err
	}
	secret, err := base64.RawURLEncoding.DecodeString(strings.Split(token, ".")[2][len(m.ID):])
	if err != nil {
		return err
	}
	a, err := by.Admit(ctx, trust.Request{Member: m.ID, Secret: secret, Name: x.addr})
	if err != nil {
		return err
	}
	x.id = m.ID
	return errors.Join(x.data.MkdirAll("node"), disk.WriteFile(disk.Sub(x.data, "node"), "trust.json", a.Authority),
		x.data.SyncDir("."))
}

// close stops all nodes without waiting, as a second signal does.
func (c *simCluster) close() {
	for _, x := range c.nodes {
		if l := x.process.Swap(nil); l != nil {
			l.dead.Store(true)
			c.cleanup.Go(func() { x.release(l) })
		}
	}
	c.cleanup.Wait()
}

func (x *machine) clock() int64 { return time.Now().UnixNano() + x.skew.Load() }

// dialer returns a dialer that fails once the process is dead.
func (l *process) dialer(x *machine) wire.Dialer {
	dial := x.c.net.DialFrom(x.addr)
	return func(ctx context.Context, addr string) (net.Conn, error) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(l.ctx, cancel)()
		nc, err := dial(ctx, addr)
		if err == nil && l.dead.Load() {
			_ = nc.Close() // nothing was sent
			err = net.ErrClosed
		}
		return nc, err
	}
}

// start starts the node from the state of its disks.
func (x *machine) start(ctx context.Context) (err error) {
	l := &process{data: disk.NewFaulty(x.data), disk: disk.NewFaulty(x.disk), handle: x.c.handle}
	n := newNode(Config{Data: "/" + x.id, Workers: 4, Buffers: 64 << 20, Listen: x.addr}, x.clock,
		x.c.log.With("on", x.addr))
	n.layout = datadir.Layout{Version: datadir.Version, Node: x.id, Listen: x.addr}
	l.ctx, l.end, l.addr = n.group.Context(), n.group.Cancel, x.addr
	l.Node = n
	defer func() {
		if err != nil {
			l.dead.Store(true)
			x.release(l)
		}
	}()
	for _, dir := range []string{"node", "meta"} {
		if err := l.data.MkdirAll(dir); err != nil {
			return err
		}
	}
	if err := l.data.SyncDir("."); err != nil {
		return err
	}
	n.dir = disk.Sub(l.data, "node")
	if n.trust, err = trust.Open(n.dir, x.id, []byte("of sessions"), time.Now); err != nil {
		return err
	}
	n.connect(x.addr, n.trust.Identity(),
		wire.ClientOptions{Dial: l.dialer(x), Ping: scaled(300 * time.Millisecond), MaxBackoff: 50 * time.Millisecond})
	o := meta.Options{
		Disk: disk.Sub(l.data, "meta"), Logger: n.log.With("part", "meta"), Servers: n.servers, Clock: n.clock,
		Streams: n.raft, Peers: n.tracker.Candidates,
		Reserve: 1 << 20, Cache: 1 << 20, BlockCache: 1 << 20,
	}
	if first := x.c.nodes[0]; x != first {
		n.layout.Home = []string{first.addr}
		o.Join, o.Name = true, x.id
	}
	x.c.tune(&o)
	if n.meta, err = meta.Open(o); err != nil {
		return err
	}
	n.group.OnClose(func(context.Context) error { return n.meta.Close() })
	if n.listener, err = x.c.net.Listen(x.addr); err != nil {
		return err
	}
	server := n.newServer()
	l.served.Go(func() { _ = server.Serve(n.listener) }) // always ErrServerClosed
	for _, open := range []func(context.Context) error{
		n.openRouter, l.openDisk, n.openStripes, n.openClient, l.openFunctions,
	} {
		if err := open(ctx); err != nil {
			return err
		}
	}
	n.markStarted()
	x.process.Store(l)
	return nil
}

// openDisk opens the chunk server, and reopens it after a failure.
func (l *process) openDisk(ctx context.Context) error {
	cache := pebble.NewCache(1 << 20)
	l.group.OnClose(func(context.Context) error { cache.Unref(); return nil })
	open := func() (chunks.Opened, error) {
		return chunks.Open(chunks.Options{
			ID: 1, Disk: l.disk, Logger: l.log.With("part", "chunks"), ProbeEvery: 200 * time.Millisecond, ScrubRate: -1,
			Segment: segment.Options{
				Cache: cache, System: l.layout.System, SegmentSize: 16 << 20, Preallocate: 1 << 20, Reserve: -1,
			},
			OnCorrupt: l.onCorrupt,
		})
	}
	server, err := open()
	if err != nil {
		return err
	}
	id, err := l.servers.Register(ctx, l.session, l.clock(),
		fs.ServerInfo{UUID: server.(*chunks.Server).UUID(), Domain: l.layout.Node + "/0"})
	if err != nil {
		return errors.Join(err, server.Close())
	}
	d := chunks.NewDisk(id, server, nil, open, 200*time.Millisecond, l.log.With("part", "chunks"))
	l.group.OnClose(func(context.Context) error { return d.Close() })
	l.servers.Add(id, "", d)
	return nil
}

func (l *process) openFunctions(context.Context) (err error) {
	if l.output, err = triggers.OpenLog(""); err != nil {
		return err
	}
	l.pool = inProcess{l.handle}
	if err := l.openFunctionService(); err != nil {
		return err
	}
	l.group.Go(l.functions.FollowLeadership)
	return nil
}

// kill simulates a power loss. rng decides which unsynced writes survive.
func (x *machine) kill(rng *rand.Rand) {
	l := x.process.Swap(nil)
	l.dead.Store(true)
	l.end()
	_ = l.listener.Close()
	for _, o := range x.c.nodes {
		x.c.net.CutAll(x.addr, o.addr)
	}
	// first, so the metadata never refers to shards written after the crash
	x.data = x.data.Crashed(rng)
	x.disk = x.disk.Crashed(rng)
	x.c.cleanup.Go(func() { x.release(l) })
}

// release frees the resources of a dead process.
func (x *machine) release(l *process) {
	l.data.Heal()
	l.disk.Heal()
	now, cancel := context.WithCancel(context.Background())
	cancel()
	err := l.Close(now)
	l.served.Wait()
	if err != nil {
		l.log.Info("closed", "err", err)
	}
}

// inProcess is a pool that calls handle directly, whatever the script contains.
type inProcess struct {
	handle func(*wake.Context, wake.Event) error
}

func (p inProcess) InvokeBatch(ctx context.Context, prog *script.Program, events []wake.Event, attempt int,
	budget wake.Budget, host wake.Host,
) (worker.Outcome, error) {
	start := time.Now()
	c := wake.NewContext(host, wake.Invocation{Trigger: prog.Spec.Name, Attempt: attempt, Budget: budget, Started: start})
	var err error
	for i := range events {
		if err == nil {
			err = p.handle(c, events[i])
		}
	}
	if end := wake.End(c); err == nil {
		err = end
	}
	if ctx.Err() != nil {
		return worker.Outcome{}, ctx.Err()
	}
	o := worker.Outcome{Result: worker.Succeeded, Wall: time.Since(start)}
	if err != nil {
		o.Result, o.Reason = worker.Failed, err.Error()
	}
	return o, nil
}

func (p inProcess) Load(context.Context, *script.Program) (worker.Outcome, error) {
	return worker.Outcome{Result: worker.Succeeded}, nil
}
func (p inProcess) Warm()                     {}
func (p inProcess) Layers() ([]string, error) { return nil, nil }
func (p inProcess) Close() error              { return nil }
