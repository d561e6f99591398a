package triggers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/internal/sched"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/worker"
)

// The other nodes of a cluster, as the one that leads uses them. It alone has the queue: what it gives to another is one attempt of a call, which that node
// commits itself, with the acknowledgement. Whoever is lost meanwhile may have done so or not: then the call is made once more, and one of the two fails
// whole at the acknowledgement.

// Peer is another node.
type Peer struct {
	ID, Name string
	Well     bool    // it may be given calls
	Idle     float64 // share of its processors that was free a moment ago, 0 to 1
	// Ask asks its Runner, see Runner.Serve. It must fail soon after the node gives no sign of life any more, however long an answer may take.
	Ask func(ctx context.Context, req []byte) ([]byte, error)
}

// peer is what is known of one.
type peer struct {
	Peer
	offer   offer
	takes   bool // it has said that it takes calls
	asking  bool // somebody asks whether it does
	askAt   int64
	unable  int // how often it could not run a call, since it last did
	running int // calls of this dispatcher
	policy  sched.IdlePolicy
	quiet   bool
	unfit   map[string]bool // versions of functions that it cannot run
}

// others are the nodes that may run calls. Dispatcher.mu guards all but any.
type others struct {
	any     atomic.Bool // there are some
	list    []*peer
	away    int  // calls that run there
	waiting int  // calls that wait for a place anywhere
	spare   int  // runners that are not needed any more
	courier bool // there is a runner that brings calls away while all others are busy
}

const (
	askAgain   = time.Second // a node that did not answer,
	askNewer   = time.Minute // or is of a release that runs no calls of others
	askTimeout = 5 * time.Second

	// staysFor is for how long the calls of a function wait for their turn here after no other node could take one.
	staysFor = 2 * time.Second
	// placeAgain is how often a place is looked for when a node was lost, and the others have their fill.
	placeAgain = 20 * time.Millisecond
)

