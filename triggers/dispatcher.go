package triggers

import (
	"context"
	"log/slog"
	"maps"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/triggers/internal/sched"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker"
)

// Pool runs functions; a *worker.Pool does it in processes, and says what is asked of each method.
type Pool interface {
	InvokeBatch(ctx context.Context, prog *script.Program, events []wake.Event, attempt int, budget wake.Budget, host wake.Host) (worker.Outcome, error)
	Load(ctx context.Context, prog *script.Program) (worker.Outcome, error)
	Warm()
}

// Options configure a Dispatcher. All but Workers, Logger and the zero-able ones are required.
type Options struct {
	Meta    fs.Meta         // a session of the dispatcher's own
	Stripes *client.Stripes // the node's
	Pool    Pool
	Output  *Log
	Clock   func() int64 // ns since the Unix epoch
	Log     *slog.Logger // nil: discard
	Workers int          // calls at once on this node. Default: twice the CPUs, at least 4
	// Idle tells what share of the node, 0 to 1, foreground work leaves; //wake:idle goes by it. It is asked a few times a
	// second at most, by one goroutine. nil: all of it.
	Idle func() float64
	// OwnerLimits bound what all functions of one owner together use, on whatever node; root's have none.
	OwnerLimits []fs.Limit
	// Writing tells whether somebody has a file open for writing: it has arrived when nobody has any more, of which Released is told.
	// nil: nobody ever has.
	Writing func(fs.Ino) bool
	HTTP    *Outbound // nil: functions can send no requests
	Secrets *Secrets  // nil: there are none

	ID, Name string // of this node, for the log of a cluster
	// Near tells how many bytes of the files that a call is about each node has on its own disks, by its ID. nil: nobody knows.
	Near func(ctx context.Context, call []fs.Invocation) map[string]int64
}

func (o *Options) setDefaults() {
	if o.Workers == 0 {
		o.Workers = max(4, 2*runtime.NumCPU())
	}
	if o.Idle == nil {
		o.Idle = func() float64 { return 1 }
	}
	if o.HTTP == nil {
		o.HTTP = &Outbound{}
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
}

// Dispatcher runs the invocations that wait in the metadata.
type Dispatcher struct {
	o      Options
	here   *Runner
	others others

	broken   sync.Map // versions that do not compile
	executed atomic.Uint64

	poke      chan struct{}              // wakes the keeper; holds one
	schedules map[string]script.Schedule // by their text; only the keeper uses it
	policy    sched.IdlePolicy           // only the keeper uses it

	runners   sync.WaitGroup
	mu        sync.Mutex
	cond      *sync.Cond // of mu: the queue changed, or the fetcher's place is free
	q         *sched.Queue
	cursor    fs.InvocationID              // all up to here were seen
	fetching  bool                         // one runner waits at the metadata
	refilling bool                         // one reads what was skipped
	forgets   int                          // calls of Forget: what was read of the queue before one is not to be believed
	fetched   int                          // invocations read from the metadata, each as often as it was
	active    int                          // calls
	starving  int                          // of these, those for which others wait: see alone
	underway  map[fs.InvocationID]Underway // of these
	quiet     bool                         // the node has little else to do
	left      float64                      // what Idle said last
	nextDue   int64                        // ns, the next time of a schedule; 0: there is none
	sleepsTo  int64                        // ns, when the keeper wakes by itself
	triggers  map[string]fs.Trigger
	held      map[string]bool // none of their events are handled yet
	closed    bool
}

// NewDispatcher returns a Dispatcher; Run runs it.
func NewDispatcher(o Options) *Dispatcher {
	o.setDefaults()
	var history []sched.PastCall // limits hold across a restart
	calls, _, _ := o.Output.kept(0, func(e *Entry) bool { return e.Invocation != 0 })
	for i := range calls {
		e := &calls[i]
		history = append(history, sched.PastCall{Trigger: e.Trigger, Time: e.Time, Wall: e.Wall, CPU: e.CPU})
	}
	q := sched.New(sched.Options{
		OwnerLimits: o.OwnerLimits, History: history, Writing: o.Writing,
		EventSize: eventSize, MaxBatchSize: worker.MaxBatch,
	})
	d := &Dispatcher{
		o: o, here: &Runner{o: o}, q: q, poke: make(chan struct{}, 1), quiet: true, left: 1,
		triggers: make(map[string]fs.Trigger), held: make(map[string]bool),
		underway: make(map[fs.InvocationID]Underway), schedules: make(map[string]script.Schedule),
	}
	d.cond = sync.NewCond(&d.mu)
	return d
}

// eventSize returns the size of an event as it is sent to a worker, in bytes.
func eventSize(e *fs.Event) int {
	w := eventOf(e)
	return worker.EventSize(&w)
}

// refreshEvery is how often the registrations and the oldest waiting invocations are looked
// at anew, for what changed without this node's doing.
const refreshEvery = 2 * time.Second

// Run runs invocations until ctx ends, and returns when the last has ended.
func (d *Dispatcher) Run(ctx context.Context) error {
	if err := d.Refresh(ctx); err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, func() {
		d.mu.Lock()
		d.closed = true
		d.cond.Broadcast()
		d.mu.Unlock()
	})
	defer stop()
	for range d.o.Workers + 1 { // one of them waits for more
		d.runners.Go(func() { d.work(ctx) })
	}
	d.keep(ctx)
	d.runners.Wait()
	return nil
}

