package api

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/wakefs/wakefs/chunks/protection"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/disks"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/peers"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/trust"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/meta"
	"github.com/wakefs/wakefs/triggers/dispatch"
)

// nodeHandlers serve `wakefs node` and `wakefs explain`. They run on the leader.
type nodeHandlers struct {
	session    fs.Meta
	meta       *meta.Node
	servers    fs.Servers
	trust      *trust.Authority
	peers      *peers.Set
	reporter   *reporter
	dispatcher func() *dispatch.Dispatcher
	clock      func() int64
}

func (h *nodeHandlers) nodeList(ctx context.Context, _ struct{}) ([]admin.Node, error) {
	reports := h.reporter.collect(ctx)
	list, err := h.nodes(ctx)
	addReports(list, reports)
	return list, err
}

// nodes returns all nodes as the leader sees them, sorted by name.
func (h *nodeHandlers) nodes(ctx context.Context) ([]admin.Node, error) {
	m, err := h.session.ClusterMap(ctx)
	if err != nil {
		return nil, err
	}
	list, err := h.rows(ctx, &m, spaceOf(h.meta), rolesOf(h.meta), math.MaxInt)
	running := h.dispatcher().Running()
	for i := range list {
		list[i].Running = running[list[i].ID]
	}
	return list, err
}

// memberRows returns a row for each node among members, without what its disks add.
func memberRows(members []fs.Member, roles map[string]string) (list []admin.Node) {
	for _, o := range members {
		if o.Role != fs.NodeMember || o.Joined == 0 {
			continue
		}
		role := cmp.Or(roles[o.Meta], admin.MetaNone)
		if o.Far && role != admin.MetaLeads && role != admin.MetaVotes {
			role = admin.MetaFar
		}
		list = append(list,
			admin.Node{ID: o.ID, Name: o.Name, Addr: o.Addr, State: admin.NodeOK, Score: 100, Metadata: role})
	}
	return list
}

func sortNodes(list []admin.Node) {
	slices.SortFunc(list, func(a, b admin.Node) int { return strings.Compare(a.Name+a.ID, b.Name+b.ID) })
}

// stripeSample is how many stripes a status examines to follow drains.
const stripeSample = 4096

// rows returns all nodes, sorted by name. To follow drains, it examines up to limit stripes. It may
// run on any node.
func (h *nodeHandlers) rows(
	ctx context.Context, m *fs.ClusterMap, space *admin.Space, roles map[string]string, limit int,
) ([]admin.Node, error) {
	members, err := h.session.Members(ctx)
	if err != nil {
		return nil, err
	}
	by := map[string]*admin.Node{}
	for _, row := range memberRows(members, roles) {
		by[row.ID] = &row
	}
	draining := map[fs.ServerID]*admin.Node{}
	isFull := fullDisks(m, space)
	for i, s := range m.Servers {
		if s.Lost {
			continue
		}
		row := by[s.Node()]
		if row == nil {
			row = &admin.Node{ID: s.Node(), Name: s.Node(), State: admin.NodeOK, Score: 100, Metadata: admin.MetaNone}
			by[row.ID] = row
		}
		if s.Node() == h.peers.Self() && row.Addr == "" {
			row.Name, row.Metadata = wire.HostName(), admin.MetaLeads
		}
		row.Disks++
		row.Zone = s.Zone()
		if i < len(m.Scores) {
			row.Score = min(row.Score, m.Scores[i])
		}
		if s.Draining {
			draining[s.ID] = row
			row.State = admin.NodeDrained // unless stripes are left, see countLeft
		}
		if i >= len(m.Status) {
			continue
		}
		st := &m.Status[i]
		if st.Failed != "" {
			row.Failed++
			continue
		}
		if st.Slow {
			row.Slow++
		}
		if isFull[s.ID] {
			row.Full++
		}
		row.Capacity, row.Free, row.Stored = row.Capacity+st.Capacity, row.Free+st.Free, row.Stored+st.LiveBytes
	}
	if err := h.countLeft(ctx, m, draining, limit); err != nil {
		return nil, err
	}
	out := make([]admin.Node, 0, len(by))
	for _, row := range by {
		switch {
		case row.State != admin.NodeOK:
		case row.Disks == 0 && row.Addr == "": // admitted but never started
			row.State = admin.NodeAway
		case row.Failed > 0 && row.Failed == row.Disks:
			row.State = admin.NodeAway
		case row.Failed > 0:
			row.State = admin.NodeFailing
		case row.Full > 0:
			row.State = admin.NodeFull
		}
		out = append(out, *row)
	}
	sortNodes(out)
	return out, nil
}

