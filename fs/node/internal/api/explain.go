package api

import (
	"context"
	"strconv"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// adviceBelow is the value below which a term of the score comes with advice.
const adviceBelow = 0.9

// terms holds the name and the advice for each term.
var terms = [...]struct{ name, help string }{
	conscience.Works:    {admin.TermWorks, "the disk takes no requests: look at its cable, its power and the kernel's log, or replace it"},
	conscience.Space:    {admin.TermSpace, "delete files, or add a disk or a node: new data goes where there is most room"},
	conscience.Idle:     {admin.TermIdle, "the node's processors are busy: see what else runs there, and give functions a limit"},
	conscience.Latency:  {admin.TermLatency, "writes take long: see what else uses the disk, or whether it is about to fail (smartctl)"},
	conscience.Queue:    {admin.TermQueue, "requests wait: it passes when there is less to do; more disks share the work"},
	conscience.Errors:   {admin.TermErrors, "requests fail: see the log of the node, and be ready to replace the disk"},
	conscience.Silence:  {admin.TermSilence, "nothing was heard of it lately: see whether the node runs and its network works"},
	conscience.Recovery: {admin.TermRecovery, "it was worse a moment ago: the score rises by itself within a minute if it stays well"},
}

// explain returns the breakdown of the score of one disk, given by number, or of all disks of a
// node.
func (h *nodeHandlers) explain(ctx context.Context, q admin.ExplainRequest) ([]admin.Explained, error) {
	m, err := h.session.ClusterMap(ctx)
	if err != nil {
		return nil, err
	}
	nodes, err := h.nodes(ctx)
	if err != nil {
		return nil, err
	}
	names := map[string]string{}
	for i := range nodes {
		names[nodes[i].ID] = h.peers.DisplayName(nodes[i].ID, nodes[i].Name, nodes[i].Addr)
	}
	disk, err := strconv.ParseUint(q.What, 10, 32)
	var out []admin.Explained
	for i := range m.Servers {
		if s := &m.Servers[i]; err == nil && s.ID == fs.ServerID(disk) && !s.Lost {
			return append(out, h.explainDisk(s, &m.Status[i], names[s.Node()])), nil
		}
	}
	node, err := h.findNode(ctx, q.What)
	if err != nil {
		if fs.KindOf(err) == fs.KindNotFound {
			err = fs.Errorf("explain", fs.KindNotFound, q.What, "there is no such node or disk; `wakefs node list` shows the nodes, `wakefs explain NODE` the disks of one")
		}
		return nil, err
	}
	for i := range m.Servers {
		if s := &m.Servers[i]; s.Node() == node.ID && !s.Lost {
			out = append(out, h.explainDisk(s, &m.Status[i], names[node.ID]))
		}
	}
	return out, nil
}

// unreachableAdvice is the advice for a disk whose node is silent. Errors that others report for
// such a disk are connection errors.
const unreachableAdvice = "its machine does not answer: see whether it runs, and its network"

// stateOf returns the state of a disk. st, from the cluster map, decides whether it is unreachable.
func stateOf(r *conscience.Reason, st *fs.ServerStatus, draining, slow, known bool) string {
	switch {
	case r.Last.Failed != "" && r.Terms[conscience.Silence] >= adviceBelow:
		return admin.DiskFailed
	case !known || st.Failed != "" || r.Last.Failed != "":
		return admin.DiskAway
	case draining:
		return admin.DiskDraining
	case r.Last.Free == 0:
		return admin.DiskFull
	case slow:
		return admin.DiskSlow
	}
	return admin.DiskOK
}

// explainDisk returns the breakdown of one disk's score.
func (h *nodeHandlers) explainDisk(s *fs.ServerInfo, st *fs.ServerStatus, node string) admin.Explained {
	r, slow, known := h.meta.Explain(s.ID)
	d := admin.Explained{
		ID: uint32(s.ID), Node: node, NodeID: s.Node(), State: stateOf(&r, st, s.Draining, slow, known), Failed: r.Last.Failed, Score: r.Terms.Score(),
		Capacity: r.Last.Capacity, Free: r.Last.Free, CPUIdle: r.Last.CPUIdle, Latency: r.Last.Latency, Queue: r.Last.Queue, Errors: r.Last.ErrorRate,
		Silent: r.Silent.Seconds(),
	}
	for term, worth := range r.Terms {
		switch conscience.Term(term) {
		case conscience.Silence:
		case conscience.Works:
			if !known {
				continue
			}
		default:
			if !known || r.Terms[conscience.Works] == 0 {
				continue // the measurements of a failed disk are meaningless
			}
		}
		t := admin.Term{Term: terms[term].name, Worth: worth}
		if worth < adviceBelow {
			t.Help = terms[term].help
			if conscience.Term(term) == conscience.Works && d.State == admin.DiskAway {
				t.Help = unreachableAdvice
			}
		}
		d.Terms = append(d.Terms, t)
	}
	return d
}
