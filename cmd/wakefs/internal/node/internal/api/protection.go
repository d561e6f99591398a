package api

import (
	"context"
	"maps"
	"slices"

	"github.com/wakefs/wakefs/chunks/protection"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/diagnosis"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/peers"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/meta"
)

// censusCall is the call that returns the leader's census.
const censusCall = "census"

// An assessor finds out what the data survives. It works on any node.
type assessor struct {
	session fs.Meta
	meta    *meta.Node
	peers   *peers.Set
	leader  func() (addr string, err error)
	moving  *RepairETA // observes the bytes to move

	canFetch func(context.Context) (bool, error) // reports whether there is an off-site copy
}

// ownCensus serves censusCall. It refuses on a follower, whose replica may be out of date.
func (h *assessor) ownCensus(context.Context, struct{}) ([]fs.CensusRow, error) {
	if !h.meta.Leads() {
		return nil, fs.Errorf("census", fs.KindNotLeader, "", "this node does not lead")
	}
	return h.meta.Census()
}

// census returns the leader's census. If the leader does not serve it, as while it starts, the
// stripes are counted here.
func (h *assessor) census(ctx context.Context) ([]fs.CensusRow, error) {
	if h.meta.Leads() {
		return h.meta.Census()
	}
	addr, err := h.leader()
	if err == nil {
		rows, err := peers.Call[[]fs.CensusRow](ctx, h.peers, addr, censusCall, nil)
		if err == nil {
			return rows, nil
		}
	}
	return protection.Count(func(after fs.StripeID) ([]fs.Stripe, error) {
		return h.session.Stripes(ctx, fs.AllStripes, after, fsckBatch)
	})
}

// assess returns what the data survives. It leaves the names and the metadata to addNodes. The time
// left is estimated only if the map's setting is in force.
func (h *assessor) assess(
	ctx context.Context, m *fs.ClusterMap, inForce bool,
) (*admin.Protection, diagnosis.Data, error) {
	census, err := h.census(ctx)
	if err != nil {
		return nil, diagnosis.Data{}, err
	}
	p, data := describeProtection(m, census)
	if data.Offsite.Stripes > 0 {
		available, err := h.canFetch(ctx)
		if err != nil {
			return nil, diagnosis.Data{}, err
		}
		data.SeparateOffsite(available)
	}
	if inForce {
		h.moving.Observe(p.ToMove)
		p.Left = h.moving.left(p.ToMove).Seconds()
	}
	return p, data, nil
}

// discount lowers p.Survives by what only the nodes know: the shards on unchecked disks may be
// missing, and the disks on one device fail together.
func (h *assessor) discount(
	ctx context.Context, p *admin.Protection, m *fs.ClusterMap, reports map[string]*report, unchecked []fs.ServerID,
) error {
	devices := protection.Devices{}
	for _, r := range reports {
		if r != nil {
			maps.Copy(devices, r.Devices)
		}
	}
	if len(devices)+len(unchecked) == 0 {
		return nil
	}

	census, err := h.census(ctx)
	p.Survives = admin.Tolerance(protection.SurvivesOn(devices, m, census, unchecked...))
	return err
}

func describeProtection(m *fs.ClusterMap, census []fs.CensusRow) (*admin.Protection, diagnosis.Data) {
	setting := m.Protection.WithDefaults()
	data := diagnosis.Data{Report: protection.Assess(m, census), Space: protection.Measure(m), Setting: setting}
	data.LeftToCopy, data.MakingRoom = protection.MakingRoom(m, census)
	data.LeftOver = protection.LeftOver(m, census)
	data.Tiers = describeTiers(m, census)
	data.Costs = costsOfLoss(m, census)
	if shortfall, found := protection.FindShortfall(m); found {
		data.Shortfall = &shortfall
	}
	p := &admin.Protection{
		Against: string(setting.Against), Failures: setting.Failures,
		Target: admin.Tolerance(data.Target), Survives: admin.Tolerance(data.Survives), Critical: data.Critical,
		Below: data.Below.Bytes, ToMove: data.Misplaced.Bytes, Capacity: data.Capacity, Free: data.Free,
	}
	if awaitsDisks(m) { // they are a problem of their own, and may have the space
		return p, data
	}

	moving := slices.ContainsFunc(m.PGs, func(pg fs.PG) bool { return len(pg.Next) > 0 })
	groups, repairing := protection.ToRebuild(m, census)
	toRebuild := uint64(0)
	for _, bytes := range groups {
		toRebuild += bytes
	}
	data.RebuildWaits = toRebuild > 0 && !moving && !repairing && protection.NewBudget(m, census).Headroom() == 0
	if data.RebuildWaits {
		p.ToMove = max(p.ToMove, toRebuild)
	}
	if p.ToMove == 0 {
		return p, data
	}

	m = protection.Reclaimed(m, census)
	p.Stalled = data.RebuildWaits || toRebuild == 0 && !moving && protection.Headroom(m) == 0
	size, nodes := protection.Shortage(m, p.ToMove)
	for _, id := range nodes {
		p.Add = append(p.Add, admin.NewDisk{NodeID: id, Node: id, Size: size})
	}
	return p, data
}

// costsOfLoss returns what it costs to give up each node of which no disk works, by its ID.
func costsOfLoss(m *fs.ClusterMap, census []fs.CensusRow) map[string]protection.Cost {
	disks, works := map[string][]fs.ServerID{}, map[string]bool{}
	for i := range m.Status {
		if s := &m.Servers[i]; !s.Lost {
			disks[s.Node()] = append(disks[s.Node()], s.ID)
			works[s.Node()] = works[s.Node()] || m.Status[i].Failed == ""
		}
	}

	costs := map[string]protection.Cost{}
	for node, ids := range disks {
		if !works[node] {
			costs[node] = protection.CostWithout(m, census, ids...)
		}
	}
	return costs
}

// awaitsDisks reports whether some disk cannot be used now, but is expected back.
func awaitsDisks(m *fs.ClusterMap) bool {
	for i := range m.Status {
		if m.Status[i].Failed != "" && !m.Servers[i].Lost && !m.Servers[i].Draining {
			return true
		}
	}
	return false
}

// addNodes adds to p what depends on the nodes.
func (h *assessor) addNodes(p *admin.Protection, nodes []diagnosis.Node) {
	p.Metadata = diagnosis.MetadataSurvives(nodes)
	for i := range p.Add {
		at := slices.IndexFunc(nodes, func(n diagnosis.Node) bool { return n.ID == p.Add[i].NodeID })
		if at >= 0 {
			p.Add[i].Node = h.peers.DisplayName(nodes[at].ID, nodes[at].Name, nodes[at].Addr)
		}
	}
}
