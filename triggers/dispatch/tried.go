package dispatch

import (
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/dispatch/internal/sched"
	"github.com/wakefs/wakefs/triggers/run"
)

// A function that needs grants uses its node's programs, files or network, and so may fail on one
// node and work on the next. Its retry goes to a node that it has not tried, even if it must wait
// for a slot there.
//
// A node that lacks a program which a script starts uses up no attempt. The function's calls go to
// other nodes from then on. If all lack it, they wait, and try the nodes in turn.

// lackMemory is how long a node counts as lacking a program, which may have been installed since.
const lackMemory = 10 * time.Minute

// A lack is a node on which a function has missed a program.
type lack struct{ trigger, node string }

// noteLack records a lack, and reports whether another node may have the program.
func (d *Dispatcher) noteLack(l lack) (mayRunElsewhere bool) {
	d.mu.Lock()
	defer d.mu.Unlock()

	maps.DeleteFunc(d.mu.lacks, func(l lack, _ int64) bool { return d.lackedAtLocked(l) == 0 })
	d.mu.lacks[l] = d.now()

	n := d.mu.grants[l.trigger]
	return slices.ContainsFunc(d.suitableLocked(&n, n.MetBy(d.mu.runnable)), func(id string) bool {
		return d.lackedAtLocked(lack{l.trigger, id}) == 0
	})
}

// lackedAtLocked returns the time of the latest such lack, or 0 if none is recent.
func (d *Dispatcher) lackedAtLocked(l lack) int64 {
	if at, ok := d.mu.lacks[l]; ok && d.now()-at < int64(lackMemory) {
		return at
	}
	return 0
}

// suitableLocked returns the IDs of the nodes that have some grants. here says whether this has.
func (d *Dispatcher) suitableLocked(n *run.NeededGrants, here bool) (ids []string) {
	if here {
		ids = append(ids, d.o.ID)
	}
	for _, p := range d.peers.list {
		if d.suitsLocked(p, n) {
			ids = append(ids, p.ID)
		}
	}
	return ids
}

// noteFailedNode records the node of a failed attempt. It returns a line for a dead letter that
// names all nodes that were tried, or "" if the node cannot matter.
func (d *Dispatcher) noteFailedNode(call []fs.Invocation, e *funcapi.Entry) string {
	d.mu.Lock()
	defer d.mu.Unlock()

	if _, usesNode := d.mu.grants[call[0].Trigger]; !usesNode || e.NodeID == "" {
		return ""
	}
	d.mu.q.NoteFailure(call, sched.TriedNode{ID: e.NodeID, Name: e.Node})
	return "\nnodes on which it has failed: " + nameNodes(d.mu.q.Tried(&call[0]))
}

// nameNodes lists some nodes. A name has an address if another node shares it. Only the leader's
// may lack that, since it was chosen before the others joined, so it gets its ID instead.
func nameNodes(nodes []sched.TriedNode) string {
	var names []string
	for _, node := range nodes {
		isNamesake := func(other sched.TriedNode) bool { return strings.HasPrefix(other.Name, node.Name+" (") }
		if slices.ContainsFunc(nodes, isNamesake) {
			names = append(names, node.Name+" ("+node.ID+")")
		} else {
			names = append(names, node.Name)
		}
	}
	return strings.Join(names, ", ")
}

// avoidedLocked returns the IDs of the nodes that a call must not run on. It leaves at least one
// suitable node. here says whether this node is suitable.
func (d *Dispatcher) avoidedLocked(c *activeCall, n *run.NeededGrants, here bool) (ids []string) {
	first := &c.invocations[0]
	left := d.suitableLocked(n, here)
	lackedAt := func(id string) int64 { return d.lackedAtLocked(lack{first.Trigger, id}) }
	avoid := func(isWorse func(id string) bool) {
		if better := slices.DeleteFunc(slices.Clone(left), isWorse); len(better) > 0 {
			ids = append(ids, slices.DeleteFunc(left, func(id string) bool { return !isWorse(id) })...)
			left = better
		}
	}

	earliest := int64(math.MaxInt64)
	for _, id := range left {
		earliest = min(earliest, lackedAt(id))
	}
	avoid(func(id string) bool { return lackedAt(id) > earliest })
	avoid(func(id string) bool {
		return slices.ContainsFunc(d.mu.q.Tried(first), func(node sched.TriedNode) bool { return node.ID == id })
	})
	return ids
}
