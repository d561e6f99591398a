package dispatch

import (
	"context"
	"encoding/json"
	"fmt"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/dispatch/internal/sched"
	"github.com/wakefs/wakefs/triggers/run"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/worker"
)

// This file is the leader's side of calls on other nodes. Only the leader has the queue. It hands
// another node one attempt of a call, which that node commits together with the acknowledgement. If
// the node fails, its commit may still be on its way, so the leader runs the call again. At most
// one of the two acknowledgements succeeds. run.Acks tells whether the lost node's has.

// A Peer is another node that can execute calls.
type Peer struct {
	ID, Name string
	Well     bool    // it is healthy and may be given calls
	Idle     float64 // recent idle fraction of its CPUs, 0 to 1
	// Ask sends a request to the node's Runner.Serve. A response may take arbitrarily long, but Ask
	// must fail soon after the node stops responding to pings.
	Ask func(ctx context.Context, req []byte) ([]byte, error)
}

// peer is the dispatcher's state for a Peer.
type peer struct {
	Peer
	offer     run.Offer
	accepts   bool // it has confirmed that it accepts calls
	probing   bool // a probe is in flight
	probeAt   int64
	failures  int // consecutive calls that it could not run
	running   int // calls from this dispatcher
	networked int // those that wait for the network, as of the last probe
	policy    sched.IdlePolicy
	idle      bool
	unfit     map[string]bool // function versions that it cannot run
}

// peerSet is the other nodes. Dispatcher.mu guards all fields except any.
type peerSet struct {
	any     atomic.Bool // list is not empty
	list    []*peer
	remote  int // calls running on other nodes
	waiting int // calls waiting for a slot on any node
}

const (
	probeBackoff = time.Second // first backoff after a failure; doubles up to 64 times that
	probeTimeout = 5 * time.Second

	// keepLocalFor is how long a function's calls stay local after no other node could take one.
	keepLocalFor = 2 * time.Second
	// placeRetry is how often a call looks for a slot when its node has failed and all others are
	// full.
	placeRetry = 20 * time.Millisecond
)

