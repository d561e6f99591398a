package dispatch

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/dispatch/admit"
	"github.com/wakefs/wakefs/triggers/dispatch/internal/sched"
	"github.com/wakefs/wakefs/triggers/dispatch/passes"
	"github.com/wakefs/wakefs/triggers/run"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/worker"
)

// A Dispatcher executes the invocations that are queued in the metadata.
type Dispatcher struct {
	o     Options
	local *run.Runner
	peers peerSet

	started     time.Time // with a monotonic reading; see now
	startedWall int64     // Options.Clock at that time

	broken   sync.Map // versions that do not compile
	parsed   sync.Map // neededGrants of the latest version seen, by trigger
	executed atomic.Uint64
	letters  letterIndex
	space    freeSpace
	judge    *admit.Judge
	passes   *passes.Feeder

	throttleNotes sync.Map // throttleNote, by trigger

	refreshing chan struct{} // holds a token during Refresh; capacity 1

	poke      chan struct{}              // wakes the timer loop; capacity 1
	schedules map[string]script.Schedule // parsed, by source text; owned by the timer loop
	scheduled map[string]*scheduledRuns  // by trigger; owned by the timer loop
	policy    sched.IdlePolicy           // owned by the timer loop

	runners sync.WaitGroup

	mu struct {
		sync.Mutex
		cond      *sync.Cond // signaled when the queue changes or no runner is fetching
		turns     *sync.Cond // see awaitTurn
		q         *sched.Queue
		cursor    fs.InvocationID // highest ID offered to q
		caughtUp  bool            // cursor has passed those queued before the start
		fetching  bool            // a runner is long-polling the metadata
		refilling bool            // a runner is refilling a window
		// counts calls of Forget and Requeued, which invalidate reads in flight
		forgets     int
		fetched     int                             // invocations read, including repeats
		idleRunners int                             // runners without a call
		calls       []*activeCall                   // in the order of their start
		underway    map[fs.InvocationID]*activeCall // by each of their invocations
		exclusive   int                             // calls that block new ones; see setExclusive
		networked   int                             // calls on this node that wait for the network
		spareTimer  bool                            // a timer wakes a runner when a spare slot opens
		grants      map[string]run.NeededGrants     // of the triggers that need grants
		lacks       map[lack]int64                  // see tried.go; the values are by now
		runnable    worker.Grants                   // last result of run.NodeGrants
		idle        bool                            // the node is idle
		cpuIdle     float64                         // last result of Options.Idle
		nextRuns    map[string]int64                // next time of each schedule, by Options.Clock
		nextDue     int64                           // the earliest of those; 0 if there is none
		nextWakeup  int64                           // when the timer loop wakes next, by now
		triggers    map[string]fs.Trigger
		stages      stageMap
		saves       saveTable
		unfinished  unfinishedLetters
		unselected  map[string]unselected // by trigger
		closed      bool
	}
}

// NewDispatcher returns a Dispatcher; call Run to start it.
func NewDispatcher(o Options) *Dispatcher {
	o.setDefaults()
	started, wall := time.Now(), o.Clock()
	var history []sched.PastCall // limits hold across a restart
	calls := o.Output.RecentCalls()
	for i := range calls {
		e := &calls[i]
		if e.Time.UnixNano() > wall {
			continue // the clock was ahead, or is behind
		}
		history = append(history, sched.PastCall{Trigger: e.Trigger, Time: e.Time, Wall: e.Wall, CPU: e.CPU})
	}
	q := sched.New(sched.Options{
		OwnerLimits: o.OwnerLimits, History: history, Window: o.Window,
		EventSize: eventSize, MaxBatchSize: worker.MaxBatch,
	})
	d := &Dispatcher{
		o: o, poke: make(chan struct{}, 1), refreshing: make(chan struct{}, 1),
		started: started, startedWall: wall, schedules: make(map[string]script.Schedule),
	}
	d.mu.q = q
	d.mu.idle, d.mu.cpuIdle = true, 1
	d.mu.triggers = make(map[string]fs.Trigger)
	d.mu.lacks = make(map[lack]int64)
	d.mu.unselected = make(map[string]unselected)
	d.mu.underway = make(map[fs.InvocationID]*activeCall)
	d.mu.cond = sync.NewCond(&d.mu)
	d.mu.turns = sync.NewCond(&d.mu)
	d.local = run.NewLocal(&d.o.Options, d.noteWaiting)
	d.judge = &admit.Judge{Meta: o.Meta, Stripes: o.Stripes, Clock: o.Clock}
	d.passes = passes.NewFeeder(passes.Options{
		Meta: o.Meta, Clock: o.Clock, Log: o.Log, Queue: passQueue{d}, Page: max(cmp.Or(o.Window, sched.MaxWindow)/4, 2),
	})
	return d
}

