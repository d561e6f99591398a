//go:build sim

package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	remote "github.com/wakefs/wakefs/fs/node"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/nodefile"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/triggers/calllog"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker"
)

// dataCapacity is the size of the disk of every data directory.
const dataCapacity = 1 << 30

// A machine is a node or a client-only mount, with the state that outlives its processes.
type machine struct {
	s       *simulation
	skew    atomic.Int64 // clock offset, ns
	proc    atomic.Pointer[process]
	zone    string
	version string
	// dir, if set, is the data directory of all its processes, whose sessions then have one name.
	// Each must be released before the next starts.
	dir      string
	programs []string // that functions may run there
	alone    bool     // it is a node without --listen
	// restoredFrom is nil for the machines of the cluster.
	restoredFrom *faultyBucket
	// layout is what bays returns. Only the holder of busy replaces it.
	layout atomic.Pointer[[]*disk.Mem]

	// busy is held by the fault or the chore that works on the machine, and guards what follows.
	busy     sync.Mutex
	addr     string
	data     *disk.Mem // the data directory; nil for a mount
	state    string    // a mount's directory for credentials
	attachTo string    // the address in a mount's command
}

// A process is one run of `wakefs up` or `wakefs mount`, without the kernel's part.
type process struct {
	addr  string
	dir   string // the path of the data directory, by default another for each process
	ctx   context.Context
	end   context.CancelFunc
	ended atomic.Bool // killed or stopping: its operations have no defined outcome
	dead  atomic.Bool // cut off from the network for good

	data    *disk.Faulty
	disks   []*disk.Faulty // by bay; nil for an empty one
	zone    string
	unmount []func()

	node  *Node // nil for a mount
	files *client.Client
	close func(context.Context) error
}

// newNodeMachine returns a machine with empty disks and an unused address.
func (s *simulation) newNodeMachine(rng *rand.Rand) *machine {
	x := &machine{s: s, addr: s.net.newAddress(), data: disk.NewMem(), version: Version()}
	x.data.SetCapacity(dataCapacity)
	rng = split(rng)
	x.setBays(newDisks(rng))
	x.zone = pick(rng, "a", "b", "c")
	return x
}

// bays returns the data disks by the number of their folder, with nil where one was taken out.
func (x *machine) bays() []*disk.Mem { return *x.layout.Load() }

func (x *machine) setBays(bays []*disk.Mem) { x.layout.Store(&bays) }

func (x *machine) disks() []*disk.Mem { return present(x.bays()) }

func present[D any](bays []*D) []*D {
	return slices.DeleteFunc(slices.Clone(bays), func(d *D) bool { return d == nil })
}

func (x *machine) isNode() bool { return x.data != nil }

func (s *simulation) newDir() string { return fmt.Sprint("/sim/", s.processes.Add(1)) }

// newProcess mounts the machine's disks for a new process.
func (x *machine) newProcess() *process {
	p := &process{addr: x.addr, zone: x.zone, dir: cmp.Or(x.dir, x.s.newDir())}
	p.ctx, p.end = context.WithCancel(context.WithValue(context.Background(), processKey{}, p))
	if x.isNode() {
		x.relocate(p.dir)
		p.data = disk.NewFaulty(x.data)
		p.unmount = []func(){disk.Simulate(p.dir, p.data)}
		for i, d := range x.bays() {
			p.mount(i, d)
		}
		p.healDisks(x.s.syncTime)
	}
	return p
}

var processDir = regexp.MustCompile(`/sim/\d+`)

// relocate changes the paths in node.json to those of a new process. Real processes would all see
// the same paths, but here a killed one or a clone must not reach the disks of another.
func (x *machine) relocate(dir string) {
	b, err := disk.ReadFile(x.data, nodefile.Name, 1<<20)
	if err == nil {
		err = disk.WriteFile(x.data, nodefile.Name, processDir.ReplaceAll(b, []byte(dir)))
	}
	if fs.KindOf(err) != fs.KindNotFound {
		x.s.must("changing the paths of "+x.addr, err)
	}
}

