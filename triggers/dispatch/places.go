package dispatch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/dispatch/internal/sched"
	"github.com/wakefs/wakefs/triggers/run"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/worker"
)

// This file decides where there is room for a call: which slots are free, and which nodes have the
// programs and other grants that it needs.
//
// A node has Options.Workers slots. A call gives up its slot while it waits for the network. It
// continues as soon as the response arrives, and no new call starts until a slot is free again.
//
// One slot is reserved for fast functions, but a call may turn out to be slow after it got that
// slot, as a function's first call often does. So whenever all slots are held by slow calls, the
// node opens a spare one. Stopping the slow call instead would waste its work and repeat its
// requests.

const (
	// reserveSlotFrom is the number of workers from which one slot is reserved for fast functions.
	// With fewer, none can be spared.
	reserveSlotFrom = 4
	// waitersPerSlot bounds the calls that wait for the network without a slot. Each is a process.
	waitersPerSlot = 8
)

// MaxCalls returns how many calls a node with the given Options.Workers can have at once: one in
// each slot, as many in spare slots, and those that wait for the network.
func MaxCalls(workers int) int { return (2 + waitersPerSlot) * run.WorkersOrDefault(workers) }

// slotsUsed returns how many slots a node's calls hold, if networked of them wait for the network.
func slotsUsed(calls, networked, workers int) int {
	return calls - min(networked, waitersPerSlot*workers)
}

// usedLocked returns the slots in use on this node. Calls that have no node yet count too.
func (d *Dispatcher) usedLocked() int {
	return slotsUsed(len(d.mu.calls)-d.peers.remote, d.mu.networked, d.o.Workers)
}

// capacityLocked describes the room for the next call.
func (d *Dispatcher) capacityLocked() sched.Capacity {
	used, slots := d.usedLocked(), d.o.Workers
	free := sched.Capacity{Idle: d.mu.idle || d.peers.anyIdleLocked(), RemoteOnly: used >= slots}
	free.Workers = slots + d.peers.workersLocked()
	free.UsersBusy = d.o.Busy != nil && d.o.Busy()
	if len(d.mu.grants) > 0 {
		free.Blocked = d.blockedLocked
	}
	free.Full = free.RemoteOnly && !d.peers.roomLocked(used-slots)
	if slots >= reserveSlotFrom {
		free.LastSlot = used == slots-1 && !d.peers.roomLocked(0)
		free.Spare = used >= slots && used < 2*slots && d.allSlowLocked()
		free.Trial = used < 2*slots-1 // the last is for functions that are known to be fast
	}
	return free
}

// allSlowLocked reports whether all calls that hold a slot of this node have turned out to be slow.
// If not, it arranges for a runner to look again when they may have.
func (d *Dispatcher) allSlowLocked() bool {
	var wait time.Duration
	now := d.now()
	for _, c := range d.mu.calls {
		if c.peer == nil && !c.networked {
			wait = max(wait, sched.LongCall-time.Duration(now-c.since))
		}
	}
	if wait > 0 && !d.mu.spareTimer {
		d.mu.spareTimer = true
		time.AfterFunc(wait, func() {
			d.mu.Lock()
			defer d.mu.Unlock()
			d.mu.spareTimer = false
			d.mu.cond.Signal()
		})
	}
	return wait == 0
}

// noteWaiting records that a call on this node begins or ends a wait for the network.
func (d *Dispatcher) noteWaiting(id fs.InvocationID, waiting bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if c := d.mu.underway[id]; c != nil { // a preview has none
		d.setNetworkedLocked(c, waiting)
	}
}

func (d *Dispatcher) setNetworkedLocked(c *activeCall, on bool) {
	count := &d.mu.networked
	if c.peer != nil {
		count = &c.peer.networked
	}
	switch {
	case on && !c.networked:
		*count++
		d.mu.cond.Signal()
	case !on && c.networked:
		*count--
	}
	c.networked = on
}

// grantsOf returns the grants that the triggers need. They are not part of a registration, so it
// parses each version's directives once.
func (d *Dispatcher) grantsOf(ctx context.Context, list []fs.Trigger) map[string]run.NeededGrants {
	all, live := make(map[string]run.NeededGrants), make(map[any]bool, len(list))
	for i := range list {
		t := &list[i]
		if t.Version == "" || registry.IsWatch(t.Name) {
			continue
		}
		live[t.Name] = true
		cached, _ := d.parsed.Load(t.Name)
		n, _ := cached.(run.NeededGrants)
		if n.Version != t.Version {
			src, err := d.o.Meta.TriggerSource(ctx, t.Name, t.Version)
			if err != nil {
				continue // a call reports the error, and checks the programs itself
			}
			n = parseGrants(t, src)
			d.parsed.Store(t.Name, n)
		}
		n.Owner = t.Owner.UID // it can change without the version
		all[t.Name] = n
	}
	for name := range d.parsed.Range {
		if !live[name] {
			d.parsed.Delete(name)
		}
	}
	return all
}

