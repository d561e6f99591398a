package dispatch

import (
	"fmt"
	"slices"

	"github.com/wakefs/wakefs/triggers/dispatch/wait"
	"github.com/wakefs/wakefs/triggers/run"
)

// An ImageOnNode says how far one node has come with the image of a function.
type ImageOnNode struct {
	Node    string `json:"node"`
	Ready   bool   `json:"ready"`
	Percent int    `json:"percent,omitempty"` // of the archive that it has read, while it unpacks
	Problem string `json:"problem,omitempty"` // why it takes no calls, and what to do
}

// IsUnpacking reports whether the node is on its way to take calls.
func (i ImageOnNode) IsUnpacking() bool { return !i.Ready && i.Problem == "" }

// Text describes the state for a person.
func (i ImageOnNode) Text() string {
	switch {
	case i.Ready:
		return fmt.Sprintf("node %s has the image", i.Node)
	case i.IsUnpacking():
		return fmt.Sprintf("node %s unpacks the image: %d%%", i.Node, i.Percent)
	}
	return fmt.Sprintf("node %s takes no calls: %s", i.Node, i.Problem)
}

// ImageOnNodes returns the state of a function's image on each node, or nil if it has no image.
func (d *Dispatcher) ImageOnNodes(trigger string) []ImageOnNode {
	here := run.NodeGrants(&d.o.Options)
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.imageOnNodesLocked(trigger, here)
}

func (d *Dispatcher) imageOnNodesLocked(trigger string, here []string) []ImageOnNode {
	n := d.mu.grants[trigger]
	if !n.HasImage() {
		return nil
	}
	on := func(node string, granted []string) ImageOnNode {
		s := n.ImageState(granted)
		return ImageOnNode{Node: node, Ready: s.IsReady, Percent: s.Percent, Problem: s.Failure}
	}

	list := []ImageOnNode{on(d.o.Name, here)}
	for _, p := range d.peers.list {
		if p.accepts && p.Well {
			list = append(list, on(p.Name, p.offer.Programs))
		} else {
			list = append(list, ImageOnNode{Node: p.Name, Problem: "it does not answer, or is leaving; see `wakefs status`"})
		}
	}
	return list
}

// unpackingLocked returns the wait of a function that no node can run yet, but soon. No person
// need act on that.
func (d *Dispatcher) unpackingLocked(trigger string) (w wait.Wait, ok bool) {
	list := d.imageOnNodesLocked(trigger, d.mu.runnable)
	i := slices.IndexFunc(list, ImageOnNode.IsUnpacking)
	if i < 0 {
		return w, false
	}
	return wait.Wait{Reason: wait.Reason{Cause: wait.Image, Detail: list[i].Text()}, Since: d.timeOf(d.now())}, true
}
