// Package sched decides which function call runs next, and on which node.
//
// The durable queue of invocations is in the metadata. A Queue holds a bounded window of it for
// each trigger (window.go), so that one long backlog does not hide other triggers' events. The
// caller offers what it reads from the metadata, takes calls with Pick and returns them with
// Finish. Pick applies these policies:
//
//   - fair share: worker time is divided evenly among owners, then among each owner's triggers
//     (fairshare.go)
//   - priority: new events go before passes, further steps and their results (priority.go), however
//     many of those there are (aside.go)
//   - ordering: events of one file, directory or trigger run one at a time (order.go)
//   - waits: for a time, a server, a save or a file (waits.go, delay.go, outage.go, reason.go)
//   - rate limits on calls and CPU time, in sliding windows (limit.go)
//   - batching (batch.go, resumed.go), and running only on idle nodes (idle.go)
//
// Job.Choose then selects the node (placement.go).
//
// Invariant: an invocation is in memory at most once, so it never runs twice at the same time.
//
// The package does no I/O and reads no clock. Times are nanoseconds on the caller's clock, which
// starts at the Unix time and never jumps; timeline.go maps stored times to it. A Queue is not safe
// for concurrent use: the dispatcher calls it under its own mutex.
package sched

import (
	"cmp"
	"container/heap"
	"maps"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
	"github.com/wakefs/wakefs/triggers/dispatch/internal/feedindex"
)

// A Queue holds the invocations that are in memory: ready, delayed, parked or running.
type Queue struct {
	lanes     map[string]*lane
	order     []*lane // all lanes, in order of creation
	owners    []*owner
	maxWindow int // largest window of a lane
	delayed   delayHeap
	settling  map[orderKey]*delayedItem          // the invocation that is being debounced
	known     map[fs.InvocationID]bool           // all that are in memory
	ended     map[fs.InvocationID]int64          // see MarkEnded
	reads     int                                // metadata reads in flight
	busy      map[orderKey]fs.InvocationID       // holder of each key: running, or awaiting a retry
	rules     map[string]Rule                    // by trigger
	parked    map[fs.InvocationID]*fs.Invocation // they wait for files
	awaited   feedindex.Index                    // those, and the picked ones that are going to
	stages    stageWaits
	free      Capacity // of the current pick
	floor     int64    // virtual time of the owner served last
	overtaken int      // see maxOvertaken
	nextJob   int64    // no job starts before it; see jobSpacing
	timeline  timeline
	meters    meters
	demands   map[fs.InvocationID]demand // of running calls under a CPU limit, by first invocation

	eventSize    func(*fs.Event) int // nil: batches have no size limit
	maxBatchSize int
}

// A Rule is the part of a registration that controls scheduling.
type Rule struct {
	Concurrency int  // concurrent calls; 0: paused
	Scales      bool // the concurrency grows with Capacity.Workers
	Batch       int  // most events per call; 0: no batching
	BatchWait   time.Duration
	Settle      bool // debounce first attempts until their file is quiet
	Idle        bool
	Watch       bool // a watch: its client reads the events from the metadata
	Order       fs.Order
	Owner       uint32
	Limits      []fs.Limit
	Version     string
	CPU         int64 // CPU budget of a call, ns; 0: none
	Programs    bool  // it runs programs, which only some nodes may have
}

// A lane is one trigger's invocations in memory.
type lane struct {
	fairShare
	trigger  string
	items    []fs.Invocation           // ready to run, sorted by priority and ID
	running  int                       // number of calls
	began    map[fs.InvocationID]int64 // start of each running call, by first invocation
	held     int                       // items plus delayed first attempts, other than delayedJobs
	retrying int                       // backing off after a failure, likewise
	// skipped is the lowest ID that was seen but did not fit, or 0. All waiting invocations below
	// it are in memory or set aside; those from it on may not be.
	skipped    fs.InvocationID
	aside      aside
	batchDue   int64 // when a partial batch is due; 0 if there is none
	limited    int64 // when the rate limits allow the next call; 0 if they did at the last pick
	estimate   estimate
	peakCPU    int64 // recent peak CPU time of this version's calls; 0 if none has finished
	localUntil int64 // see KeepLocal
	contention

	raised    map[fs.InvocationID]priority // those that have another than their own
	overtaken int                          // see maxOvertaken
	stepping  map[fs.InvocationID]uint64   // the finished steps of those that have any
	lines     map[string][]fs.InvocationID // the same invocations by path, sorted
	resuming  fs.InvocationID              // the first of the last call for resumed events

	delayedJobs map[fs.InvocationID]bool // the jobs that wait for a time
	tried       map[fs.InvocationID][]TriedNode

	waits       map[fs.InvocationID]*Wait
	holds       map[wait.Cause]Wait          // the waits of all its invocations
	woken       []*fs.Invocation             // no longer parked, and not yet in items
	returned    map[string][]fs.InvocationID // the arrivals that were picked before, by path
	reloaded    bool                         // waits may have invocations that no longer exist
	draining    bool                         // no call starts until the running ones have ended
	holderReady bool                         // one of the items may hold an order key
}

