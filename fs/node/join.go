package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/internal/datadir"
	"github.com/wakefs/wakefs/fs/node/internal/fencing"
	"github.com/wakefs/wakefs/fs/node/internal/peers"
	"github.com/wakefs/wakefs/fs/trust"
	"github.com/wakefs/wakefs/meta"
)

// join admits this node to the cluster at --join, if it is new or its metadata was superseded. A
// node that is already a member only records the new address.
func (n *Node) join(ctx context.Context, guard *fencing.Guard) error {
	old, lost := meta.Exists(datadir.MetaDir(n.cfg.Data)), guard.CheckMetadata()
	if (old || n.layout.Joined()) && !errors.Is(lost, ErrRemoved) {
		a, err := trust.Open(n.dir, n.layout.Node, nil, time.Now)
		if err != nil {
			return err
		}
		past, err := guard.Successor(ctx, a, []string{n.cfg.Join})
		if err != nil {
			return err
		}
		if past != nil {
			lost = past
		}
	}
	if lost != nil && n.cfg.Token == "" {
		return lost
	}
	if lost == nil && old && !n.layout.Joined() && n.layout.System != "" &&
		trust.SystemAt(ctx, n.cfg.Join) == n.layout.System {
		return nil // the first node is looking for its moved peers; see peers.Tracker.FindMoved
	}
	if lost == nil && old && !n.layout.Joined() {
		return fmt.Errorf("%s already holds a file system, so this node cannot join another: give an empty --data",
			n.cfg.Data)
	}
	if lost != nil || !n.layout.Joined() {
		if err := n.cfg.checkToken(); err != nil {
			return err
		}
		if err := n.checkDisksOf(trust.SystemAt(ctx, n.cfg.Join)); err != nil {
			return err
		}
		id, err := trust.JoinNode(ctx, n.dir, n.cfg.Join, n.cfg.Token, peers.HostName(), guard.SetAside)
		if err != nil {
			return errors.Join(lost, fmt.Errorf("joining the node at %s: %w", n.cfg.Join, err))
		}
		n.layout.Node, n.layout.GivenUp, n.layout.Fresh = id, nil, true
		if slices.ContainsFunc(n.slots, func(s datadir.Slot) bool { return !s.ID.Blank() && !s.Wipe }) {
			n.rejoined, n.layout.SweepAfter = true, datadir.SweepDeadline(n.clock())
		}
	}
	n.layout.Home = []string{n.cfg.Join}
	return n.layout.Save(n.dir)
}

// checkDisksOf rejects disks of another file system before the token is spent.
func (n *Node) checkDisksOf(system fs.SystemID) error {
	for i := range n.slots {
		if s := &n.slots[i]; system != "" && s.ID.System != "" && !s.Wipe {
			if err := s.CheckSystem(system, nil); err != nil {
				return err
			}
		}
	}
	return nil
}

// neededFormat returns the metadata format that a joining node must know, or 0.
func (n *Node) neededFormat() (int, error) {
	format, err := n.meta.Format()
	if err != nil || !format.Begun {
		return 0, err
	}
	return meta.NewestFormat, nil
}
