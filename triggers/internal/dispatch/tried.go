package dispatch

import (
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/internal/calllog"
	"github.com/wakefs/wakefs/triggers/internal/run"
	"github.com/wakefs/wakefs/triggers/internal/sched"
)

// A function that needs grants uses its node's programs, files or network, and so may fail on one
// node and work on the next. Its retry goes to a node that it has not tried, even if it must wait
// for a slot there.

// noteFailedNode records the node of a failed attempt. It returns a line for a dead letter that
// names all nodes that were tried, or "" if the node cannot matter.
func (d *Dispatcher) noteFailedNode(call []fs.Invocation, e *calllog.Entry) string {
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

// avoidedLocked returns the IDs of the nodes that a call must not run on. It returns none once all
// suitable nodes have been tried. here says whether this node is suitable.
func (d *Dispatcher) avoidedLocked(c *activeCall, n *run.NeededGrants, here bool) (ids []string) {
	for _, node := range d.mu.q.Tried(&c.invocations[0]) {
		ids = append(ids, node.ID)
	}
	if ids == nil || (here && !slices.Contains(ids, d.o.ID)) {
		return ids
	}

	isUntried := func(p *peer) bool { return d.suitsLocked(p, n) && !slices.Contains(ids, p.ID) }
	if !slices.ContainsFunc(d.peers.list, isUntried) {
		return nil
	}
	return ids
}
