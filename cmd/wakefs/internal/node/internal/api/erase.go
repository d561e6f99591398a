package api

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/disks"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/peers"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/meta"
)

// eraseHandlers serve `wakefs history erase`. Package meta lists the steps.
type eraseHandlers struct {
	meta     *meta.Node
	session  fs.Meta
	janitor  *client.Janitor
	disks    *disks.Local
	peers    *peers.Set
	reporter *reporter
}

// eraseCall is the call with which the leader has a node erase its own disks.
const eraseCall = "node.erase"

type eraseRequest struct {
	Applied  uint64   `json:"applied"`  // the leader's raft index
	Replicas []string `json:"replicas"` // the names of the raft members
}

// eraseCopies is how many of a node's disks get a new copy of the metadata, as they do every hour.
const eraseCopies = 4

// erase runs on the leader.
func (h *eraseHandlers) erase(ctx context.Context, _ struct{}) (out admin.Erased, err error) {
	err = h.checkNodes(ctx)
	if err == nil {
		out.Open, err = h.meta.AwaitDeletions(ctx)
	}
	if err == nil {
		out.Stripes, err = h.meta.EraseGarbage(ctx, h.janitor.Rewrite)
	}
	if err == nil {
		out.Nodes, err = h.eraseNodes(ctx)
	}
	return out, err
}

// checkNodes returns an error unless every node responds.
func (h *eraseHandlers) checkNodes(ctx context.Context) error {
	members, err := h.session.Members(ctx)
	if err != nil {
		return err
	}
	reports := h.reporter.collect(ctx)
	for _, m := range members {
		hasRun := m.Role == fs.NodeMember && m.Addr != ""
		if r := reports[m.ID]; hasRun && (r == nil || r.Starting) {
			return fs.Errorf("erase", fs.KindConflict, "", "node %s (%s) does not respond, so its disks cannot be erased; "+
				"bring it back, or remove it with `wakefs node remove`", m.Name, m.Addr)
		}
	}
	return nil
}

// eraseNodes has one node after the other erase its disks, and returns how many have.
func (h *eraseHandlers) eraseNodes(ctx context.Context) (nodes int, all error) {
	members, err := h.session.Members(ctx)
	st, failed := h.meta.Status()
	if err != nil || failed != nil {
		return 0, errors.Join(err, failed)
	}
	q := eraseRequest{Applied: st.Applied}
	for _, m := range h.meta.Members() {
		q.Replicas = append(q.Replicas, m.Name)
	}
	_, all = h.eraseHere(ctx, q)
	for _, m := range members {
		if m.Role != fs.NodeMember || m.Addr == "" || m.ID == h.peers.Self() {
			continue
		}
		nodes++
		if _, err := peers.Call[struct{}](ctx, h.peers, m.Addr, eraseCall, q); err != nil {
			all = errors.Join(all, fmt.Errorf("node %s (%s): %w", m.Name, m.Addr, err))
		}
	}
	return nodes + 1, all
}

// eraseHere serves eraseCall.
func (h *eraseHandlers) eraseHere(ctx context.Context, q eraseRequest) (none struct{}, all error) {
	var healthy []disk.FS
	for _, d := range h.disks.Opened() {
		if err := d.Server.Erase(ctx); err != nil {
			all = errors.Join(all, fmt.Errorf("disk %s: %w", d.Path, err))
		}
		if d.Server.Failed() == nil {
			healthy = append(healthy, d.FS)
		}
	}
	return none, errors.Join(all, h.eraseMetadata(ctx, &q, healthy))
}

func (h *eraseHandlers) eraseMetadata(ctx context.Context, q *eraseRequest, disks []disk.FS) error {
	if !slices.Contains(q.Replicas, h.meta.Name()) {
		return h.meta.EraseFormerReplica(disks)
	}
	advance := func() error {
		_, err := h.session.Propose(ctx, &fs.Tx{Ops: []fs.Op{&fs.Alloc{Inos: 1}}}, fs.Committed)
		return err
	}
	if err := h.meta.EraseReplica(ctx, q.Applied, advance); err != nil {
		return err
	}
	return h.meta.ReplaceCopies(ctx, disks, eraseCopies)
}