// countLeft counts, for each draining node, the stripes that still need its disks, among the first
// limit. A node that has some, or may have, gets the state NodeDraining. Lost data cannot be moved,
// and needs no disk any more.
func (h *nodeHandlers) countLeft(
	ctx context.Context, m *fs.ClusterMap, draining map[fs.ServerID]*admin.Node, limit int,
) error {
	if len(draining) == 0 {
		return nil
	}

	layout := protection.NewLayout(m)
	groups := map[fs.PGID]*fs.PG{}
	needs := map[fs.PGID][]*admin.Node{}
	for _, pg := range m.PGs {
		groups[pg.ID] = &pg
		for _, id := range pg.Members {
			if row := draining[id]; row != nil && !slices.Contains(needs[pg.ID], row) {
				needs[pg.ID] = append(needs[pg.ID], row)
			}
		}
	}
	for after := fs.StripeID(0); len(needs) > 0 && limit > 0; {
		list, err := h.session.Stripes(ctx, fs.AllStripes, after, fsckBatch)
		if err != nil || len(list) == 0 {
			return err
		}
		limit -= len(list)
		for _, st := range list {
			after = st.ID
			for _, row := range needs[st.PG] {
				if st.Live > 0 && !layout.HasLost(groups[st.PG], st.Missing) {
					row.Left++
					row.State = admin.NodeDraining
				}
			}
		}
	}
	for _, rows := range needs {
		for _, row := range rows {
			row.State = admin.NodeDraining
		}
	}
	return nil
}

// findNode returns the single node with the given name, ID or address.
func (h *nodeHandlers) findNode(ctx context.Context, name string) (admin.Node, error) {
	list, err := h.nodes(ctx)
	if err != nil {
		return admin.Node{}, err
	}
	found := slices.DeleteFunc(list, func(o admin.Node) bool {
		return !slices.Contains([]string{o.ID, o.Name, cmp.Or(o.Addr, o.ID), h.peers.DisplayName(o.ID, o.Name, o.Addr)},
			name)
	})
	switch len(found) {
	case 0:
		return admin.Node{}, fs.Errorf("node", fs.KindNotFound, name, "no such node; see `wakefs node list`")
	case 1:
		return found[0], nil
	}
	var each []string
	for _, o := range found {
		each = append(each, o.ID+" at "+cmp.Or(o.Addr, "no address"))
	}
	return admin.Node{}, fs.Errorf("node", fs.KindInvalid, name,
		"%d nodes have this name: %s; give the ID or the address", len(found), strings.Join(each, ", "))
}

// changeDisks applies change to the records of a node's disks in one Tx.
func (h *nodeHandlers) changeDisks(ctx context.Context, id string, change func(*fs.ServerInfo)) error {
	m, err := h.session.ClusterMap(ctx)
	if err != nil {
		return err
	}
	tx := &fs.Tx{Time: h.clock()}
	for _, s := range m.Servers {
		if s.Node() == id && !s.Lost {
			change(&s)
			tx.Ops = append(tx.Ops, &fs.PutServer{Info: s})
		}
	}
	if len(tx.Ops) == 0 {
		return nil
	}
	_, err = h.session.Propose(ctx, tx, fs.Committed)
	return err
}

// hasOther reports whether a node other than id satisfies fit.
func (h *nodeHandlers) hasOther(ctx context.Context, id string, fit func(admin.Node) bool) (bool, error) {
	list, err := h.nodes(ctx)
	return slices.ContainsFunc(list, func(o admin.Node) bool { return o.ID != id && fit(o) }), err
}

// hasOtherNear is hasOther for the nodes that may hold the metadata. A far node that has not handed
// over its vote yet is not among them.
func (h *nodeHandlers) hasOtherNear(ctx context.Context, id string, fit func(admin.Node) bool) (bool, error) {
	members, err := h.session.Members(ctx)
	if err != nil {
		return false, err
	}
	return h.hasOther(ctx, id, func(o admin.Node) bool {
		return fit(o) && !slices.ContainsFunc(members, func(m fs.Member) bool { return m.ID == o.ID && m.Far })
	})
}

// nodeDrain starts or cancels the move of a node's shards to other nodes.
func (h *nodeHandlers) nodeDrain(ctx context.Context, q admin.NodeRequest) (admin.Node, error) {
	node, err := h.findNode(ctx, q.Node)
	if err != nil {
		return node, err
	}
	if !q.Undo { // draining the last node would block all writes and never finish
		takes := func(o admin.Node) bool {
			return o.State == admin.NodeOK || o.State == admin.NodeFailing || o.State == admin.NodeFull
		}
		if ok, err := h.hasOther(ctx, node.ID, takes); err != nil {
			return node, err
		} else if !ok {
			return node, fs.Errorf("drain", fs.KindInvalid, q.Node,
				"no other node can take its data: "+
					"add a node first (`wakefs token add --role node`), or cancel another node's drain (--undo)")
		}
		if err := h.checkDrainFits(ctx, &node); err != nil {
			return node, err
		}
	}
	if err := h.changeDisks(ctx, node.ID, func(s *fs.ServerInfo) { s.Draining = !q.Undo }); err != nil {
		return node, err
	}
	return h.findNode(ctx, node.ID)
}