func (p *process) bayPath(i int) string { return fmt.Sprint(p.dir, "-disk", i) }

// mount puts a disk, or nil, into a bay or behind the last one.
func (p *process) mount(i int, d *disk.Mem) {
	if i == len(p.disks) {
		p.disks = append(p.disks, nil)
	}
	p.disks[i] = nil
	if d != nil {
		p.disks[i] = disk.NewFaulty(d)
		p.unmount = append(p.unmount, disk.Simulate(p.bayPath(i), p.disks[i]))
	}
}

func (p *process) allDisks() []*disk.Faulty { return append(present(p.disks), p.data) }

// healDisks removes the faults of all disks. A healthy disk still takes time to sync.
func (p *process) healDisks(syncTime time.Duration) {
	for _, d := range p.allDisks() {
		d.Heal()
		d.Add(disk.Fault{Op: disk.OpSync, Hook: func() { time.Sleep(syncTime) }})
	}
}

func (x *machine) environment(p *process) environment {
	return environment{
		version: x.version,
		clock: func() int64 {
			now := time.Now().Add(time.Duration(x.skew.Load()))
			if x.s.offsite != nil {
				x.s.offsite.witness.readClock(p, now)
			}
			return now.UnixNano()
		},
		dialer: func(dial wire.Dialer) wire.Dialer {
			return func(ctx context.Context, addr string) (net.Conn, error) {
				return dial(context.WithValue(ctx, processKey{}, p), addr)
			}
		},
		newPool:    func(worker.Options) pool { return inProcess{x.s.handler, x.programs} },
		openLog:    func(string) (*calllog.Log, error) { return calllog.OpenLog("") },
		dialBucket: x.bucketDialer(p),
		tuneMeta:   x.s.tuneMeta,
		tuneChunks: x.s.tuneChunks,
		window:     x.s.window,
	}
}

func (p *process) config() Config {
	var paths []string
	for i, d := range p.disks {
		if d != nil {
			paths = append(paths, p.bayPath(i))
		}
	}
	return Config{
		Data: p.dir, Disks: 1, Disk: paths, Listen: p.addr, Workers: 4, Buffers: 64 << 20, KeepDeleted: time.Minute,
		SnapshotEvery: 20 * time.Second, Zone: p.zone,
	}
}

// start runs `wakefs up` or `wakefs mount`, and returns when it serves. join and token may be
// empty.
func (x *machine) start(join, token string) error {
	defer x.s.expect(x.addr + " starts")()
	p := x.newProcess()
	log := slog.New(x.s.log).With("on", x.addr)
	if x.isNode() {
		cfg := p.config()
		cfg.Join, cfg.Token, cfg.History = join, token, x.s.keepsHistory
		if x.alone {
			cfg.Listen = ""
		}
		n, err := open(p.ctx, cfg, x.environment(p), log)
		if err != nil {
			p.release()
			return err
		}
		p.node, p.files, p.close = n, n.front.Files(), n.Close
	} else {
		env := x.environment(p)
		a, err := remote.Attach(p.ctx, remote.AttachConfig{
			Addr: x.attachTo, Token: token, State: x.state,
			Simulation: &remote.Simulation{Clock: env.clock, Dialer: env.dialer},
		}, log)
		if err != nil {
			p.release()
			return err
		}
		p.files, p.close = a.Files(), a.Close
	}
	x.proc.Store(p)
	return nil
}

// restart starts the machine with its usual command. A mount has --wait.
func (x *machine) restart() {
	x.s.until(x.addr+" restarts", func() error {
		err := x.start("", "")
		if x.isNode() || fs.KindOf(err) != fs.KindUnavailable {
			x.s.must(x.addr+" does not restart", err)
		}
		return err
	})
}