// owner is one user's lanes. Owners share worker time equally, and each owner's triggers share its
// part, so more or slower triggers earn an owner no more time.
type owner struct {
	fairShare
	uid   uint32
	lanes []*lane
	floor int64 // virtual time of the lane served last
}

const (
	// windowAll bounds the invocations in memory of all triggers. It is divided among them, but
	// each window holds at least windowMin and, unless batches need more, at most MaxWindow.
	windowAll = 1 << 14
	windowMin = 16
	MaxWindow = 512
	// maxSkip is how many blocked invocations of one trigger a pick looks past.
	maxSkip = 64
	// idleAging is how long idle-time work waits before it runs on a busy node, one call at a time.
	idleAging = 10 * time.Minute
)

// Options configure a Queue. All are optional.
type Options struct {
	OwnerLimits []fs.Limit // apply to the functions of each owner except root
	History     []PastCall // oldest first; counted against the limits after a restart
	Window      int        // replaces MaxWindow

	// EventSize returns the encoded size of an event. A batch holds at most MaxBatchSize bytes.
	EventSize    func(*fs.Event) int
	MaxBatchSize int
}

// New returns an empty Queue. Nothing runs until Configure has been called.
func New(o Options) *Queue {
	q := newQueue()
	q.meters.ofOwner, q.meters.history = o.OwnerLimits, o.History
	q.maxWindow = cmp.Or(o.Window, MaxWindow)
	q.eventSize, q.maxBatchSize = o.EventSize, o.MaxBatchSize
	return q
}

func newQueue() *Queue {
	return &Queue{
		lanes: make(map[string]*lane), maxWindow: MaxWindow, settling: make(map[orderKey]*delayedItem),
		known: make(map[fs.InvocationID]bool), ended: make(map[fs.InvocationID]int64),
		busy: make(map[orderKey]fs.InvocationID), rules: make(map[string]Rule),
		demands: make(map[fs.InvocationID]demand), parked: make(map[fs.InvocationID]*fs.Invocation),
	}
}

func (q *Queue) lane(trigger string) *lane {
	l := q.lanes[trigger]
	if l == nil {
		l = &lane{
			fairShare: fairShare{idle: true}, trigger: trigger, began: make(map[fs.InvocationID]int64),
			waits: make(map[fs.InvocationID]*Wait), holds: make(map[wait.Cause]Wait),
			returned: make(map[string][]fs.InvocationID), raised: make(map[fs.InvocationID]priority),
			stepping: make(map[fs.InvocationID]uint64), delayedJobs: make(map[fs.InvocationID]bool),
			tried: make(map[fs.InvocationID][]TriedNode), lines: make(map[string][]fs.InvocationID),
		}
		q.lanes[trigger] = l
		q.order = append(q.order, l)
		q.attach(l)
	}
	return l
}

// attach adds a lane to its owner.
func (q *Queue) attach(l *lane) {
	uid := q.rules[l.trigger].Owner
	i := slices.IndexFunc(q.owners, func(o *owner) bool { return o.uid == uid })
	if i < 0 {
		i = len(q.owners)
		q.owners = append(q.owners, &owner{fairShare: fairShare{idle: true}, uid: uid})
	}
	q.owners[i].lanes = append(q.owners[i].lanes, l)
}

// add adds an invocation that is not known yet.
func (q *Queue) add(inv fs.Invocation, now int64) {
	q.known[inv.ID] = true
	due := max(q.timeline.dueAt(&inv, now), q.WaitOf(&inv).Until)
	q.lane(inv.Trigger).noteStep(&inv)
	if q.ran(&inv) && due > now || inv.Event.Step > 0 {
		q.claim(&inv) // its retry precedes later events
		q.lane(inv.Trigger).noteReturned(&inv)
	}
	q.put(inv, due, now)
	q.resumeOnSchedule(&inv)
}