// work makes calls until there is nothing for this goroutine to do any more.
func (d *Dispatcher) work(ctx context.Context) {
	for {
		call := d.next(ctx)
		if call == nil {
			return
		}
		again, used := d.run(ctx, call)
		d.done(call, again, used)
	}
}

// keep wakes the runners for what waited for its time, follows the schedules, and looks at the
// registrations and the oldest invocations anew, until ctx ends.
func (d *Dispatcher) keep(ctx context.Context) {
	looked := d.o.Clock()
	for ctx.Err() == nil {
		t := time.NewTimer(d.untilNext())
		select {
		case <-t.C:
		case <-d.poke:
		case <-ctx.Done():
		}
		t.Stop()
		if now := d.o.Clock(); now-looked >= int64(refreshEvery) {
			looked = now
			if err := d.Rescan(ctx); err != nil && ctx.Err() == nil {
				d.o.Log.Warn("the queue of invocations cannot be read; trying again", "err", err)
			}
		}
		if err := d.schedule(ctx); err != nil && ctx.Err() == nil {
			d.o.Log.Warn("the event of a schedule cannot be queued; trying again", "err", err)
			_ = fs.Sleep(ctx, time.Second)
		}
		left := d.o.Idle()
		quiet := d.policy.Update(left)
		d.mu.Lock()
		d.quiet, d.left = quiet, left
		if d.others.any.Load() && !d.others.courier {
			d.others.courier = true
			d.runners.Go(func() { d.work(ctx) })
		}
		d.q.Promote(d.o.Clock())
		d.cond.Broadcast()
		d.mu.Unlock()
	}
}

// idleEvery is how often the load of the node is looked at while there is work for idle times.
const idleEvery = 500 * time.Millisecond

// untilNext is how long the keeper sleeps: until something that waits for its time may run, or for the next look.
func (d *Dispatcher) untilNext() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	wait := refreshEvery
	if d.q.HasIdleWork() {
		wait = idleEvery
	}
	now := d.o.Clock()
	for _, at := range []int64{d.q.NextWakeup(), d.nextDue} {
		if at != 0 {
			wait = min(wait, max(time.Millisecond, time.Duration(at-now)))
		}
	}
	d.sleepsTo = now + int64(wait)
	return wait
}

// pokeLocked wakes the keeper if something is to run before it would wake.
func (d *Dispatcher) pokeLocked() {
	if at := d.q.NextWakeup(); at != 0 && at < d.sleepsTo {
		d.sleepsTo = at
		d.pokeKeeper()
	}
}

func (d *Dispatcher) pokeKeeper() {
	select {
	case d.poke <- struct{}{}:
	default: // it has been woken
	}
}

// Rescan picks up what the cursor has passed: dead letters that were sent once more, and what another
// node left.
func (d *Dispatcher) Rescan(ctx context.Context) error {
	if err := d.Refresh(ctx); err != nil {
		return err
	}
	d.mu.Lock()
	d.q.BeginRead()
	forgets := d.forgets
	d.mu.Unlock()
	batch, err := d.o.Meta.Waiting(ctx, "", 0, fetchLimit, false)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.q.EndRead()
	d.q.ExpireEnded(d.o.Clock())
	if err != nil || d.forgets != forgets {
		return err
	}
	for _, inv := range batch {
		if inv.ID <= d.cursor {
			d.q.Offer(inv, d.o.Clock())
		}
	}
	return nil
}