// Meet tells of the other nodes that are there now. It is called every second or so.
func (d *Dispatcher) Meet(ctx context.Context, now []Peer) {
	if len(now) == 0 && !d.others.any.Load() {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	o := &d.others
	list := make([]*peer, len(now))
	for i := range now {
		if at := slices.IndexFunc(o.list, func(p *peer) bool { return p.ID == now[i].ID }); at >= 0 {
			list[i] = o.list[at]
		} else {
			list[i] = &peer{unfit: make(map[string]bool)}
		}
		p := list[i]
		p.Peer = now[i]
		p.quiet = p.policy.Update(p.Idle)
		if p.Well && !p.takes && !p.asking && p.askAt <= d.o.Clock() {
			p.asking = true
			go d.ask(ctx, p, p.Ask)
		}
	}
	o.list = list
	o.any.Store(len(list) > 0)
	d.here.company.Store(len(list) > 0)
}

// ask finds out whether a node takes calls.
func (d *Dispatcher) ask(ctx context.Context, p *peer, ask func(context.Context, []byte) ([]byte, error)) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	b, err := ask(ctx, nil)
	var a answer
	if err == nil {
		err = json.Unmarshal(b, &a)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	p.asking = false
	if err != nil {
		p.refuseLocked(err, d.o.Clock())
		return
	}
	p.takes = true
	p.offersLocked(a.Offer)
	d.cond.Broadcast()
}

// offersLocked takes over what a node says of itself.
func (p *peer) offersLocked(o offer) {
	if o != p.offer {
		clear(p.unfit) // it may be of another release now
	}
	p.offer = o
}

// refuseLocked leaves a node alone for a while.
func (p *peer) refuseLocked(err error, now int64) {
	p.takes, p.askAt = false, now+int64(askAgain<<min(p.unable, 6))
	if fs.KindOf(err) == fs.KindUnsupported {
		p.askAt = now + int64(askNewer)
	}
}

// freeLocked is how many more calls a node may run.
func (p *peer) freeLocked() int {
	if !p.takes || !p.Well {
		return 0
	}
	return max(0, p.offer.Workers-p.running)
}

// roomLocked tells whether others may run one more call, when some wait already to be brought there.
func (o *others) roomLocked(waiting int) bool {
	for _, p := range o.list {
		waiting -= p.freeLocked()
	}
	return waiting < 0
}

// quietLocked tells whether one of them has time for what can wait.
func (o *others) quietLocked() bool {
	return slices.ContainsFunc(o.list, func(p *peer) bool { return p.quiet && p.freeLocked() > 0 })
}

// dismissLocked tells a runner that it is one too many.
func (o *others) dismissLocked() bool {
	if o.spare == 0 {
		return false
	}
	o.spare--
	return true
}

// attempt is Runner.attempt on the node that suits the call best. If that is lost, another takes the call over.
func (d *Dispatcher) attempt(ctx context.Context, t *fs.Trigger, prog *script.Program, call []fs.Invocation, e *Entry) error {
	for {
		p, node := d.place(ctx, t, prog, call)
		if p == nil {
			var r reads
			e.Node, e.NodeID = d.o.Name, d.o.ID
			err := d.here.attempt(r.counting(ctx), t, prog, call, e, true)
			e.noteReads(&r)
			return err
		}
		e.Node, e.NodeID = node.Name, node.ID
		a, err := node.attempt(ctx, t, call, e, d.o.HTTP.impl().Policy())
		d.leave(p, t, call, a, err)
		var elsewhere *elsewhereError
		if !errors.As(err, &elsewhere) || ctx.Err() != nil {
			return err
		}
		d.o.Log.Warn("a call of a function goes to another node", "trigger", t.Name, "invocation", call[0].ID, "node", node.Name, "id", node.ID, "err", err)
		e.TakenOver++
		if len(d.stillWaiting(ctx, call)) == 0 {
			d.mu.Lock()
			d.q.MarkEnded(call, d.o.Clock())
			d.mu.Unlock()
			e.Output = "(the node was lost when the function had ended, and with it what it printed)\n"
			return nil
		}
	}
}

// place chooses the node for a call, and waits until it has room; nil is this one. Another one is to be left again; what it is now comes with it.
func (d *Dispatcher) place(ctx context.Context, t *fs.Trigger, prog *script.Program, call []fs.Invocation) (*peer, Peer) {
	bytes := bytesOf(call)
	if t.Budget.Read > 0 {
		bytes = min(bytes, t.Budget.Read)
	}
	d.mu.Lock()
	w := d.q.Job(t.Name, bytes, t.Idle)
	d.mu.Unlock()
	var near map[string]int64
	if d.o.Near != nil && w.LocalityMatters() {
		near = d.o.Near(ctx, call)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for {
		p, ok := d.chooseLocked(&w, t, prog, near)
		if ok && p != nil {
			p.running++
			d.others.away++
			for i := range call {
				d.underway[call[i].ID] = Underway{Since: d.o.Clock(), Node: p.Name}
			}
			d.runners.Go(func() { d.work(ctx) }) // in the place of this one, which will only wait
			d.cond.Signal()
			return p, p.Peer
		}
		if ok || ctx.Err() != nil {
			return nil, Peer{}
		}
		d.others.waiting++
		d.mu.Unlock()
		_ = fs.Sleep(ctx, placeAgain)
		d.mu.Lock()
		d.others.waiting--
	}
}

// chooseLocked returns the node that suits a call best; nil is this one. It is false if there is none now.
func (d *Dispatcher) chooseLocked(w *sched.Job, t *fs.Trigger, prog *script.Program, near map[string]int64) (*peer, bool) {
	o := &d.others
	here := d.runningHereLocked() - 1 // without this one
	peers, spots := []*peer{nil}, []sched.Node{{
		Slots: d.o.Workers - here, Running: here, CPUs: runtime.NumCPU(), Idle: d.left, Quiet: d.quiet, Near: near[d.o.ID],
	}}
	for _, p := range o.list {
		if p.unfit[t.Version] || len(prog.Spec.HTTP) > 0 && p.offer.HTTP != d.o.HTTP.impl().Policy() {
			continue
		}
		peers = append(peers, p)
		spots = append(spots, sched.Node{Slots: p.freeLocked(), Running: p.running, CPUs: p.offer.CPUs, Idle: p.Idle, Quiet: p.quiet, Near: near[p.ID]})
	}
	i := w.Choose(spots)
	if i < 0 {
		d.q.KeepLocal(t.Name, d.o.Clock()+int64(staysFor))
		return nil, false
	}
	return peers[i], true
}

// leave ends what place began.
func (d *Dispatcher) leave(p *peer, t *fs.Trigger, call []fs.Invocation, a *answer, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	p.running--
	d.others.away--
	d.others.spare++
	if a != nil {
		p.offersLocked(a.Offer)
	}
	if err == nil {
		d.q.MarkEnded(call, d.o.Clock())
	}
	var elsewhere *elsewhereError
	switch {
	case !errors.As(err, &elsewhere):
		p.unable = 0
	case elsewhere.unfit:
		p.unfit[t.Version] = true
	default:
		if a != nil {
			p.unable++
		}
		p.refuseLocked(elsewhere.err, d.o.Clock())
	}
}

// elsewhereError says that another node has to make a call.
type elsewhereError struct {
	err   error
	unfit bool // the node is well, but cannot run this version of the function
}

func (e *elsewhereError) Error() string { return e.err.Error() }
func (e *elsewhereError) Unwrap() error { return e.err }

// attempt has the node make an attempt; the answer is nil if there was none.
func (p *Peer) attempt(ctx context.Context, t *fs.Trigger, call []fs.Invocation, e *Entry, policy string) (*answer, error) {
	e.note(&worker.Outcome{}) // of an attempt before
	e.Effects = nil
	q := task{trigger: *t, started: e.Time.UnixNano(), policy: policy, call: call}
	b, err := p.Ask(ctx, q.append(nil))
	a := new(answer)
	if err == nil {
		err = json.Unmarshal(b, a)
	}
	if err != nil {
		return nil, &elsewhereError{err: fmt.Errorf("the node gave no answer: %w", err)}
	}
	e.take(&a.Entry)
	return a, a.err()
}
