// Package sched decides which function call runs next, and on which node.
//
// The durable queue of invocations is in the metadata. A Queue holds a bounded window of it for
// each trigger (window.go), so that one long backlog does not hide other triggers' events. The
// caller offers what it reads from the metadata, takes calls with Pick and returns them with Finish.
// Pick applies these policies:
//
//   - fair share: worker time is divided evenly among owners, then among each owner's triggers
//     (fairshare.go)
//   - ordering: events of one file, directory or trigger run one at a time (order.go)
//   - retry backoff and debouncing: an invocation waits for its RetryAt (delay.go)
//   - rate limits on calls and CPU time, in sliding windows (limit.go)
//   - batching (batch.go), and running only on idle nodes (idle.go)
//
// Job.Choose then selects the node (placement.go).
//
// Invariant: an invocation is in memory at most once, so it never runs twice at the same time.
//
// The package does no I/O and reads no clock; times are nanoseconds since the Unix epoch. A Queue is
// not safe for concurrent use: the dispatcher calls it under its own mutex.
package sched

import (
	"cmp"
	"container/heap"
	"slices"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// queue is the part of the invocations that a node has in memory: what may run now, what
// waits for its time, and what runs. Each trigger has a window of its own on the invocations that wait in the metadata, so
// that a long backlog of one keeps no other's from being seen. Not safe for concurrent use; Dispatcher.mu guards it.
type Queue struct {
	lines    map[string]*line
	order    []*line // all of them
	owners   []*owner
	widest   int // window of a line
	delayed  delayed
	settling map[place]*later           // the first attempt that waits for a file to be quiet
	known    map[fs.InvocationID]bool   // queued, delayed or running
	ended    map[fs.InvocationID]int64  // ns: until when it is not believed of these that they wait, see end
	looks    int                        // reads of the metadata that go on
	busy     map[place]fs.InvocationID  // whose turn it is: it runs, or waits to be retried
	rules    map[string]Rule            // by trigger
	folders  []fs.Invocation            // of type EventFolder
	folding  bool                       // one of them is seen to
	open     map[fs.Ino][]fs.Invocation // arrivals of files that somebody still writes
	writing  func(fs.Ino) bool          // nil: nobody does
	aside    atomic.Int32               // invocations in open; read without the lock
	full     bool                       // this node runs all that it may: only what is worth sending to another can be picked
	last     bool                       // one place is left, which is not for slow functions
	floor    int64                      // ns, what the owner had who was served last
	meters   meters
	demands  map[fs.InvocationID]demand // of calls that run, by the first of their invocations, where processor time is limited

	eventSize    func(*fs.Event) int // nil: batches have no size limit
	maxBatchSize int
}

// rule is what of a registration says how its invocations are run.
type Rule struct {
	Concurrency int // calls at once; 0: none now
	Batch       int // events of a call at most; 0: one
	BatchWait   time.Duration
	Settle      bool // first attempts wait for their file to be quiet
	Idle        bool
	Watch       bool // no function: its events are taken from the metadata
	Order       fs.Order
	Owner       uint32
	Limits      []fs.Limit
	Version     string
	CPU         int64 // ns, the budget of a call; 0: none
}

// line is one trigger's invocations in memory.
type line struct {
	share
	trigger  string
	items    []fs.Invocation           // that may run, in the order of their IDs
	running  int                       // calls
	began    map[fs.InvocationID]int64 // ns, of these, by the first of their invocations
	held     int                       // items, and first attempts that are delayed
	retrying int                       // delayed after a failure
	// skipped is the lowest ID that was seen and not taken in: all of the trigger's that wait below it
	// are in memory, from it on they may not be. 0: none was skipped.
	skipped fs.InvocationID
	ripe    int64 // ns, when a batch that is not full is to run; 0: there is none
	limited int64 // ns, when its limits allow the next call; 0: they did when it was last looked at
	usual   usual
	most    int64 // ns of CPU that a call of this version used at most, lately; 0: none has ended
	stays   int64 // ns: until when its calls are not for other nodes
	rivalry
}

// owner is a user's lines. Owners share the time of the workers, and an owner's triggers share the owner's: who has more of them, or slower ones, gets no more.
type owner struct {
	share
	uid   uint32
	lines []*line
	floor int64 // ns, what the line had that was served last
}

const (
	// windowAll bounds what is in memory of all triggers, but each may have windowMin.
	windowAll = 1 << 14
	windowMin = 16
	MaxWindow = 512
	// maxSkip is how many invocations of one trigger are passed over because their places are busy.
	maxSkip = 64
	// idleAging is how long work for idle times waits before it is done in busy ones, a call at a time.
	idleAging = 10 * time.Minute
)

// Options configure a Queue. All are optional.
type Options struct {
	OwnerLimits []fs.Limit        // apply to the functions of each owner except root
	History     []PastCall        // oldest first; counted against the limits after a restart
	Writing     func(fs.Ino) bool // reports whether a file is open for writing

	// EventSize returns the encoded size of an event. A batch holds at most MaxBatchSize bytes.
	EventSize    func(*fs.Event) int
	MaxBatchSize int
}

// New returns an empty Queue. Nothing runs until Configure has been called.
func New(o Options) *Queue {
	q := newQueue()
	q.meters.ofOwner, q.meters.before, q.writing = o.OwnerLimits, o.History, o.Writing
	q.eventSize, q.maxBatchSize = o.EventSize, o.MaxBatchSize
	return q
}

func newQueue() *Queue {
	return &Queue{
		lines: make(map[string]*line), widest: MaxWindow, settling: make(map[place]*later), known: make(map[fs.InvocationID]bool), ended: make(map[fs.InvocationID]int64),
		busy: make(map[place]fs.InvocationID), rules: make(map[string]Rule), open: make(map[fs.Ino][]fs.Invocation),
		demands: make(map[fs.InvocationID]demand),
	}
}

func (q *Queue) line(trigger string) *line {
	l := q.lines[trigger]
	if l == nil {
		l = &line{share: share{rested: true}, trigger: trigger, began: make(map[fs.InvocationID]int64)}
		q.lines[trigger] = l
		q.order = append(q.order, l)
		q.seat(l)
	}
	return l
}

// seat gives a line to its owner.
func (q *Queue) seat(l *line) {
	uid := q.rules[l.trigger].Owner
	i := slices.IndexFunc(q.owners, func(o *owner) bool { return o.uid == uid })
	if i < 0 {
		i = len(q.owners)
		q.owners = append(q.owners, &owner{share: share{rested: true}, uid: uid})
	}
	q.owners[i].lines = append(q.owners[i].lines, l)
}

// add takes in an invocation that is not known.
func (q *Queue) add(inv fs.Invocation, now int64) {
	q.known[inv.ID] = true
	if inv.Attempt > 0 && inv.RetryAt > now {
		q.claim(&inv) // it is to be retried before later ones
	}
	q.put(inv, now)
}

func (q *Queue) put(inv fs.Invocation, now int64) {
	l := q.line(inv.Trigger)
	if inv.Event.Type == fs.EventFolder {
		l.held++
		q.folders = append(q.folders, inv)
		return
	}
	if inv.RetryAt > now {
		q.delay(l, inv)
		return
	}
	if inv.Event.Type == fs.EventArrive && inv.Attempt == 0 && q.writing != nil && q.putAside(l, inv) {
		return
	}
	l.held++
	if inv.Attempt > 0 || len(l.items) > 0 && inv.ID < l.items[len(l.items)-1].ID {
		l.ripe = 0 // the batch may be another
	}
	i, _ := slices.BinarySearchFunc(l.items, inv.ID, func(x fs.Invocation, id fs.InvocationID) int { return cmp.Compare(x.ID, id) })
	l.items = slices.Insert(l.items, i, inv)
}

// next is when something that waits for its time may run, ns; 0: nothing does.
func (q *Queue) NextWakeup() int64 {
	at := int64(0)
	if len(q.delayed) > 0 {
		at = q.delayed[0].inv.RetryAt
	}
	for _, l := range q.order {
		for _, t := range []int64{l.ripe, l.limited} {
			if t != 0 && (at == 0 || t < at) {
				at = t
			}
		}
	}
	return at
}

// idleBacklog tells whether work for idle times waits.
func (q *Queue) HasIdleWork() bool {
	return slices.ContainsFunc(q.order, func(l *line) bool { return len(l.items) > 0 && q.rules[l.trigger].Idle })
}

// configure sets the rules. What waits of a trigger that is not among them is forgotten.
func (q *Queue) Configure(rules map[string]Rule) {
	q.meters.configure(rules)
	for name, r := range q.rules {
		next, ok := rules[name]
		if l := q.lines[name]; l != nil && next.Version != r.Version {
			l.most = 0
		}
		if !ok {
			q.drop(name)
		} else if next.Order != r.Order {
			// The turns are others'. Who has one by the old order runs on beside the first by the new one.
			for at := range q.busy {
				if at.trigger == name {
					delete(q.busy, at)
				}
			}
		}
	}
	q.rules = rules
	for _, o := range q.owners {
		o.lines = o.lines[:0]
	}
	for _, l := range q.order {
		q.seat(l)
	}
}

// drop forgets the waiting invocations of a trigger that is gone.
func (q *Queue) drop(trigger string) {
	l := q.lines[trigger]
	if l == nil {
		return
	}
	gone := l.items
	for i := 0; i < len(q.delayed); {
		w := q.delayed[i]
		if w.inv.Trigger != trigger {
			i++
			continue
		}
		heap.Remove(&q.delayed, i)
		q.undelay(w)
		gone = append(gone, w.inv)
	}
	for ino, list := range q.open {
		rest := slices.DeleteFunc(slices.Clone(list), func(inv fs.Invocation) bool { return inv.Trigger == trigger })
		q.aside.Add(int32(len(rest) - len(list)))
		for _, inv := range list {
			if inv.Trigger == trigger {
				gone = append(gone, inv)
			}
		}
		if q.open[ino] = rest; len(rest) == 0 {
			delete(q.open, ino)
		}
	}
	q.folders = slices.DeleteFunc(q.folders, func(inv fs.Invocation) bool {
		if inv.Trigger == trigger {
			gone = append(gone, inv)
		}
		return inv.Trigger == trigger
	})
	for _, inv := range gone {
		delete(q.known, inv.ID)
		q.yield(&inv)
	}
	l.items, l.held, l.skipped, l.ripe, l.limited = nil, 0, 0, 0, 0
}

// Len returns the number of waiting invocations in memory.
func (q *Queue) Len() (n int) {
	for _, l := range q.order {
		n += l.held + l.retrying
	}
	return n
}

// LimitedUntil returns the time until which rate limits hold back a trigger's waiting invocations,
// or 0 if they do not.
func (q *Queue) LimitedUntil(trigger string, now int64) int64 {
	l := q.lines[trigger]
	if l == nil || len(l.items) == 0 || l.limited <= now {
		return 0
	}
	return l.limited
}