// checkDrainFits refuses a drain that would stall.
func (h *nodeHandlers) checkDrainFits(ctx context.Context, node *admin.Node) error {
	cluster, err := h.session.ClusterMap(ctx)
	if err != nil {
		return err
	}
	census, err := h.meta.Census()
	if err != nil {
		return err
	}
	var leaving []fs.ServerID
	for _, s := range cluster.Servers {
		if s.Node() == node.ID {
			leaving = append(leaving, s.ID)
		}
	}
	with, _ := protection.CapacityWithout(&cluster)
	if cost := protection.CostWithout(&cluster, census, leaving...); !cost.Fits() && cost.Kept <= with {
		return fs.Errorf("drain", fs.KindInvalid, node.Name,
			"the files take %s, and without this node there is room for only %s with their protection, "+
				"of which new data needs a part; add a disk or a node first",
			humanize.IBytes(cost.Kept), humanize.IBytes(cost.Capacity))
	}
	return nil
}

// nodeFar excludes a node from the raft group, or allows it in again.
func (h *nodeHandlers) nodeFar(ctx context.Context, q admin.NodeRequest) (admin.Node, error) {
	node, err := h.findNode(ctx, q.Node)
	if err != nil {
		return node, err
	}
	if !q.Undo {
		if ok, err := h.hasOtherNear(ctx, node.ID, func(o admin.Node) bool { return o.State != admin.NodeAway }); err != nil {
			return node, err
		} else if !ok {
			return node, fs.Errorf("node", fs.KindInvalid, q.Node, "no other node can hold the metadata")
		}
	}
	if err := h.trust.SetFar(ctx, node.ID, !q.Undo); err != nil {
		return node, err
	}
	return h.findNode(ctx, node.ID)
}

// nodeRemove revokes the membership of a node that is drained or lost.
func (h *nodeHandlers) nodeRemove(ctx context.Context, q admin.NodeRequest) (struct{}, error) {
	refuse := func(format string, args ...any) (struct{}, error) {
		return struct{}{}, fs.Errorf("remove node", fs.KindInvalid, q.Node, format, args...)
	}
	node, err := h.findNode(ctx, q.Node)
	switch {
	case err != nil:
		return struct{}{}, err
	case node.Disks > 0 && node.State == admin.NodeDraining && !q.Lost:
		return refuse("%d stripes still need it; `wakefs node list` shows how many are left", node.Left)
	case node.Disks > 0 && node.State != admin.NodeDrained && !q.Lost:
		return refuse("the node still holds data: run `wakefs node drain %s` first, or add --lost if it will never return",
			node.ID)
	case q.Lost && node.State != admin.NodeAway && node.Failed < node.Disks:
		return refuse("the node has responded recently, so it is not lost: stop it first, or drain it; " +
			"if it has just stopped, try again when `wakefs node list` shows it as away")
	}
	if ok, err := h.hasOtherNear(ctx, node.ID, func(admin.Node) bool { return true }); err != nil {
		return struct{}{}, err
	} else if !ok && !q.Lost { // a lost node does not hold the metadata that is being read
		return refuse("no other node can hold the metadata: add one, or run `wakefs node far --undo` for a far one")
	}
	if q.Lost && !q.LoseFiles {
		if err := h.reporter.requireChecked(ctx, h.session); err != nil {
			return struct{}{}, err
		}
		if loses, err := disks.LosesFilesWithout(ctx, h.session, h.servers, node.ID); err != nil {
			return struct{}{}, err
		} else if loses {
			return refuse("files need its disks, or those of other unreachable nodes; nothing was changed. " +
				"Bring the disks back: a node that lost its data directory can rejoin with " +
				"its disks. If they are gone for good and you accept the loss of those files, add --lose-files")
		}
	}
	if err := h.changeDisks(ctx, node.ID, func(s *fs.ServerInfo) { s.Lost, s.Draining = true, false }); err != nil {
		return struct{}{}, err
	}
	if err := h.leaveRaft(ctx, node.ID); err != nil {
		return struct{}{}, err
	}
	return struct{}{}, h.revoke(ctx, node.ID)
}

// revoke ends a node's membership. A former leader that removes itself can be rejected by the new
// leader before Revoke returns, which shows that the revocation has taken effect.
func (h *nodeHandlers) revoke(ctx context.Context, id string) error {
	err := h.trust.Revoke(ctx, id)
	if kind := fs.KindOf(err); kind == fs.KindNotFound || kind == fs.KindPermission && id == h.peers.Self() {
		return nil
	}
	return err
}

// leaveRaft removes a node from the raft configuration and waits until that is committed.
func (h *nodeHandlers) leaveRaft(ctx context.Context, id string) error {
	name, err := h.trust.Leave(ctx, id)
	for err == nil && name != "" {
		var st fs.MetaStatus
		if st, err = h.session.Status(ctx); err != nil || !slices.Contains(st.Peers, name) {
			break
		}
		err = fs.Sleep(ctx, leaderPoll)
	}
	return err
}
