package api

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/wakefs/wakefs/chunks/protection"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/disks"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/peers"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/wire"
)

// This file has the calls about disks that the leader serves.

// list returns the disks of the cluster, by node and ID. It leaves out those that were removed.
func (h *diskHandlers) list(ctx context.Context, _ struct{}) ([]admin.ClusterDisk, error) {
	m, census, err := h.mapAndCensus(ctx)
	if err != nil {
		return nil, err
	}
	paths := h.collectPaths(ctx)
	rows := []admin.ClusterDisk{}
	for _, s := range m.Servers {
		row := h.progress(&m, census, s.ID, paths[s.ID])
		// Repairs do not count here: their cause may be much later than the disk's removal.
		if !s.Lost || paths[s.ID] != "" || needOf(&m, census, s.ID, false).Stripes > 0 {
			rows = append(rows, row)
		}
	}
	slices.SortFunc(rows, func(a, b admin.ClusterDisk) int {
		return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.NodeID, b.NodeID), cmp.Compare(a.ID, b.ID))
	})
	return rows, nil
}

// row returns one disk, also if it was removed.
func (h *diskHandlers) row(ctx context.Context, id fs.ServerID) (admin.ClusterDisk, error) {
	m, census, err := h.mapAndCensus(ctx)
	if err != nil {
		return admin.ClusterDisk{}, err
	}
	return h.progress(&m, census, id, h.collectPaths(ctx)[id]), nil
}

type needRequest struct {
	ID     fs.ServerID `json:"id"`
	Assess bool        `json:"assess"`
}

func (h *diskHandlers) need(ctx context.Context, q needRequest) (disks.Need, error) {
	m, census, err := h.mapAndCensus(ctx)
	if err != nil {
		return disks.Need{}, err
	}
	need := needOf(&m, census, q.ID, true)
	if census == nil {
		if census, err = h.meta.Census(); err != nil {
			return disks.Need{}, err
		}
	}
	need.Cost = protection.CostWithout(&m, census, q.ID)
	need.Total = need.Cost.Kept
	if !q.Assess {
		return need, nil
	}
	if err := h.reporter.requireChecked(ctx, h.session); err != nil {
		return disks.Need{}, err
	}
	report, err := h.meta.Assess(ctx, q.ID)
	need.Lost, need.Unreadable = report.Needed.Bytes, report.Unreadable.Bytes
	if err != nil || report.NeededOffsite.Bytes == 0 {
		return need, err
	}

	available, err := h.canFetch(ctx)
	if available {
		need.Offsite = report.NeededOffsite.Bytes
	}
	return need, err
}

// mapAndCensus returns no census unless a disk is draining or lost.
func (h *diskHandlers) mapAndCensus(ctx context.Context) (fs.ClusterMap, []fs.CensusRow, error) {
	m, err := h.session.ClusterMap(ctx)
	if err != nil || !slices.ContainsFunc(m.Servers, func(s fs.ServerInfo) bool { return s.Draining || s.Lost }) {
		return m, nil, err
	}
	census, err := h.meta.Census()
	return m, census, err
}

// needOf counts the stripes that have a shard on a disk. With repairs, it adds those that may
// still miss the shard which the disk had: for a lost disk all that are being repaired, since no
// record says which those are. Lost data needs no disk any more.
func needOf(m *fs.ClusterMap, census []fs.CensusRow, id fs.ServerID, repairs bool) (need disks.Need) {
	layout := protection.NewLayout(m)
	lost := slices.ContainsFunc(m.Servers, func(s fs.ServerInfo) bool { return s.ID == id && s.Lost })
	groups := make(map[fs.PGID]*fs.PG, len(m.PGs))
	for i := range m.PGs {
		groups[m.PGs[i].ID] = &m.PGs[i]
	}
	for _, row := range census {
		pg := groups[row.PG]
		if pg == nil {
			continue
		}
		former := slices.Index(pg.Past, id)
		misses := former >= 0 && row.Missing&(1<<former) != 0
		repairable := lost && row.Missing&^layout.Unavailable(pg) != 0
		_, readable := layout.Survives(pg, row.Missing)
		if readable && (repairs && (misses || repairable) || slices.Contains(pg.Members, id)) {
			need.Stripes += row.Stripes
			need.Bytes += row.Bytes
		}
	}
	return need
}

// progress is like describe, and adds what is left to do for a disk that is being removed. path is
// empty if its node has closed it.
func (h *diskHandlers) progress(m *fs.ClusterMap, census []fs.CensusRow, id fs.ServerID, path string) admin.ClusterDisk {
	row := h.describe(m, id)
	row.Path = path
	if row.State != admin.DiskDraining && row.State != admin.DiskRebuilding {
		return row
	}
	need := needOf(m, census, id, true)
	row.LeftStripes, row.LeftBytes = need.Stripes, need.Bytes
	if row.State == admin.DiskRebuilding && need.Stripes == 0 && path == "" {
		row.State = admin.DiskRemoved
	}
	return row
}

// describe returns what the cluster map says of a disk.
func (h *diskHandlers) describe(m *fs.ClusterMap, id fs.ServerID) admin.ClusterDisk {
	i := slices.IndexFunc(m.Servers, func(s fs.ServerInfo) bool { return s.ID == id })
	if i < 0 {
		return admin.ClusterDisk{ID: uint32(id), State: admin.DiskRemoved}
	}
	s := &m.Servers[i]
	row := admin.ClusterDisk{ID: uint32(id), NodeID: s.Node(), Node: h.nameOf(s.Node()), State: admin.DiskOK}
	row.Class = string(s.Class)
	if i < len(m.Status) && !s.Lost {
		st := &m.Status[i]
		row.Failed, row.Capacity, row.Free, row.Stored = st.Failed, st.Capacity, st.Free, st.LiveBytes
		row.Slow = st.Slow
	}
	switch {
	case s.Lost:
		row.State = admin.DiskRebuilding
	case s.Draining:
		row.State = admin.DiskDraining
	case row.Failed != "":
		row.State = admin.DiskFailed
	case protection.IsFull(row.Free):
		row.State = admin.DiskFull
	}
	return row
}

func (h *diskHandlers) nameOf(node string) string {
	for _, o := range h.peers.Nodes() {
		if o.ID == node {
			return o.Name
		}
	}
	if node == h.peers.Self() {
		return wire.HostName()
	}
	return node
}

// collectPaths returns the paths of the disks of all nodes that respond.
func (h *diskHandlers) collectPaths(ctx context.Context) map[fs.ServerID]string {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	paths := h.local.Paths()
	var mu sync.Mutex
	var calls sync.WaitGroup
	for _, o := range h.peers.Nodes() {
		if o.ID == h.peers.Self() || o.Addr == "" {
			continue
		}
		calls.Go(func() {
			// A node that does not respond adds none.
			theirs, _ := peers.Call[map[fs.ServerID]string](ctx, h.peers, o.Addr, diskPathsCall, nil)
			mu.Lock()
			defer mu.Unlock()
			maps.Copy(paths, theirs)
		})
	}
	calls.Wait()
	return paths
}