// put makes an invocation ready at the time due.
func (q *Queue) put(inv fs.Invocation, due, now int64) {
	l := q.lane(inv.Trigger)
	if due > now {
		q.delay(l, inv, due)
		return
	}
	l.holderReady = l.holderReady || q.holdsKey(&inv)
	l.held++
	if inv.Retrying() || len(l.items) > 0 && inv.ID < l.items[len(l.items)-1].ID {
		l.batchDue = 0 // the batch may have changed
	}
	q.insert(l, inv)
}

// NextWakeup returns when the next delayed, batched or rate-limited work is due, or 0 if there is
// none.
func (q *Queue) NextWakeup() int64 {
	at := q.nextJob
	if len(q.delayed) > 0 && (at == 0 || q.delayed[0].due < at) {
		at = q.delayed[0].due
	}
	for _, l := range q.order {
		for _, t := range []int64{l.batchDue, l.limited, l.holds[wait.Server].Until} {
			if t != 0 && (at == 0 || t < at) {
				at = t
			}
		}
	}
	return at
}

// HasIdleWork reports whether idle-time work is waiting.
func (q *Queue) HasIdleWork() bool {
	return slices.ContainsFunc(q.order, func(l *lane) bool { return len(l.items) > 0 && q.rules[l.trigger].Idle })
}

// Configure replaces the rules. It discards the waiting invocations of triggers that have none.
func (q *Queue) Configure(rules map[string]Rule) {
	q.meters.configure(rules)
	var reordered []string
	for name, r := range q.rules {
		next, ok := rules[name]
		if l := q.lanes[name]; l != nil && next.Version != r.Version {
			l.peakCPU = 0
			l.contention = contention{} // it may only append now
			q.reconsider(l)
		}
		isEnabled := r.Concurrency == 0 && next.Concurrency > 0
		if l := q.lanes[name]; l != nil && (next.Version != r.Version || isEnabled) {
			delete(l.holds, wait.Server)
			q.endPostponements(l, func(fs.InvocationID, *Wait) bool { return true })
		}
		if !ok {
			q.drop(name)
		} else if next.Order != r.Order || (next.Batch > 0) != (r.Batch > 0) {
			// The keys have changed, so those of the running calls keep no other call away.
			q.Drain(name)
			reordered = append(reordered, name)
			for at := range q.busy {
				if at.trigger == name {
					delete(q.busy, at)
				}
			}
		}
	}
	q.rules = rules
	for _, name := range reordered {
		q.resort(q.lane(name))
		q.lane(name).forgetAside()
	}
	for _, o := range q.owners {
		o.lanes = o.lanes[:0]
	}
	for _, l := range q.order {
		q.attach(l)
	}
}

// Drain starts no call of a trigger until those that run have ended.
func (q *Queue) Drain(trigger string) { q.lane(trigger).draining = true }

// drop discards a trigger's waiting invocations.
func (q *Queue) drop(trigger string) {
	l := q.lanes[trigger]
	if l == nil {
		return
	}
	q.Wake(slices.Collect(maps.Keys(l.waits)))
	for _, inv := range l.woken {
		q.unload(l, inv)
	}
	for i := range l.items {
		q.unload(l, &l.items[i])
	}
	for _, w := range slices.Clone(q.delayed) {
		if w.inv.Trigger == trigger {
			heap.Remove(&q.delayed, w.at)
			q.undelay(w)
			q.unload(l, &w.inv)
		}
	}

	l.woken = nil
	l.reloaded = true
	l.aside = aside{}
	l.items, l.held, l.skipped, l.batchDue, l.limited = nil, 0, 0, 0, 0
}

// Len returns the number of waiting invocations in memory.
func (q *Queue) Len() (n int) {
	for _, l := range q.order {
		n += l.held + l.retrying + len(l.delayedJobs) + len(l.woken)
	}
	return n + len(q.parked)
}

// LimitedUntil returns the time until which rate limits hold back a trigger's waiting invocations,
// or 0 if they do not.
func (q *Queue) LimitedUntil(trigger string, now int64) int64 {
	l := q.lanes[trigger]
	if l == nil || len(l.items) == 0 || l.limited <= now {
		return 0
	}
	return l.limited
}
