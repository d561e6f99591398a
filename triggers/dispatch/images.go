package dispatch

import (
	"slices"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
	"github.com/wakefs/wakefs/triggers/run"
	"github.com/wakefs/wakefs/triggers/worker"
)

// ImageOnNodes returns the state of a function's image on each node, or nil if it has no image.
func (d *Dispatcher) ImageOnNodes(trigger string) []funcapi.ImageOnNode {
	here := run.NodeGrants(&d.o.Options)
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.imageOnNodesLocked(trigger, here)
}

func (d *Dispatcher) imageOnNodesLocked(trigger string, here worker.Grants) []funcapi.ImageOnNode {
	n := d.mu.grants[trigger]
	if !n.HasImage() {
		return nil
	}
	on := func(node string, granted worker.Grants) funcapi.ImageOnNode {
		s := n.ImageState(granted)
		return funcapi.ImageOnNode{Node: node, Ready: s.IsReady, Percent: s.Percent, Problem: s.Failure}
	}

	list := []funcapi.ImageOnNode{on(d.o.Name, here)}
	for _, p := range d.peers.list {
		if p.accepts && p.Well {
			list = append(list, on(p.Name, p.offer.Grants))
		} else {
			list = append(list, funcapi.ImageOnNode{Node: p.Name, Problem: "it does not answer, or is leaving; see `wakefs status`"})
		}
	}
	return list
}

// unpackingLocked returns the wait of a function that no node can run yet, but soon. No person
// need act on that.
func (d *Dispatcher) unpackingLocked(trigger string) (w wait.Wait, ok bool) {
	list := d.imageOnNodesLocked(trigger, d.mu.runnable)
	i := slices.IndexFunc(list, funcapi.ImageOnNode.IsUnpacking)
	if i < 0 {
		return w, false
	}
	return wait.Wait{Reason: wait.Reason{Cause: wait.Image, Detail: list[i].Text()}, Since: d.timeOf(d.now())}, true
}
