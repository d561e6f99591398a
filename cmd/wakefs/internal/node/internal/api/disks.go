package api

import (
	"context"
	"encoding/json"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/disks"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/peers"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/meta"
)

// diskHandlers serve `wakefs disk`. A change runs on the node that has the disk, and asks the
// leader what depends on it (disklist.go).
type diskHandlers struct {
	manager  *disks.Manager
	local    *disks.Local
	session  fs.Meta
	meta     *meta.Node
	peers    *peers.Set
	reporter *reporter
	canFetch func(context.Context) (bool, error) // from an off-site copy

	leaderShow, leaderNeed call
}

// DiskParts are the parts of a node that concern only its own disks.
type DiskParts struct {
	Manager *disks.Manager
	Copier  Copier
}

// The calls between nodes.
const (
	diskPathsCall = "disk.paths" // the paths of a node's own disks
	diskRowCall   = "disk.row"   // one admin.ClusterDisk, from the leader
	diskNeedCall  = "disk.need"  // a disks.Need, from the leader
)

func (h *diskHandlers) bind(s *Server, p Parts) {
	h.reporter = &s.reporter
	h.manager, h.local, h.session, h.meta, h.peers = p.Disks.Manager, p.Servers.Local, p.Session, p.Meta, p.Peers
}

func (h *diskHandlers) addRoutes(r routes) {
	serveOnLeader(r, admin.ListDisks, h.list)
	serve(r, admin.ShowDisk, h.show)
	serve(r, admin.AddDisk, h.add)
	serve(r, admin.RemoveDisk, h.remove)
	serve(r, admin.EraseDisk, h.erase)
	serve(r, admin.ReplaceDisk, h.replace)
	serve(r, admin.SetDiskClass, h.setClass)

	h.leaderShow = r.forward.toLeader(diskRowCall, jsonCall(h.row))
	h.leaderNeed = r.forward.toLeader(diskNeedCall, jsonCall(h.need))
	r.calls[diskPathsCall] = jsonCall(h.paths)
	r.calls[diskRowCall] = h.leaderShow
	r.calls[diskNeedCall] = h.leaderNeed
}

// DiskNeed asks the leader how much data needs a disk. It implements disks.Host.Need.
func (s *Server) DiskNeed(ctx context.Context, id fs.ServerID, assess bool) (disks.Need, error) {
	return askLeader[disks.Need](ctx, s.disks.leaderNeed, needRequest{id, assess})
}

// askLeader makes a call that forwarder.toLeader has returned.
func askLeader[A any](ctx context.Context, f call, request any) (a A, err error) {
	b, err := json.Marshal(request)
	if err == nil {
		b, err = f(ctx, b)
	}
	if err == nil {
		err = json.Unmarshal(b, &a)
	}
	return a, err
}

func (h *diskHandlers) paths(context.Context, struct{}) (map[fs.ServerID]string, error) {
	return h.local.Paths(), nil
}

// find returns the record of the disk with the given ID, or with that path on this node.
func (h *diskHandlers) find(ctx context.Context, name string) (fs.ServerInfo, error) {
	m, err := h.session.ClusterMap(ctx)
	if err != nil {
		return fs.ServerInfo{}, err
	}
	paths := h.local.Paths()
	for _, s := range m.Servers {
		if name == strconv.Itoa(int(s.ID)) || name != "" && name == paths[s.ID] {
			return s, nil
		}
	}
	uuid := h.manager.UUIDAt(name)
	for _, s := range m.Servers {
		if s.Lost && s.UUID == uuid && s.Node() == h.peers.Self() { // it was removed
			return s, nil
		}
	}
	return fs.ServerInfo{}, fs.Errorf("disk", fs.KindNotFound, name,
		"no disk has this ID, and none of this node has this path, as after an erasure; see `wakefs disk list`")
}

// findNode returns the ID of the single node with the given name, ID or address.
func (h *diskHandlers) findNode(name string) (string, error) {
	found := slices.DeleteFunc(h.peers.Nodes(), func(o fs.Member) bool {
		return name != o.ID && name != o.Name && name != o.Addr
	})
	switch {
	case name == "" || name == h.peers.Self() || len(h.peers.Nodes()) == 0 && name == wire.HostName():
		return h.peers.Self(), nil
	case len(found) == 0:
		return "", fs.Errorf("node", fs.KindNotFound, name, "no such node; see `wakefs node list`")
	case len(found) > 1:
		return "", fs.Errorf("node", fs.KindInvalid, name, "%d nodes have this name; give the ID or the address", len(found))
	}
	return found[0].ID, nil
}

