package node

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/meta"
)

// home is the metadata service as the parts of a node use it: the node's own while that leads, and whichever leads else. It implements
// client.Mover. Sessions that were opened here go on elsewhere when the lead does; they do not come back, since the way over the wire
// works for a leader of this node too.
type home struct {
	here *meta.Node
	far  *wire.MetaClient
	key  []byte // of sessions
	self string // this node's ID

	nodes atomic.Pointer[[]fs.Member] // all that are known
}

// Others implements client.Mover.
func (h *home) Others() bool {
	return slices.ContainsFunc(*h.nodes.Load(), func(o fs.Member) bool { return o.ID != h.self })
}

// Here implements client.Mover.
func (h *home) Here(s fs.Meta) bool { return !h.far.Has(s) }

// Move implements client.Mover.
func (h *home) Move(s fs.Meta, name string) fs.Meta {
	var last fs.Seq
	if own, ok := s.(interface{ LastSeq() fs.Seq }); ok {
		last = own.LastSeq()
	}
	return h.far.Adopt(s.Session(), name, h.key, last)
}

// OpenSession implements fs.MetaService.
func (h *home) OpenSession(ctx context.Context, name string) (fs.Meta, error) {
	if h.here.Leads() || !h.Others() {
		s, err := h.here.OpenSession(ctx, name)
		if err == nil || !h.Others() {
			return s, err
		}
	}
	return h.far.OpenSession(ctx, name)
}

// know takes over which nodes there are.
func (h *home) know(nodes []fs.Member) {
	h.nodes.Store(&nodes)
	if addrs := addresses(nodes); len(addrs) > 0 {
		h.far.SetAddrs(addrs...)
	}
}

func addresses(nodes []fs.Member) []string {
	var list []string
	for _, o := range nodes {
		if o.Addr != "" {
			list = append(list, o.Addr)
		}
	}
	return list
}

// leader is the address of the node that leads. One without a part in the metadata does not know it, but others who do.
func (h *home) leader() (string, error) {
	list := h.here.Members()
	for _, m := range list {
		if m.Leader {
			return m.Addr, nil
		}
	}
	for _, o := range *h.nodes.Load() {
		if len(list) == 0 && o.ID != h.self && o.Addr != "" {
			return o.Addr, nil
		}
	}
	return "", fs.Errorf("ask the leader", fs.KindUnavailable, "", "none is known at the moment; try again")
}

// peers tells who may take part in the metadata service.
func (n *Node) peers() []meta.Candidate {
	known := n.candidates.Load()
	if known == nil {
		return nil
	}
	return *known
}

// hearAll is how long a node leads before it can tell who does not answer.
const hearAll = 5 * time.Second

// learnPeers takes over which nodes there are, and whose disks answer.
func (n *Node) learnPeers(m *fs.ClusterMap) {
	nodes := n.trust.Nodes()
	n.home.know(nodes)
	alive, heard := map[string]bool{}, true // of those that have disks; all have come to the node that leads
	for i := range m.Servers {
		if i < len(m.Status) && !m.Servers[i].Lost {
			alive[m.Servers[i].Node()] = alive[m.Servers[i].Node()] || m.Status[i].Failed == ""
			heard = heard && m.Status[i].Failed != meta.Unheard
		}
	}
	if n.running() && time.Since(n.funcs.Load().began) > hearAll {
		heard = true // who has not come until now does not answer
	}
	list := make([]meta.Candidate, 0, len(nodes))
	for _, o := range nodes {
		if was, known := n.well[o.ID]; n.running() && heard && known && was != alive[o.ID] {
			if was {
				n.log.Warn("a node does not answer; the others go on without it", "node", o.Name, "id", o.ID, "addr", o.Addr)
			} else {
				n.log.Warn("a node is back", "node", o.Name, "id", o.ID, "addr", o.Addr)
			}
		}
		if o.Meta != "" {
			list = append(list, meta.Candidate{Name: o.Meta, Addr: n.addressOf(&o), Host: o.ID, Alive: alive[o.ID] || o.ID == n.layout.Node, Leaving: o.Leaving || o.Far})
		}
	}
	if heard {
		n.well = alive
	}
	n.candidates.Store(&list)
}

