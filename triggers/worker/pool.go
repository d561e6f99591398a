package worker

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker/internal/protocol"
)

// ErrClosed is returned by the methods of a closed Pool.
var ErrClosed = errors.New("worker pool is closed")

// Options configures a Pool. A zero field selects its default.
type Options struct {
	// MaxRunning limits concurrent invocations. The default is four per core.
	MaxRunning int
	// MaxIdle limits the idle workers kept with their script loaded; negative keeps none. The
	// default is two per core and at least 16, so that functions that alternate keep their workers.
	MaxIdle int
	// IdleTimeout is how long an idle worker is kept. The default is 30 s.
	IdleTimeout time.Duration
	// Blank is the number of workers kept ready without a script once the first is needed; negative
	// keeps none. The default is 1.
	Blank int
	// StartTimeout is how long a new worker may take to start. The default is 2 min.
	StartTimeout time.Duration
	// MaxOutput limits the output kept per invocation, in bytes. The default is 64 KiB.
	MaxOutput int
	// Foreground reports whether there is work that has priority over functions. While there is,
	// workers are kept off one CPU. It is called every 10 ms while functions run, and must not
	// block. If it is nil, there is never such work.
	Foreground func() bool
	// Programs are those that scripts may run. If it is nil, there are none.
	Programs *Programs
	// Images has the images that their commands run in. If it is nil, there are none.
	Images *ImageCache
	// OwnCgroup lets the Pool divide the cgroup of this process, if that is delegated, to give each
	// program one of its own. At most one Pool of a process may do so.
	OwnCgroup bool
}

func (o *Options) setDefaults() {
	def := func(v *int, d int) {
		if *v == 0 {
			*v = d
		}
		*v = max(*v, 0)
	}
	cores := runtime.NumCPU()
	def(&o.MaxRunning, 4*cores)
	o.MaxRunning = max(o.MaxRunning, 1)
	def(&o.MaxIdle, max(16, 2*cores))
	def(&o.Blank, 1)
	def(&o.MaxOutput, 64<<10)
	if o.IdleTimeout == 0 {
		o.IdleTimeout = 30 * time.Second
	}
	if o.StartTimeout == 0 {
		o.StartTimeout = 2 * time.Minute
	}
}

// Pool runs invocations in worker processes, which it starts on demand. It is safe for concurrent
// use.
type Pool struct {
	opt      Options
	spawner  *spawner
	launcher atomic.Pointer[launcher]
	monitor  monitor
	slots    chan struct{} // a semaphore with one slot per running invocation
	starts   sync.WaitGroup
	probing  sync.Mutex // held by Layers; taken before mu

	mu       sync.Mutex
	closed   bool
	serial   int        // of the last worker
	idle     []*process // with a script loaded, least recently used first
	blank    []*process
	starting int // blank workers being started
	running  map[*process]struct{}
	reaper   *time.Timer
}

// NewPool returns a Pool. The caller must close it.
func NewPool(opt Options) *Pool {
	opt.setDefaults()
	p := &Pool{
		opt: opt, spawner: newSpawner(), slots: make(chan struct{}, opt.MaxRunning), running: map[*process]struct{}{},
		serial: rand.IntN(uidCount), // workers of two nodes that shared a user would share its limits
	}
	p.launcher.Store(newLauncher(&opt, p.spawner))
	p.monitor.priority.init(opt.Foreground)
	p.monitor.machine.init()
	return p
}

// Close kills all workers, including running ones, whose Invoke calls return ErrClosed.
func (p *Pool) Close() error {
	p.mu.Lock()
	if p.closed {
		p.mu.Unlock()
		return ErrClosed
	}
	p.closed = true
	if p.reaper != nil {
		p.reaper.Stop()
	}
	rest := append(p.idle, p.blank...)
	p.idle, p.blank = nil, nil
	for w := range p.running {
		w.kill(ErrClosed)
	}
	p.mu.Unlock()
	for _, w := range rest {
		w.discard()
	}
	for range cap(p.slots) {
		p.slots <- struct{}{} // every Invoke has returned
	}
	p.starts.Wait()
	p.launcher.Load().Kept.Clear()
	close(p.spawner.stop)
	if g := p.launcher.Load().Cgroup; g != "" {
		return g.Release()
	}
	return nil
}