// offline runs a command, such as `wakefs recover`, on the disks of a stopped node.
func (x *machine) offline(command func(p *process) error) error {
	p := x.newProcess()
	defer p.release()
	return command(p)
}

// stop ends the process as SIGTERM does.
func (x *machine) stop() {
	defer x.s.expect(x.addr + " stops")()
	p := x.proc.Swap(nil)
	p.ended.Store(true)
	if err := p.close(context.Background()); err != nil {
		x.s.logf("%s stopped with: %v", x.addr, err) // unsynced writes may be lost without a quorum
	}
	p.release()
}

// kill cuts the power. rng decides which unsynced writes survive.
func (x *machine) kill(rng *rand.Rand) {
	p := x.proc.Swap(nil)
	p.ended.Store(true)
	x.s.net.disconnect(p)
	p.end()
	if x.isNode() {
		p.node.group.Cancel()
		p.node.router.Close() // ends the commits that outlive their callers
		if !x.alone {
			_ = p.node.listener.Close() // frees the address
		}
		x.install(x.image(rng))
	}
	x.s.background.Go(func() {
		if p.node != nil {
			p.healDisks(0)
		}
		_ = p.close(p.ctx) // only frees memory: the process has lost its disks and its network
		p.release()
	})
}

// An image is the content of a node's disks.
type image struct {
	data *disk.Mem
	bays []*disk.Mem
}

// image returns the disks as a power loss would leave them now.
func (x *machine) image(rng *rand.Rand) image {
	rng = split(rng)
	im := image{data: x.data.Crashed(rng)} // first, so that the metadata refers to no later shards
	for _, d := range x.bays() {
		if d != nil {
			d = d.Crashed(rng)
		}
		im.bays = append(im.bays, d)
	}
	return im
}

func (x *machine) install(im image) {
	x.data = im.data
	x.setBays(im.bays)
}

func (p *process) release() {
	p.dead.Store(true)
	p.end()
	for _, unmount := range p.unmount {
		unmount()
	}
}

// fenced returns the reason for which the node wants to exit, or nil.
func (p *process) fenced() error {
	if p.node != nil {
		select {
		case <-p.node.Fenced():
			return p.node.FencingReason()
		default:
		}
	}
	return nil
}

// command makes an admin call through the node's socket, as the CLI does.
func command[A any](p *process, name string, request any) (A, error) {
	c := admin.Dial(admin.Socket(p.dir))
	defer c.Close()
	ctx, cancel := context.WithTimeout(p.ctx, time.Minute)
	defer cancel()
	return admin.Call[A](ctx, c, name, request)
}

// inProcess is a pool that calls handle directly, whatever the script contains.
type inProcess struct {
	handle   func(*wake.Context, wake.Event) error
	programs []string
}

func (inProcess) HangingPaths() []string              { return nil }
func (inProcess) ProgramStatus() worker.ProgramStatus { return worker.ProgramStatus{} }
func (inProcess) SetPrograms(*worker.Programs)        {}
func (inProcess) ProbeImages(bool) error              { return errors.ErrUnsupported }

func (p inProcess) Runnable() (gs worker.Grants) {
	for _, name := range p.programs {
		gs.Add(worker.Grant{Kind: worker.GrantProgram, Name: name})
	}
	return gs
}

func (p inProcess) InvokeBatch(ctx context.Context, prog *script.Program, events []wake.Event, attempt int,
	budget wake.Budget, host worker.Host,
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
	if asked, ok := errors.AsType[*wake.RetryError](err); ok {
		o.RetryAfter = asked.After
	}
	return o, nil
}

func (p inProcess) Load(context.Context, *script.Program) (worker.Outcome, error) {
	return worker.Outcome{Result: worker.Succeeded}, nil
}
func (p inProcess) Warm()                     {}
func (p inProcess) Layers() ([]string, error) { return nil, nil }
func (p inProcess) Close() error              { return nil }