// SetPeers updates the list of other nodes. The host calls it about once a second.
func (d *Dispatcher) SetPeers(ctx context.Context, now []Peer) {
	if len(now) == 0 && !d.peers.any.Load() {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	o := &d.peers
	list := make([]*peer, len(now))
	for i := range now {
		if at := slices.IndexFunc(o.list, func(p *peer) bool { return p.ID == now[i].ID }); at >= 0 {
			list[i] = o.list[at]
		} else {
			list[i] = &peer{unfit: make(map[string]bool)}
		}
		p := list[i]
		p.Peer = now[i]
		p.idle = p.policy.Update(min(p.Idle, d.o.Quiet()))
		// Calls make progress, and programs are installed and removed.
		outdated := p.accepts && (p.running > 0 || len(d.mu.grants) > 0)
		if !p.probing && (outdated || p.Well && !p.accepts && p.probeAt <= d.now()) {
			p.probing = true
			go d.probe(ctx, p, p.Ask, p.accepts)
		}
	}
	o.list = list
	o.any.Store(len(list) > 0)
	d.local.Clustered.Store(len(list) > 0)
}

// probe asks a node what it offers and how its calls are doing. accepted says whether it accepted
// calls before; if it has failed one since, this response does not end its backoff.
func (d *Dispatcher) probe(ctx context.Context, p *peer, ask func(context.Context, []byte) ([]byte, error), accepted bool) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	b, err := ask(ctx, nil)
	var a run.Response
	if err == nil {
		err = json.Unmarshal(b, &a)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	p.probing = false
	if err != nil {
		p.backOffLocked(d.now())
		return
	}
	p.accepts = p.accepts || !accepted
	p.setOfferLocked(a.Offer)
	for _, news := range a.Running {
		if c := d.mu.underway[news.ID]; c != nil && c.peer == p {
			c.output = news.Output
			d.setNetworkedLocked(c, news.Networked)
		}
	}
	d.mu.cond.Broadcast()
}

// setOfferLocked records a node's capabilities.
func (p *peer) setOfferLocked(o run.Offer) {
	if !o.Equal(&p.offer) {
		clear(p.unfit) // it may have been upgraded
	}
	p.offer = o
}

// backOffLocked stops sending calls to a node for a while, with exponential backoff.
func (p *peer) backOffLocked(now int64) {
	p.accepts, p.probeAt = false, now+int64(probeBackoff<<min(p.failures, 6))
}

// freeLocked returns the node's number of free slots.
func (p *peer) freeLocked() int {
	if !p.accepts || !p.Well {
		return 0
	}
	return max(0, p.offer.Workers-p.usedLocked())
}

func (p *peer) usedLocked() int { return slotsUsed(p.running, p.networked, p.offer.Workers) }

// roomLocked reports whether the other nodes have a free slot after taking waiting more calls.
func (o *peerSet) roomLocked(waiting int) bool {
	for _, p := range o.list {
		waiting -= p.freeLocked()
	}
	return waiting < 0
}

// workersLocked returns the slots of the other nodes that take calls.
func (o *peerSet) workersLocked() (n int) {
	for _, p := range o.list {
		if p.accepts && p.Well {
			n += p.offer.Workers
		}
	}
	return n
}

// anyIdleLocked reports whether an idle node has a free slot.
func (o *peerSet) anyIdleLocked() bool {
	return slices.ContainsFunc(o.list, func(p *peer) bool { return p.idle && p.freeLocked() > 0 })
}

// attempt runs Runner.Attempt on the best node for the call, and fails over to another if that node
// is lost.
func (d *Dispatcher) attempt(
	c *activeCall, t *fs.Trigger, prog *script.Program, admitted *admission, e *funcapi.Entry,
) run.CallEnd {
	call, pass := admitted.shown, &admitted.pass
	ctx, n := c.ctx, run.GrantsOf(t, prog.Spec)
	here := len(n.Grants) == 0 || n.MetBy(run.NodeGrants(&d.o.Options))
	if !d.peers.any.Load() {
		if !here {
			return run.CallEnd{Kind: run.EndNoNode, Err: errNoNode}
		}
		return d.local.Attempt(ctx, t, prog, call, e, pass)
	}

	isDone, stopWatching := d.o.Acks.Watch(call)
	defer stopWatching()
	for {
		p, node, err := d.place(c, t, &n, here, call)
		if err == errNoNode {
			return run.CallEnd{Kind: run.EndNoNode, Err: err}
		}
		if err != nil {
			return run.Failover(err) // the call was stopped
		}
		if p == nil {
			var r run.Reads
			e.Node, e.NodeID = d.o.Name, d.o.ID
			end := d.local.Attempt(r.Counting(ctx), t, prog, call, e, pass)
			run.NoteReads(e, &r)
			return end
		}
		e.Node, e.NodeID = node.Name, node.ID
		began := time.Now()
		q := run.Task{Trigger: *t, Started: e.Time.UnixNano(), Policy: d.o.HTTP.Policy(), Call: call, Pass: *pass}
		a, end := node.send(ctx, &q, e)
		if output := d.release(c, t, call, a, end); a == nil && ctx.Err() != nil {
			e.Wall, e.Output = time.Since(began), output // all that is known of a canceled call
		}
		if end.Kind != run.EndFailover || ctx.Err() != nil {
			return end
		}
		d.o.Log.Warn("a function call fails over to another node", "trigger", t.Name, "invocation", call[0].ID,
			"node", node.Name, "id", node.ID, "err", end.Err)
		e.TakenOver++
		if len(registry.StillWaiting(ctx, d.o.Meta, call)) == 0 && ctx.Err() == nil {
			return d.endWithoutEvents(call, isDone(), e)
		}
	}
}

// endWithoutEvents ends a call whose node was lost, and whose events have left the queue.
func (d *Dispatcher) endWithoutEvents(call []fs.Invocation, isDone bool, e *funcapi.Entry) run.CallEnd {
	if !isDone { // a commit that is still on its way will conflict too
		err := fs.Errorf("call", fs.KindConflict, "", "its events have left the queue while its node was lost")
		return run.CallEnd{Kind: run.EndConflict, Err: err}
	}

	d.mu.Lock()
	d.mu.q.MarkEnded(call, d.now())
	d.mu.Unlock()
	e.Output = "(the node failed after the function had finished, so its output is lost)\n"
	return run.CallEnd{Kind: run.EndDone}
}

// place chooses the node for a call. here says whether this node has its programs. It returns nil
// for this node. Otherwise it also returns a copy of the Peer, and the caller must call release.
//
// It waits until a node has a free slot, unless the call needs programs: that wait could be long,
// so it returns errNoNode.
func (d *Dispatcher) place(
	c *activeCall, t *fs.Trigger, n *run.NeededGrants, here bool, call []fs.Invocation,
) (*peer, Peer, error) {
	c.ranOn = ""
	if c.spare && here {
		return nil, Peer{}, nil
	}
	bytes := bytesOf(call)
	if t.Budget.Read > 0 {
		bytes = min(bytes, t.Budget.Read)
	}
	d.mu.Lock()
	w := d.mu.q.Job(t.Name, bytes, t.Idle)
	d.mu.Unlock()
	var near map[string]int64
	if d.o.Near != nil && w.LocalityMatters() {
		near = d.o.Near(c.ctx, call)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for c.ctx.Err() == nil {
		p, ok := d.chooseLocked(c, &w, n, here, near)
		if ok && (p != nil || c.unplaced) {
			c.unplaced = false
			d.mu.cond.Signal() // it no longer counts against the slots of other nodes
		}
		switch {
		case ok && p != nil:
			p.running++
			d.peers.remote++
			c.peer, c.since = p, d.now()
			c.ranOn = p.ID
			return p, p.Peer, nil
		case ok:
			return nil, Peer{}, nil
		case len(n.Grants) > 0:
			return nil, Peer{}, errNoNode
		}
		d.mu.q.KeepLocal(t.Name, d.now()+int64(keepLocalFor))
		d.peers.waiting++
		d.mu.Unlock()
		_ = fs.Sleep(c.ctx, placeRetry)
		d.mu.Lock()
		d.peers.waiting--
	}
	return nil, Peer{}, c.ctx.Err()
}

// chooseLocked returns the best node for a call, nil for this one. It returns false if no suitable
// node has a free slot.
func (d *Dispatcher) chooseLocked(
	c *activeCall, w *sched.Job, n *run.NeededGrants, here bool, near map[string]int64,
) (*peer, bool) {
	used := d.usedLocked() - d.peers.waiting
	for _, x := range d.mu.calls {
		if x == c || x.unplaced {
			used--
		}
	}
	peers, nodes := []*peer{nil}, []sched.Node{{
		Running: used, CPUs: runtime.NumCPU(), Idle: d.mu.cpuIdle, Quiet: d.mu.idle, Near: near[d.o.ID],
	}}
	avoided := d.avoidedLocked(c, n, here)
	if here && !slices.Contains(avoided, d.o.ID) {
		nodes[0].Slots = d.o.Workers - used
	}
	for _, p := range d.peers.list {
		if !d.suitsLocked(p, n) || slices.Contains(avoided, p.ID) {
			continue
		}
		peers = append(peers, p)
		nodes = append(nodes, sched.Node{
			ID:    p.ID,
			Slots: p.freeLocked(), Running: p.usedLocked(), CPUs: p.offer.CPUs, Idle: p.Idle, Quiet: p.idle, Near: near[p.ID],
		})
	}
	i := w.Choose(nodes)
	if i < 0 {
		return nil, false
	}
	return peers[i], true
}

// release frees the slot that place took, and updates the node's state from the outcome. It returns
// the call's last line of output.
func (d *Dispatcher) release(
	c *activeCall, t *fs.Trigger, call []fs.Invocation, a *run.Response, end run.CallEnd,
) (output string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.setNetworkedLocked(c, false)
	p := c.peer
	// A repetition will need the slot again.
	output, c.peer, c.output, c.unplaced = c.output, nil, "", c.programs
	p.running--
	d.peers.remote--
	if a != nil {
		p.setOfferLocked(a.Offer)
	}
	if end.Kind == run.EndDone {
		d.mu.q.MarkEnded(call, d.now())
	}
	switch {
	case c.ctx.Err() != nil: // says nothing about the node
	case end.Kind != run.EndFailover:
		p.failures = 0
	case end.Unfit:
		p.unfit[t.Version] = true
	default:
		if a != nil {
			p.failures++
		}
		p.backOffLocked(d.now())
	}
	return output
}

// previewElsewhere runs a preview on a node that has the function's programs. Like a preview on
// this node, it takes no slot.
func (d *Dispatcher) previewElsewhere(
	ctx context.Context, t *fs.Trigger, n *run.NeededGrants, here worker.Grants, call []fs.Invocation, draft []byte,
	e *funcapi.Entry,
) error {
	d.mu.Lock()
	i := slices.IndexFunc(d.peers.list, func(p *peer) bool { return d.suitsLocked(p, n) })
	if i < 0 {
		defer d.mu.Unlock()
		return fs.Errorf("dry run", fs.KindUnsupported, t.Name, "%s", d.unrunnableLocked(n, here))
	}
	node := d.peers.list[i].Peer
	d.mu.Unlock()
	e.Node, e.NodeID = node.Name, node.ID
	q := run.Task{
		Trigger: *t, Started: e.Time.UnixNano(), Policy: d.o.HTTP.Policy(), Call: call, Preview: true, Draft: draft,
	}
	_, end := node.send(ctx, &q, e)
	return end.Err
}

// send sends a task to the node, and records its results in e. The response is nil if none arrived.
func (p *Peer) send(ctx context.Context, q *run.Task, e *funcapi.Entry) (*run.Response, run.CallEnd) {
	run.NoteOutcome(e, &worker.Outcome{}) // clear the previous attempt
	e.Effects, e.Wrote, e.Rejected = nil, nil, nil
	e.Postponed = nil
	b, err := p.Ask(ctx, q.Append(nil))
	a := new(run.Response)
	if err == nil {
		err = json.Unmarshal(b, a)
	}
	if err != nil {
		return nil, run.Failover(fmt.Errorf("the node did not respond: %w", err))
	}
	run.MergeAttempt(e, &a.Entry)
	e.Previewed = a.Previewed
	e.Contended = a.Contended
	e.Postponed = a.Postponed
	return a, a.End()
}