// now returns the time by which all waits are measured, in ns. It starts at Options.Clock and
// follows the monotonic clock, so setting the wall clock does not affect it.
func (d *Dispatcher) now() int64 { return d.startedWall + int64(time.Since(d.started)) }

// wallOffset returns what to add to a time by now to get one by Options.Clock.
func (d *Dispatcher) wallOffset() int64 { return d.o.Clock() - d.now() }

// eventSize returns the size of an event as it is sent to a worker, in bytes.
func eventSize(e *fs.Event) int {
	w := run.EventOf(e)
	return worker.EventSize(&w)
}

// refreshEvery is how often the dispatcher rereads the registrations and the oldest invocations, to
// see changes made by other nodes.
const refreshEvery = 2 * time.Second

// Run executes invocations until ctx is canceled, and then waits for the active calls. It retries
// whatever fails, and so returns nil.
func (d *Dispatcher) Run(ctx context.Context) error {
	if !d.awaitRegistrations(ctx) {
		return nil
	}

	stop := context.AfterFunc(ctx, func() {
		d.mu.Lock()
		d.mu.closed = true
		d.mu.cond.Broadcast()
		d.mu.Unlock()
	})
	defer stop()
	d.mu.Lock()
	d.addRunnersLocked(ctx)
	d.mu.Unlock()
	d.runners.Go(func() { d.followChanges(ctx) })
	d.runners.Go(func() { d.passes.Run(ctx) })
	d.timerLoop(ctx)
	d.runners.Wait()
	return nil
}

// awaitRegistrations reads the registrations for the first time. It returns false if ctx is
// canceled first.
func (d *Dispatcher) awaitRegistrations(ctx context.Context) bool {
	for ctx.Err() == nil {
		err := d.Refresh(ctx)
		if err == nil {
			return true
		}

		if ctx.Err() == nil {
			d.o.Log.Warn("cannot read the functions; retrying", "err", err)
			_ = fs.Sleep(ctx, time.Second)
		}
	}
	return false
}

// minIdleRunners is how many runners are kept without a call: one fetches new invocations, and one
// waits for a slot or for an invocation to become due.
const minIdleRunners = 2

// addRunnersLocked starts runners until enough are idle.
func (d *Dispatcher) addRunnersLocked(ctx context.Context) {
	for ; d.mu.idleRunners < minIdleRunners; d.mu.idleRunners++ {
		d.runners.Go(func() { d.work(ctx) })
	}
}

// work is a runner: it executes calls until next returns nil.
func (d *Dispatcher) work(ctx context.Context) {
	for {
		c := d.next(ctx)
		if c == nil {
			return
		}
		again, used := d.run(c)
		d.meter(c, used)
		d.done(c, again, used)
	}
}