// Layers returns the names of the active sandbox layers. If no worker has been started yet, it
// starts and stops one. A caller that cannot wait for that should call Layers in the background
// beforehand.
func (p *Pool) Layers() ([]string, error) {
	p.probing.Lock()
	defer p.probing.Unlock()
	if layers := p.spawner.known(); layers != nil {
		return layers, nil
	}
	w, err := p.newBlank()
	if err != nil {
		return nil, err
	}
	defer w.discard() // there may be no function to run
	return slices.Clone(w.layers), nil
}

// Warm starts the blank workers ahead of an expected invocation.
func (p *Pool) Warm() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.closed {
		p.refillLocked()
	}
}

// newBlank starts a worker and waits until it is ready.
func (p *Pool) newBlank() (*process, error) { return p.newWorker(nil) }

// newWorker is like newBlank, but starts a compiled function if c is not nil.
func (p *Pool) newWorker(c *compiled) (*process, error) {
	p.mu.Lock()
	if p.closed {
		p.mu.Unlock()
		return nil, ErrClosed
	}
	p.serial++
	serial := p.serial
	p.mu.Unlock()
	return p.spawner.spawn(c, serial, "", p.opt.StartTimeout)
}

// take returns a worker that has this version loaded, or else a blank one, and marks it as running.
// A compiled function, for which c is not nil, needs a new one in place of a blank one.
func (p *Pool) take(version string, c *compiled) (*process, error) {
	p.mu.Lock()
	if p.closed {
		p.mu.Unlock()
		return nil, ErrClosed
	}
	var w *process
	// The most recently used one is the warmest.
	for i := len(p.idle) - 1; i >= 0 && w == nil; i-- {
		if p.idle[i].version == version {
			w = p.idle[i]
			p.idle = slices.Delete(p.idle, i, i+1)
		}
	}
	if w == nil && c == nil {
		if n := len(p.blank); n > 0 {
			w = p.blank[n-1]
			p.blank = p.blank[:n-1]
		}
		p.refillLocked()
	}
	if w != nil {
		p.running[w] = struct{}{}
		p.mu.Unlock()
		return w, nil
	}
	p.mu.Unlock()
	w, err := p.newWorker(c)
	if err != nil {
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		go w.discard()
		return nil, ErrClosed
	}
	p.running[w] = struct{}{}
	return w, nil
}

// refillLocked starts blank workers in the background until there are enough.
func (p *Pool) refillLocked() {
	for len(p.blank)+p.starting < p.opt.Blank {
		p.starting++
		p.starts.Add(1)
		go func() {
			defer p.starts.Done()
			w, err := p.newBlank() // an error will recur when a worker is needed
			p.mu.Lock()
			defer p.mu.Unlock()
			p.starting--
			if err != nil {
				return
			}
			if p.closed || len(p.blank) >= p.opt.Blank {
				go w.discard()
				return
			}
			p.blank = append(p.blank, w)
		}()
	}
}

// put returns a worker to the pool after an invocation that it survived.
func (p *Pool) put(w *process) {
	w.used = time.Now()
	p.mu.Lock()
	delete(p.running, w)
	var surplus *process
	if p.closed || w.retire || p.opt.MaxIdle == 0 {
		surplus = w
	} else {
		p.idle = append(p.idle, w)
		if len(p.idle) > p.opt.MaxIdle {
			surplus = p.idle[0]
			p.idle = slices.Delete(p.idle, 0, 1)
		}
		if p.reaper == nil {
			p.reaper = time.AfterFunc(p.opt.IdleTimeout, p.reap)
		}
	}
	p.mu.Unlock()
	if surplus != nil {
		surplus.discard()
	}
}