// Refresh reads the registrations anew. Whoever changes one calls it, so that the change is
// in force for the next invocation.
func (d *Dispatcher) Refresh(ctx context.Context) error {
	list, err := d.o.Meta.Triggers(ctx)
	if err != nil {
		return err
	}
	m := make(map[string]fs.Trigger, len(list))
	rules := make(map[string]sched.Rule, len(list))
	for i := range list {
		m[list[i].Name] = list[i]
		r := ruleOf(&list[i])
		if _, ok := d.broken.Load(list[i].Name + "@" + list[i].Version); ok {
			r.Concurrency = 0
		}
		rules[list[i].Name] = r
		if rules[list[i].Name].Concurrency > 0 {
			d.o.Pool.Warm()
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for name := range d.held {
		if r, ok := rules[name]; ok {
			r.Concurrency = 0
			rules[name] = r
		}
	}
	d.q.Configure(rules)
	for name, t := range m {
		if old, ok := d.triggers[name]; ok && t.Stats.Dead < old.Stats.Dead {
			d.q.Rewind(name) // dead letters wait once more, under the IDs they had
		}
	}
	d.triggers = m
	d.cond.Broadcast()
	if d.nextDue == 0 {
		d.pokeKeeper() // there may be a schedule now
	}
	return nil
}

func (d *Dispatcher) isWritten(ino fs.Ino) bool { return d.o.Writing != nil && d.o.Writing(ino) }

// hold keeps the events of a trigger waiting, until it is let go and the next Refresh.
func (d *Dispatcher) hold(trigger string, on bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if on {
		d.held[trigger] = true
	} else {
		delete(d.held, trigger)
	}
}

// Forget reads anew what waits for a trigger, some of which has been dropped.
func (d *Dispatcher) Forget(trigger string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.forgets++
	if _, ok := d.triggers[trigger]; ok {
		d.q.Reload(trigger)
		d.cond.Broadcast()
	}
}

func ruleOf(t *fs.Trigger) sched.Rule {
	r := sched.Rule{
		Batch: int(t.Batch), BatchWait: time.Duration(t.BatchWait), Settle: t.Settle > 0, Idle: t.Idle,
		Watch: IsWatch(t.Name), Order: t.Order, Owner: t.Owner.UID, Limits: t.Limits, Version: t.Version,
		CPU: t.Budget.CPU,
	}
	if !t.Disabled && t.Version != "" {
		r.Concurrency = max(1, int(t.Concurrency))
	}
	return r
}

// manyPlaces is of how many places for calls one is kept free of slow functions. Of fewer each is needed.
const manyPlaces = 4

// fetchLimit is how many invocations are fetched at once.
const fetchLimit = 512

// next returns the invocations of the next call, or nil when the dispatcher has been stopped or has a runner too many. The runner that waits for new ones
// at the metadata is the one that runs the first of them: a lone event crosses no other goroutine on its way. There is always one
// that waits, however much there is to run, so that what is new is seen.
func (d *Dispatcher) next(ctx context.Context) []fs.Invocation {
	d.mu.Lock()
	defer d.mu.Unlock()
	for !d.closed {
		if d.others.dismissLocked() {
			d.cond.Signal() // who was woken is another
			return nil
		}
		if full := d.active-d.others.away >= d.o.Workers; d.starving == 0 && (!full || d.others.roomLocked(d.active-d.others.away-d.o.Workers)) {
			if trigger, after, ok := d.q.NextRefill(); ok && !d.refilling {
				d.refillLocked(ctx, trigger, after)
				continue
			}
			if inv, ok := d.q.PickFolder(); ok {
				d.unfoldLocked(ctx, inv)
				continue
			}
			last := d.o.Workers >= manyPlaces && d.active-d.others.away == d.o.Workers-1 && !d.others.roomLocked(0)
			free := sched.Capacity{Idle: d.quiet || d.others.quietLocked(), RemoteOnly: full, LastSlot: last}
			if call := d.q.Pick(d.o.Clock(), free); call != nil {
				d.active++
				for i := range call {
					d.underway[call[i].ID] = Underway{Since: d.o.Clock(), Node: d.o.Name}
				}
				d.cond.Signal() // there may be more, and the fetcher's place may be free
				return call
			}
			d.pokeLocked()
		}
		if d.fetching {
			d.cond.Wait()
			continue
		}
		d.fetchLocked(ctx)
	}
	return nil
}

// fetchLocked waits for new invocations. It lets go of mu meanwhile.
func (d *Dispatcher) fetchLocked(ctx context.Context) {
	d.fetching = true
	after, forgets := d.cursor, d.forgets
	d.mu.Unlock()
	batch, err := d.o.Meta.Waiting(ctx, "", after, fetchLimit, true)
	if err != nil && ctx.Err() == nil {
		d.o.Log.Warn("waiting for invocations failed; trying again", "err", err)
		_ = fs.Sleep(ctx, time.Second)
	}
	d.mu.Lock()
	d.fetching = false
	d.fetched += len(batch)
	if d.forgets != forgets {
		return // the cursor stays: it is fetched again
	}
	now := d.o.Clock()
	for _, inv := range batch {
		if _, ok := d.triggers[inv.Trigger]; !ok {
			// Registered since the last look: one that is not there at all has no waiting invocations.
			d.mu.Unlock()
			err := d.Refresh(ctx)
			d.mu.Lock()
			if err != nil {
				return // the cursor stays: it is fetched again
			}
		}
		d.q.Offer(inv, now)
		d.cursor = max(d.cursor, inv.ID)
	}
}

// refillLocked reads what a line has skipped. It lets go of mu meanwhile.
func (d *Dispatcher) refillLocked(ctx context.Context, trigger string, after fs.InvocationID) {
	d.refilling = true
	d.q.BeginRead()
	through := d.cursor // no older one waits that the answer has not, if it is the last
	forgets := d.forgets
	d.mu.Unlock()
	page, err := d.o.Meta.Waiting(ctx, trigger, after, fetchLimit, false)
	if err != nil && ctx.Err() == nil {
		d.o.Log.Warn("reading the queue of invocations failed; trying again", "err", err)
		_ = fs.Sleep(ctx, time.Second)
	}
	d.mu.Lock()
	d.refilling = false
	d.q.EndRead()
	d.fetched += len(page)
	if err != nil || d.forgets != forgets {
		return
	}
	if n := len(page); n == fetchLimit {
		through = page[n-1].ID
	}
	if d.q.Refill(trigger, after, page, through, d.cursor, d.o.Clock()) {
		d.cond.Broadcast()
	}
}

// unfoldEntries is how many entries of a moved folder have their events in one Tx.
const unfoldEntries = 256

// unfoldLocked makes the events of files in a folder that was moved. It lets go of mu meanwhile.
func (d *Dispatcher) unfoldLocked(ctx context.Context, inv fs.Invocation) {
	d.mu.Unlock()
	tx := &fs.Tx{Time: d.o.Clock(), Chain: inv.Event.Chain, Ops: []fs.Op{&fs.Unfold{ID: inv.ID, Entries: unfoldEntries}}}
	_, err := d.o.Meta.Propose(ctx, tx, fs.Accepted)
	failed := err != nil && ctx.Err() == nil && fs.KindOf(err) != fs.KindConflict // then it does not wait any more
	if failed {
		d.o.Log.Warn("the files in a moved folder have no events yet; trying again", "folder", inv.Event.Path, "trigger", inv.Trigger, "err", err)
		_ = fs.Sleep(ctx, time.Second)
	}
	d.mu.Lock()
	d.q.FinishFolder(inv, failed, d.o.Clock())
	d.cond.Signal()
}

// done ends a call, some of whose invocations may have to be run again.
func (d *Dispatcher) done(call, again []fs.Invocation, used sched.Usage) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.active--
	for i := range call {
		delete(d.underway, call[i].ID)
	}
	d.q.Finish(call, again, used, d.o.Clock())
	if again != nil {
		d.cond.Broadcast()
	}
}

// Underway is an event that a function is handling now.
type Underway struct {
	Since int64  // ns, when its call was begun
	Node  string // where it runs
}

// Underway returns the events that are being handled, by ID.
func (d *Dispatcher) Underway() map[fs.InvocationID]Underway {
	d.mu.Lock()
	defer d.mu.Unlock()
	return maps.Clone(d.underway)
}

// Released is told of a file whose last writer has let go of it. It does not wait for anything but the queue.
func (d *Dispatcher) Released(ino fs.Ino) {
	if !d.q.WaitsForWriters() {
		return
	}
	d.mu.Lock()
	others := d.q.Released(ino, d.o.Clock())
	d.cond.Signal()
	d.mu.Unlock()
	if len(others) > 0 {
		go d.forget(others)
	}
}

// forget drops invocations from the metadata. Until then they are known, so that they are not taken in again.
func (d *Dispatcher) forget(ids []fs.InvocationID) {
	tx := &fs.Tx{Time: d.o.Clock(), Ops: []fs.Op{&fs.Requeue{IDs: ids, Drop: true}}}
	if _, err := d.o.Meta.Propose(context.Background(), tx, fs.Accepted); err != nil {
		d.o.Log.Warn("events of a file that was still being written cannot be dropped; their functions run once more", "err", err)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.q.Forget(ids...)
}

// Limited is until when a trigger's waiting events are held up by limits; zero if they are not.
func (d *Dispatcher) Limited(trigger string) time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	until := d.q.LimitedUntil(trigger, d.o.Clock())
	if until == 0 {
		return time.Time{}
	}
	return time.Unix(0, until)
}

// Load is what the dispatcher has in hand: calls running on this node and invocations queued in memory, and calls made since the start.
func (d *Dispatcher) Load() (running, queued int, executed uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.runningHereLocked(), d.q.Len(), d.executed.Load()
}

func (d *Dispatcher) runningHereLocked() int { return d.active - d.others.away - d.others.waiting }

// Running is how many calls run on each node, by its ID.
func (d *Dispatcher) Running() map[string]int {
	d.mu.Lock()
	defer d.mu.Unlock()
	m := map[string]int{d.o.ID: d.runningHereLocked()}
	for _, p := range d.others.list {
		m[p.ID] = p.running
	}
	return m
}