// timerLoop wakes the runners for delayed invocations, fires schedules and rescans the metadata,
// until ctx is canceled.
func (d *Dispatcher) timerLoop(ctx context.Context) {
	looked := d.now()
	for ctx.Err() == nil {
		t := time.NewTimer(d.untilNext())
		select {
		case <-t.C:
		case <-d.poke:
		case <-ctx.Done():
		}
		t.Stop()
		if now := d.now(); now-looked >= int64(refreshEvery) {
			looked = now
			if err := d.Rescan(ctx); err != nil && ctx.Err() == nil {
				d.o.Log.Warn("cannot rescan the queue of invocations; retrying", "err", err)
			}
			if err := d.ReviewStages(ctx, reviewedStages); err != nil && ctx.Err() == nil {
				d.o.Log.Warn("cannot check the events that other functions wait for; retrying", "err", err)
			}
		}
		if err := d.schedule(ctx); err != nil && ctx.Err() == nil {
			d.o.Log.Warn("cannot queue a scheduled event; retrying", "err", err)
			_ = fs.Sleep(ctx, time.Second)
		}
		if err := d.reviewDue(ctx); err != nil && ctx.Err() == nil {
			d.o.Log.Warn("cannot update the dead letters of unfinished files; retrying", "err", err)
		}
		left := d.o.Idle()
		quiet := d.policy.Update(min(left, d.o.Quiet()))
		d.mu.Lock()
		d.mu.idle, d.mu.cpuIdle = quiet, left
		d.mu.q.Promote(d.now())
		d.mu.cond.Broadcast()
		d.mu.Unlock()
	}
}

// idleEvery is how often the node's load is sampled while idle-time work is waiting.
const idleEvery = 500 * time.Millisecond

// untilNext returns how long the timer loop may sleep.
func (d *Dispatcher) untilNext() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	wait := refreshEvery
	if d.mu.q.HasIdleWork() {
		wait = idleEvery
	}
	now := d.now()
	if at := d.mu.q.NextWakeup(); at != 0 {
		wait = min(wait, time.Duration(at-now))
	}
	if d.mu.nextDue != 0 {
		wait = min(wait, time.Duration(d.mu.nextDue-d.o.Clock()))
	}
	d.mu.nextWakeup = now + int64(wait) // before rounding, or pokeLocked would end the sleep at once
	return max(wait, time.Millisecond)
}

// pokeLocked wakes the timer loop if something is due before its next wakeup.
func (d *Dispatcher) pokeLocked() {
	if at := d.mu.q.NextWakeup(); at != 0 && at < d.mu.nextWakeup {
		d.mu.nextWakeup = at
		d.wakeTimerLoop()
	}
}

func (d *Dispatcher) wakeTimerLoop() {
	select {
	case d.poke <- struct{}{}:
	default: // a wakeup is pending
	}
}

// Rescan picks up invocations behind the cursor: requeued dead letters, and those that another node
// left unfinished.
func (d *Dispatcher) Rescan(ctx context.Context) error {
	if err := d.Refresh(ctx); err != nil {
		return err
	}
	d.mu.Lock()
	d.mu.q.BeginRead()
	forgets := d.mu.forgets
	d.mu.Unlock()
	batch, err := d.o.Meta.Waiting(ctx, "", 0, fetchLimit, false)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.q.EndRead()
	d.mu.q.ExpireEnded(d.now())
	if err != nil || d.mu.forgets != forgets {
		return err
	}
	for _, inv := range batch {
		if inv.ID <= d.mu.cursor {
			d.mu.q.Offer(inv, d.now())
		}
	}
	return nil
}

