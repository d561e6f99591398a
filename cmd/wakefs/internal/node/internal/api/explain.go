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
	conscience.Works: {
		admin.TermWorks, "the disk fails requests: check its cable, its power and the kernel log, or replace it",
	},
	conscience.Space: {
		admin.TermSpace, "delete files, or add a disk or a node: new data goes to the disks with the most free space",
	},
	conscience.Idle: {
		admin.TermIdle, "the node's CPUs are busy: check what else runs there, and set limits for functions",
	},
	conscience.Latency: {
		admin.TermLatency, "writes are slow: check what else uses the disk, and whether it is about to fail (smartctl)",
	},
	conscience.Queue:  {admin.TermQueue, "requests are queuing: reduce the load, or add disks to spread it"},
	conscience.Errors: {admin.TermErrors, "requests are failing: check the node's log, and be ready to replace the disk"},
	conscience.Silence: {
		admin.TermSilence, "no recent heartbeat: check that the node is running and that its network works",
	},
	conscience.Recovery: {admin.TermRecovery, "the disk is recovering: its score rises within a minute if it stays healthy"},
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
			err = fs.Errorf("explain", fs.KindNotFound, q.What,
				"no such node or disk; `wakefs node list` shows the nodes, and `wakefs explain NODE` a node's disks")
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
const unreachableAdvice = "its node is unreachable: check that it is running and that its network works"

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
		ID: uint32(s.ID), Node: node, NodeID: s.Node(), State: stateOf(&r, st, s.Draining, slow, known),
		Failed: r.Last.Failed, Score: r.Terms.Score(), Class: string(s.Class),
		Capacity: r.Last.Capacity, Free: r.Last.Free, CPUIdle: r.Last.CPUIdle, Latency: r.Last.Latency,
		Queue: r.Last.Queue, Errors: r.Last.ErrorRate,
		Silent: r.Silent.Seconds(),
	}
	if v := h.meta.Verdict(s.ID); v.Slow {
		d.Pace = v.Pace.Seconds()
		d.PeersPace = v.Peers.Seconds()
	}
	if v := h.meta.ReadVerdict(s.ID); v.Slow {
		d.ReadPace = v.Pace.Seconds()
		d.PeersReadPace = v.Peers.Seconds()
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