// openHome finds the metadata: here, or where the other nodes have it. It waits until there is a leader.
func (n *Node) openHome(ctx, background context.Context) error {
	nodes := n.trust.Nodes()
	homes := slices.Clone(n.layout.Home)
	if n.cfg.Join != "" && !slices.Contains(homes, n.cfg.Join) {
		homes = append(homes, n.cfg.Join)
	}
	addrs := slices.Concat(addresses(nodes), homes)
	if len(addrs) > 0 && n.addr != "" {
		addrs = append(addrs, n.addr) // it hears of a leader that has another address than any known
	}
	n.run(func() { n.findMoved(background, nodes, homes) })
	if len(addrs) == 0 {
		addrs = []string{"nowhere"} // it is alone
	}
	far := wire.NewMetaClient(n.options, slices.Compact(addrs)...)
	n.onClose(func(context.Context) error { far.Close(); return nil })
	n.home = &home{here: n.meta, far: far, key: n.sessionKey, self: n.layout.Node}
	n.home.nodes.Store(&nodes)
	if !n.home.Others() {
		ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
		defer cancel()
		if err := n.meta.WaitLeader(ctx); err != nil {
			return err
		}
	}
	var err error
	if n.session, err = n.openSession(ctx, "node"); err != nil {
		return err
	}
	st, err := n.session.Status(ctx)
	if err != nil {
		return err
	}
	if err := n.identify(st.System); err != nil {
		return err
	}
	if err := n.trust.Use(ctx, n.session); err != nil || n.listener == nil {
		return err
	}
	if err := n.checkClone(ctx); err != nil { // the list of nodes is up to date only now
		return err
	}
	err = n.trust.Enroll(ctx, hostName(), n.addr, n.meta.Name())
	if fs.KindOf(err) == fs.KindNoSpace && !n.home.Others() {
		n.log.Warn("the disk of the metadata is full: no other node can join", "err", err)
		return nil
	}
	return err
}

// succeed puts this node in the place of what it was before its data directory was lost, once its disks are its own. Before is the map without them.
func (n *Node) succeed(ctx context.Context, before *fs.ClusterMap) error {
	if n.listener == nil {
		return nil
	}
	cluster, err := n.session.ClusterMap(ctx)
	if err != nil {
		return err
	}
	if err := n.inherit(ctx, before, &cluster); err != nil {
		return err
	}
	return n.trust.Succeed(ctx, n.meta.Name(), func(id string) bool {
		return slices.ContainsFunc(cluster.Servers, func(s fs.ServerInfo) bool { return !s.Lost && s.Node() == id })
	})
}

// electionWait is how long there may be no leader before the log hears of it: when one has just ended the others take a moment to elect another.
const electionWait = 5 * time.Second

// openSession opens a metadata session that lives as long as the node.
func (n *Node) openSession(ctx context.Context, name string) (fs.Meta, error) {
	return n.openSessionOf(ctx, &n.process, name)
}

// openSessionOf opens one that lives as long as a process.
func (n *Node) openSessionOf(ctx context.Context, p *process, name string) (fs.Meta, error) {
	s, err := n.awaitSession(ctx, name)
	if err == nil {
		p.onClose(func(ctx context.Context) error { return n.closeBriefly(ctx, p, s) })
	}
	return s, err
}

// awaitSession opens a session that the caller must close. In a cluster it waits for a leader.
func (n *Node) awaitSession(ctx context.Context, name string) (s fs.Meta, err error) {
	for told, began := false, time.Now(); ; {
		if s, err = client.Lasting(ctx, n.home, name, n.log.With("part", "metadata")); err == nil {
			return s, nil
		}
		if n.home.Others() && fs.KindOf(err) == fs.KindPermission { // they know who this is, and shut it out
			return nil, n.confirmRemoval(ctx)
		}
		if !n.home.Others() || fs.KindOf(err) != fs.KindUnavailable && fs.KindOf(err) != fs.KindNotLeader {
			return nil, err
		}
		addrs := strings.Join(addresses(*n.home.nodes.Load()), ", ")
		why := "most of the nodes that have the metadata, which were at " + addrs
		n.health.waits.Store(&why)
		if !told && time.Since(began) > electionWait {
			n.log.Warn("waiting for a majority of the nodes that have the metadata", "addrs", addrs, "err", err)
			told = true
		}
		select {
		case <-n.removed:
			return nil, n.why
		default:
		}
		if fs.Sleep(ctx, distantBackoff) != nil {
			return nil, err
		}
	}
}