// Refresh rereads the registrations. Call it after changing one, so that the change applies to the
// next invocation. Concurrent calls take turns, so an older state never replaces a newer one.
func (d *Dispatcher) Refresh(ctx context.Context) error {
	select {
	case d.refreshing <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-d.refreshing }()

	list, err := registry.Present(ctx, d.o.Meta, d.o.Accounts)
	if err != nil {
		return err
	}
	d.judge.Arrivals.Trim(list)
	all := d.grantsOf(ctx, list)
	d.wantUsage(ctx, all)
	restricted := maps.Clone(all)
	maps.DeleteFunc(restricted, func(_ string, n run.NeededGrants) bool { return len(n.Grants) == 0 })
	var runnable worker.Grants
	if len(restricted) > 0 {
		runnable = run.NodeGrants(&d.o.Options)
	}
	m := make(map[string]fs.Trigger, len(list))
	rules := make(map[string]sched.Rule, len(list))
	for i := range list {
		m[list[i].Name] = list[i]
		r := RuleOf(&list[i])
		_, r.Programs = restricted[list[i].Name]
		r.Scales = all[list[i].Name].Scales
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
	d.mu.q.Configure(rules)
	d.mu.stages = newStageMap(list, all)
	d.passes.Configure(list)
	for name, t := range m {
		if old, ok := d.mu.triggers[name]; ok && t.Stats.Dead < old.Stats.Dead {
			d.mu.q.Rewind(name) // requeued dead letters keep their old IDs
		}
	}
	maps.DeleteFunc(d.mu.unselected, func(name string, u unselected) bool { return m[name].Deployed != u.deployed })
	d.mu.triggers, d.mu.grants, d.mu.runnable = m, restricted, runnable
	d.mu.cond.Broadcast()
	if d.mu.nextDue == 0 {
		d.wakeTimerLoop() // a schedule may have been added
	}
	return nil
}

// Requeued makes the dispatcher look for a trigger's dead letters that have been retried. They keep
// their IDs, and so may lie behind any number of waiting events.
func (d *Dispatcher) Requeued(trigger string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, ok := d.mu.triggers[trigger]; ok {
		d.mu.forgets++
		d.mu.q.Rewind(trigger)
		d.mu.cond.Broadcast()
	}
}

// Forget discards and rereads a trigger's waiting invocations. Call it after dropping some.
func (d *Dispatcher) Forget(trigger string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.forgets++
	if _, ok := d.mu.triggers[trigger]; ok {
		d.mu.q.Reload(trigger)
		d.mu.cond.Broadcast()
	}
}

func RuleOf(t *fs.Trigger) sched.Rule {
	r := sched.Rule{
		Batch: int(t.Batch), BatchWait: time.Duration(t.BatchWait), Settle: t.Settle > 0, Idle: t.Idle,
		Watch: registry.IsWatch(t.Name), Order: t.Order, Owner: t.Owner.UID, Limits: t.Limits, Version: t.Version,
		CPU: t.Budget.CPU,
	}

	// A former name has no rules, so it would drop the events that it must hand over.
	if !t.Disabled && t.Version != "" && !registry.IsMissing(t) && !registry.IsFormerName(t) {
		r.Concurrency = max(1, int(t.Concurrency))
	}
	return r
}

// fetchLimit is how many invocations are fetched at once.
const fetchLimit = 512

// next returns the next call, or nil if the dispatcher has stopped or has a surplus runner. The
// runner that fetches new invocations also executes the first of them, so a single event involves
// no handoff between goroutines. One runner is always fetching, however long the backlog, so new
// events are seen.
func (d *Dispatcher) next(ctx context.Context) *activeCall {
	d.mu.Lock()
	defer d.mu.Unlock()
	for !d.mu.closed {
		if d.mu.idleRunners > d.o.Workers+minIdleRunners {
			d.mu.idleRunners--
			d.mu.cond.Signal() // pass the wakeup on
			return nil
		}
		if free := d.capacityLocked(); d.mu.exclusive == 0 && (!free.Full || free.Spare) {
			if trigger, after, ok := d.mu.q.NextRefill(); ok && !d.mu.refilling {
				d.refillLocked(ctx, trigger, after)
				continue
			}
			if call := d.mu.q.Pick(d.now(), free); call != nil {
				d.mu.idleRunners--
				d.addRunnersLocked(ctx)
				d.mu.cond.Signal() // there may be more work, and no runner may be fetching
				return d.startLocked(ctx, call, free)
			}
			d.pokeLocked()
		}
		if d.mu.fetching {
			d.mu.cond.Wait()
			continue
		}
		d.fetchLocked(ctx)
	}
	return nil
}

// fetchLocked long-polls for new invocations. It releases mu while it waits.
func (d *Dispatcher) fetchLocked(ctx context.Context) {
	d.mu.fetching = true
	after, forgets, caughtUp := d.mu.cursor, d.mu.forgets, d.mu.caughtUp
	d.mu.Unlock()
	batch, err := d.o.Meta.Waiting(ctx, "", after, fetchLimit, caughtUp)
	if err != nil && ctx.Err() == nil {
		d.o.Log.Warn("cannot fetch new invocations; retrying", "err", err)
		_ = fs.Sleep(ctx, time.Second)
	}
	d.mu.Lock()
	d.mu.fetching = false
	d.mu.fetched += len(batch)
	if d.mu.forgets != forgets {
		return // the cursor is unchanged, so the rest is fetched again
	}
	now := d.now()
	d.noteSeenLocked(batch, now)
	d.mu.caughtUp = caughtUp || err == nil && len(batch) < fetchLimit
	for _, inv := range batch {
		if _, ok := d.mu.triggers[inv.Trigger]; !ok {
			// Registered since the last refresh: an unknown trigger has no waiting invocations.
			d.mu.Unlock()
			err := d.Refresh(ctx)
			d.mu.Lock()
			if err != nil {
				return // the cursor is unchanged, so the rest is fetched again
			}
		}
		d.mu.q.Offer(inv, now)
		d.mu.cursor = max(d.mu.cursor, inv.ID)
	}
}

// noteSeenLocked tells the queue when the invocations of a page were queued, as far as that is
// known without trusting a wall clock.
func (d *Dispatcher) noteSeenLocked(page []fs.Invocation, now int64) {
	switch n := len(page); {
	case n == 0:
	case d.mu.caughtUp:
		d.mu.q.Arrived(page[n-1].ID, now)
	default:
		d.mu.q.Inherited(page[n-1].ID, now)
	}
}

// refillLocked refills a trigger's window. It releases mu during the read.
func (d *Dispatcher) refillLocked(ctx context.Context, trigger string, after fs.InvocationID) {
	d.mu.refilling = true
	d.mu.q.BeginRead()
	through := d.mu.cursor // a short page is complete up to here
	forgets := d.mu.forgets
	d.mu.Unlock()
	page, err := d.o.Meta.Waiting(ctx, trigger, after, fetchLimit, false)
	if err != nil && ctx.Err() == nil {
		d.o.Log.Warn("cannot read the queue of invocations; retrying", "err", err)
		_ = fs.Sleep(ctx, time.Second)
	}
	d.mu.Lock()
	d.mu.refilling = false
	d.mu.q.EndRead()
	d.mu.fetched += len(page)
	if err != nil || d.mu.forgets != forgets {
		return
	}
	if n := len(page); n == fetchLimit {
		through = page[n-1].ID
	}
	d.noteSeenLocked(page, d.now()) // it may reach beyond the cursor
	if d.mu.q.Refill(trigger, after, page, through, d.mu.cursor, d.now()) {
		d.mu.cond.Broadcast()
	}
}

// An activeCall is a call from its pick to its end, including its repetitions.
type activeCall struct {
	invocations []fs.Invocation   // as picked; its runner narrows them, under Dispatcher.mu
	trigger     fs.Trigger        // the registration for which they were picked
	held        []fs.InvocationID // the dead letters that it has made
	ctx         context.Context
	cancel      context.CancelCauseFunc
	ended       chan struct{} // closed by done
	spare       bool          // it runs on this node, in a spare slot
	programs    bool          // it needs a node that has its programs
	resumed     bool          // it was postponed before
	waited      bool          // it has been in the table of waits

	// Dispatcher.mu guards the rest.
	since     int64  // start on its present node, by now
	peer      *peer  // where it runs; nil for this node
	unplaced  bool   // it needs programs, and has no node at the moment
	networked bool   // it waits for the network
	output    string // the last line that another node has reported

	awaitsTurn bool
	retried    bool // a person has retried the function since it began; see mayPostpone

	ranOn string // the ID of the peer of its last run, or ""; owned by its runner
}

// startLocked registers a call that was picked with the given capacity.
func (d *Dispatcher) startLocked(ctx context.Context, call []fs.Invocation, free sched.Capacity) *activeCall {
	c := &activeCall{invocations: call, trigger: d.mu.triggers[call[0].Trigger], ended: make(chan struct{}), since: d.now()}
	c.ctx, c.cancel = context.WithCancelCause(ctx)
	last := d.mu.q.WaitOf(&call[0])
	c.resumed, c.waited = last.Ran || call[0].Event.Step > 0, last.Since != 0
	_, c.programs = d.mu.grants[call[0].Trigger]
	c.unplaced = c.programs && d.peers.any.Load()
	c.spare = free.Spare && !c.programs && (free.Full || d.mu.q.StaysLocal(call[0].Trigger, c.since))
	d.mu.calls = append(d.mu.calls, c)
	for i := range call {
		d.mu.underway[call[i].ID] = c
	}
	return c
}

// done finishes a call. The invocations in again are retried.
func (d *Dispatcher) done(c *activeCall, again []fs.Invocation, used sched.Usage) {
	c.cancel(nil)
	defer close(c.ended)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.idleRunners++
	d.setNetworkedLocked(c, false)
	d.mu.calls = slices.DeleteFunc(d.mu.calls, func(x *activeCall) bool { return x == c })
	for i := range c.invocations {
		delete(d.mu.underway, c.invocations[i].ID)
	}
	d.markUnpolledLocked(c.invocations, again)
	d.mu.q.Finish(c.invocations, again, used, d.now())
	if slices.ContainsFunc(c.invocations, func(inv fs.Invocation) bool { return inv.Event.Pass != 0 }) {
		d.passes.Wake()
	}
	d.mu.turns.Broadcast()
	d.reviewSoonLocked(c.held...)
	if again != nil {
		d.mu.cond.Broadcast()
	}
}

// markUnpolledLocked remembers the picked invocations that end before the long poll has offered
// them. A refill has read them, and the poll may be about to return them. Those in unfinished do
// not end.
func (d *Dispatcher) markUnpolledLocked(picked, unfinished []fs.Invocation) {
	for i := range picked {
		isSame := func(inv fs.Invocation) bool { return inv.ID == picked[i].ID }
		if picked[i].ID > d.mu.cursor && !slices.ContainsFunc(unfinished, isSame) {
			d.mu.q.MarkEnded(picked[i:i+1], d.now())
		}
	}
}

// Underway describes an event that a function is handling.
type Underway struct {
	Since int64  // start of its call, ns
	Node  string // where it runs
	// Output is the last complete line that the call has logged or printed, without secrets. It may
	// have control characters. That of a call on another node is up to a second old.
	Output string
}

// Underway returns the events that are being handled, by invocation ID.
func (d *Dispatcher) Underway() map[fs.InvocationID]Underway {
	lines := make(map[*activeCall]string)
	here := d.local.Progress()
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, p := range here {
		lines[d.mu.underway[p.ID]] = p.Output
	}
	m, offset := make(map[fs.InvocationID]Underway, len(d.mu.underway)), d.wallOffset()
	for id, c := range d.mu.underway {
		m[id] = Underway{Since: c.since + offset, Node: d.o.Name, Output: lines[c]}
		if c.peer != nil {
			m[id] = Underway{Since: c.since + offset, Node: c.peer.Name, Output: c.output}
		}
	}
	return m
}

// Load returns the number of calls running on this node, of invocations queued in memory, and of
// calls made since the start.
func (d *Dispatcher) Load() (running, queued int, executed uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.runningHereLocked(), d.mu.q.Len(), d.executed.Load()
}

func (d *Dispatcher) runningHereLocked() int {
	return len(d.mu.calls) - d.peers.remote - d.peers.waiting
}

// Running returns the number of running calls, by node ID.
func (d *Dispatcher) Running() map[string]int {
	d.mu.Lock()
	defer d.mu.Unlock()
	m := map[string]int{d.o.ID: d.runningHereLocked()}
	for _, p := range d.peers.list {
		m[p.ID] = p.running
	}
	return m
}