// passOn makes a call on another node, which has the disk or is to get it.
func passOn[Q, A any](ctx context.Context, set *peers.Set, node string, method admin.Method[Q, A], q Q) (a A, err error) {
	nodes := set.Nodes()
	i := slices.IndexFunc(nodes, func(o fs.Member) bool { return o.ID == node && o.Addr != "" })
	if i < 0 {
		return a, fs.Errorf("node", fs.KindNotFound, node, "it is no longer part of the cluster; see `wakefs node list`")
	}
	// Only the disk's node may carry it out, and another may have taken that node's address.
	r, err := peers.Call[report](ctx, set, nodes[i].Addr, reportCall, nil)
	if fs.KindOf(err) == fs.KindUnavailable || err == nil && r.ID != node {
		return a, fs.Errorf("node", fs.KindInvalid, nodes[i].Name,
			"it does not respond at %s, and its disks change only while it runs; nothing was changed. "+
				"Start it or, if it will never return, run `wakefs node remove %s --lost`", nodes[i].Addr, node)
	}
	return peers.Call[A](ctx, set, nodes[i].Addr, string(method), q)
}

func (h *diskHandlers) show(ctx context.Context, q admin.DiskRequest) (admin.ClusterDisk, error) {
	s, err := h.find(ctx, q.Disk)
	if err != nil {
		return admin.ClusterDisk{}, err
	}
	return askLeader[admin.ClusterDisk](ctx, h.leaderShow, s.ID)
}

// showOwn is show for a disk that this node has just changed. The path is the one that it had.
func (h *diskHandlers) showOwn(ctx context.Context, id fs.ServerID, path string) (admin.ClusterDisk, error) {
	if _, err := h.session.ReportStatus(ctx, h.local.Status(ctx)); err != nil {
		return admin.ClusterDisk{}, err
	}
	row, err := askLeader[admin.ClusterDisk](ctx, h.leaderShow, id)
	row.Path = path
	return row, err
}

func (h *diskHandlers) add(ctx context.Context, q admin.DiskRequest) (row admin.ClusterDisk, err error) {
	q.Node, err = h.findNode(q.Node)
	if err != nil {
		return row, err
	}
	if q.Node != h.peers.Self() {
		return passOn(ctx, h.peers, q.Node, admin.AddDisk, q)
	}
	id, err := h.manager.Add(ctx, q.Path)
	if err != nil {
		return row, err
	}
	return h.showOwn(ctx, id, h.local.Paths()[id])
}

func (h *diskHandlers) setClass(ctx context.Context, q admin.DiskRequest) (row admin.ClusterDisk, err error) {
	s, err := h.find(ctx, q.Disk)
	if err != nil {
		return row, err
	}
	if s.Node() != h.peers.Self() {
		return passOn(ctx, h.peers, s.Node(), admin.SetDiskClass, q)
	}
	if err := h.manager.SetClass(ctx, s.ID, fs.DiskClass(q.Class)); err != nil {
		return row, err
	}
	return h.showOwn(ctx, s.ID, h.local.Paths()[s.ID])
}

func accepted(q *admin.DiskRequest) disks.Accept {
	return disks.Accept{LessProtection: q.LessProtection, LostFiles: q.LoseFiles}
}

func (h *diskHandlers) remove(ctx context.Context, q admin.DiskRequest) (row admin.ClusterDisk, err error) {
	s, err := h.find(ctx, q.Disk)
	if err != nil {
		return row, err
	}
	if s.Node() != h.peers.Self() {
		return passOn(ctx, h.peers, s.Node(), admin.RemoveDisk, q)
	}
	path := h.local.Paths()[s.ID]
	if q.Undo {
		err = h.manager.Keep(ctx, s.ID)
	} else {
		err = h.manager.Remove(ctx, s.ID, accepted(&q))
	}
	if err != nil {
		return row, err
	}
	return h.showOwn(ctx, s.ID, path)
}

func (h *diskHandlers) erase(ctx context.Context, q admin.DiskRequest) (row admin.ClusterDisk, err error) {
	s, err := h.find(ctx, q.Disk)
	if err != nil {
		return row, err
	}
	if s.Node() != h.peers.Self() {
		return passOn(ctx, h.peers, s.Node(), admin.EraseDisk, q)
	}

	row = admin.ClusterDisk{ID: uint32(s.ID), NodeID: s.Node(), Node: h.nameOf(s.Node()), State: admin.DiskRemoved}
	given := ""
	if filepath.IsAbs(q.Disk) {
		given = q.Disk
	}
	row.Path, err = h.manager.Erase(ctx, &s, given)
	return row, err
}

func (h *diskHandlers) replace(ctx context.Context, q admin.DiskRequest) (r admin.DiskReplacement, err error) {
	s, err := h.find(ctx, q.Disk)
	if err != nil {
		return r, err
	}
	if s.Node() != h.peers.Self() {
		return passOn(ctx, h.peers, s.Node(), admin.ReplaceDisk, q)
	}
	path := h.local.Paths()[s.ID]
	id, err := h.manager.Replace(ctx, s.ID, q.Path, accepted(&q))
	if err == nil {
		r.New, err = h.showOwn(ctx, id, h.local.Paths()[id])
	}
	if err == nil {
		r.Old, err = h.showOwn(ctx, s.ID, path)
	}
	return r, err
}