// remove drops a dead worker from the pool.
func (p *Pool) remove(w *process) {
	p.mu.Lock()
	delete(p.running, w)
	p.mu.Unlock()
	w.release()
}

// reap stops workers that have been idle for too long.
func (p *Pool) reap() {
	p.mu.Lock()
	var old []*process
	for len(p.idle) > 0 && time.Since(p.idle[0].used) >= p.opt.IdleTimeout {
		old = append(old, p.idle[0])
		p.idle = slices.Delete(p.idle, 0, 1)
	}
	p.reaper = nil
	if len(p.idle) > 0 && !p.closed {
		p.reaper = time.AfterFunc(p.opt.IdleTimeout-time.Since(p.idle[0].used), p.reap)
	}
	p.mu.Unlock()
	for _, w := range old {
		w.discard()
	}
}

// Invoke runs a script for an event against host and returns the outcome. attempt counts from 1.
// Invoke waits while MaxRunning invocations are running.
//
// A script that fails or is killed yields an Outcome, not an error. An error means that the script
// could not be run to its end: no worker could be started, the machine had no memory for it, ctx
// ended, or the Pool was closed. The caller must then discard its effects on host, as after a
// failure.
//
// The worker is killed when ctx ends or a budget is exceeded, but Invoke waits for any call of host
// that is in progress. host should therefore end its calls at that point too.
func (p *Pool) Invoke(
	ctx context.Context, prog *script.Program, e wake.Event, attempt int, budget wake.Budget, host Host,
) (Outcome, error) {
	return p.InvokeBatch(ctx, prog, []wake.Event{e}, attempt, budget, host)
}

// MaxBatch limits the sum of EventSize over the events of one InvokeBatch, in bytes.
const MaxBatch = protocol.MaxData

// EventSize returns an upper bound on the encoded size of an event, in bytes.
func EventSize(e *wake.Event) int { return protocol.EventSize(e) }

// InvokeBatch is like Invoke, but passes several events in one call. There must be at least one,
// and exactly one if the program does not take batches.
func (p *Pool) InvokeBatch(
	ctx context.Context, prog *script.Program, events []wake.Event, attempt int, budget wake.Budget, host Host,
) (Outcome, error) {
	if len(events) == 0 || len(events) > 1 && prog.Spec.Batch == 0 {
		return Outcome{}, fmt.Errorf("cannot pass %d events to %s", len(events), prog.Spec.Handler())
	}
	return p.run(ctx, prog, events, attempt, budget, host)
}

// Load loads a script into a worker, within the script's budget, and leaves the worker waiting for
// events. If the script cannot be loaded, the outcome is Broken, with the reason.
func (p *Pool) Load(ctx context.Context, prog *script.Program) (Outcome, error) {
	return p.run(ctx, prog, nil, 1, prog.Spec.Budget, nil)
}

// run implements InvokeBatch, or Load if there are no events.
func (p *Pool) run(
	ctx context.Context, prog *script.Program, events []wake.Event, attempt int, budget wake.Budget, host Host,
) (Outcome, error) {
	select {
	case p.slots <- struct{}{}:
	case <-ctx.Done():
		return Outcome{}, ctx.Err()
	}
	defer func() { <-p.slots }()
	c, err := p.compiledOf(prog, &budget)
	if err != nil {
		return Outcome{}, err
	}

	for range 3 {
		w, err := p.take(prog.Spec.Version, c)
		if err != nil {
			return Outcome{}, err
		}
		run := &run{
			pool: p, p: w, prog: prog, events: events, attempt: attempt,
			server: server{host: host, budget: budget, c: w.conn, spec: prog.Spec},
		}
		if host != nil { // Load has none
			run.key = host.Key()
			run.out.tee = host.Output
			host.SharedBy(&run.server.hostMu)
		}
		out, err := run.do(ctx)
		if errors.Is(err, errStale) {
			continue // an idle worker had died before it saw the event; try another
		}
		return out, err
	}
	return Outcome{}, fmt.Errorf("idle workers keep dying: %w", errStale)
}