// parseGrants returns the grants that a stored script needs. One that cannot be parsed needs none;
// its first call reports the error.
func parseGrants(t *fs.Trigger, src []byte) run.NeededGrants {
	if files, err := script.Unpack(t.Name, src); err == nil {
		if spec, _ := script.Parse(t.Name, files); spec != nil {
			return run.GrantsOfSpec(t.Version, spec)
		}
	}
	return run.NeededGrants{Version: t.Version}
}

// GrantsChanged finds out what each node grants now, and starts the calls that have waited for it.
func (d *Dispatcher) GrantsChanged(ctx context.Context) error {
	var probes sync.WaitGroup
	defer probes.Wait()

	d.mu.Lock()
	for _, p := range d.peers.list {
		clear(p.unfit) // its HTTP allowlist may now equal this node's
		if p.Well {
			ask, accepted := p.Ask, p.accepts
			probes.Go(func() { d.probe(context.WithoutCancel(ctx), p, ask, accepted) })
		}
	}
	d.mu.Unlock()

	return d.Refresh(ctx)
}

// suitsLocked reports whether another node can run a function, if it has a free slot.
func (d *Dispatcher) suitsLocked(p *peer, n *run.NeededGrants) bool {
	samePolicy := !n.HTTP || p.offer.HTTP == d.o.HTTP.Policy()
	return p.accepts && p.Well && !p.unfit[n.Version] && samePolicy && n.MetBy(p.offer.Grants)
}

// blockedLocked reports whether no node that has a trigger's grants has a free slot. The call
// then stays in the queue, where it holds no slot.
func (d *Dispatcher) blockedLocked(trigger string) bool {
	n, free, unplaced := d.mu.grants[trigger], 0, 0
	for _, c := range d.mu.calls {
		if c.unplaced {
			unplaced++
		}
	}
	if n.MetBy(d.mu.runnable) {
		free = max(0, d.o.Workers-(d.usedLocked()-unplaced))
	}
	for _, p := range d.peers.list {
		if d.suitsLocked(p, &n) {
			free += p.freeLocked()
		}
	}
	return free <= unplaced
}

// errNoNode means that a call must go back to the queue, because the nodes that have its programs
// are full or gone.
var errNoNode = errors.New("no node with the function's programs has a free slot")

// whyUnrunnableLocked returns why no node can load a function, or has the programs or flags that it
// needs, and what to do about it. It returns "" if a node can run it.
func (d *Dispatcher) whyUnrunnableLocked(trigger string) string {
	if _, broken := d.broken.Load(trigger + "@" + d.mu.triggers[trigger].Version); broken {
		return "the leader's release cannot compile it: correct the script and save it, or upgrade the leader"
	}
	n := d.mu.grants[trigger]
	return d.unrunnableLocked(&n, d.mu.runnable)
}

// unrunnableLocked implements whyUnrunnableLocked. here is the grants of this node.
func (d *Dispatcher) unrunnableLocked(n *run.NeededGrants, here worker.Grants) string {
	if n.MetBy(here) || slices.ContainsFunc(d.peers.list, func(p *peer) bool { return d.suitsLocked(p, n) }) {
		return ""
	}
	if obstacle := n.Obstacle(here); obstacle != "" {
		if len(d.peers.list) == 0 {
			return "the node " + obstacle
		}
		return fmt.Sprintf("node %s %s", d.o.Name, obstacle)
	}

	names, anywhere := run.DescribeGrants(n.Grants, "and"), here
	for _, p := range d.peers.list {
		anywhere = anywhere.With(p.offer.Grants)
		switch obstacle := n.Obstacle(p.offer.Grants); {
		case obstacle != "":
			return fmt.Sprintf("node %s %s", p.Name, obstacle)
		case !n.MetBy(p.offer.Grants):
		case !p.accepts || !p.Well:
			return fmt.Sprintf("node %s may %s, but takes no calls at present: see `wakefs status`", p.Name, names)
		case p.unfit[n.Version]:
			return fmt.Sprintf("node %s may %s, but cannot load the function: give it the leader's release", p.Name, names)
		default:
			return fmt.Sprintf("node %s may %s, but allows other HTTP requests than the leader: "+
				"run %s on both, and likewise for all functions that send requests", p.Name, names, n.AllowCommand())
		}
	}
	return n.Advise(anywhere)
}

// CouldRun reports whether a node has all that a version needs.
func (d *Dispatcher) CouldRun(s *script.Spec) bool {
	n := run.GrantsOfSpec(s.Version, s).WithoutImage()
	if len(n.Grants) == 0 {
		return true
	}
	here := run.NodeGrants(&d.o.Options)
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.unrunnableLocked(&n, here) == ""
}
