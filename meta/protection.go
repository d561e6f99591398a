package meta

import (
	"context"

	"github.com/wakefs/wakefs/chunks/protection"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// Assess reports what the data survives if the disks in without are taken away. It is meant for
// decisions that cannot be undone, and so waits for all accepted Txs. Errors:
// KindNotLeader and KindUnavailable, after which the answer is unknown.
func (n *Node) Assess(ctx context.Context, without ...fs.ServerID) (protection.Report, error) {
	m, err := n.mapWithStatus()
	if err != nil {
		return protection.Report{}, err
	}
	var census []fs.CensusRow
	err = n.scanState(ctx, func(r kv.Reader) (err error) {
		census, err = state.Census(r)
		return err
	})
	if err != nil {
		return protection.Report{}, err
	}
	return protection.Assess(&m, census, without...), nil
}

// mapWithStatus returns the applied cluster map, without scores. It fails unless this node leads.
func (n *Node) mapWithStatus() (fs.ClusterMap, error) { return n.placer.Map() }

// heartbeatBytes is more than a janitor rewrites between two heartbeats.
const heartbeatBytes = 1 << 30

// Stranded returns the groups whose data should be rewritten into other groups now, the least
// protected first. It returns none unless this node leads.
func (n *Node) Stranded(ctx context.Context) ([]fs.PGID, error) {
	if !n.Leads() {
		return nil, nil
	}
	groups, err := n.placer.Stranded()
	if len(groups) == 0 {
		return nil, err
	}
	m, err := n.mapWithStatus()
	if err != nil {
		return nil, err
	}
	if protection.Headroom(&m) > heartbeatBytes {
		return groups, nil
	}
	// The last reports may be too old to stop in time.
	var working []fs.ServerID
	for i, s := range m.Servers {
		if !s.Lost && m.Status[i].Failed == "" {
			working = append(working, s.ID)
		}
	}
	backgroundHost{n}.Refresh(ctx, working)
	return n.placer.Stranded()
}

// Census implements placement.Host.
func (h backgroundHost) Census() ([]fs.CensusRow, error) { return h.n.Census() }

// CountAsFree implements placement.Host.
func (h backgroundHost) CountAsFree(s fs.ServerStatus) fs.ServerStatus {
	return h.n.collector.CountAsFree(s)
}
