package node

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/datadir"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/fencing"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/trust"
	"github.com/wakefs/wakefs/fs/wire"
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
	if lost == nil && old && !n.layout.Joined() {
		system := trust.SystemAt(ctx, n.cfg.Join)
		if system != "" && system == n.layout.System {
			return nil // the first node is looking for its moved peers; see peers.Tracker.FindMoved
		}
		return n.refuseOtherSystem(system)
	}
	if lost != nil || !n.layout.Joined() {
		if err := n.cfg.checkToken(); err != nil {
			return err
		}
		if err := n.checkDisksOf(trust.SystemAt(ctx, n.cfg.Join)); err != nil {
			return err
		}
		id, err := trust.JoinNode(ctx, n.dir, n.cfg.Join, n.cfg.Token, wire.HostName(), guard.SetAside)
		if err != nil {
			return errors.Join(lost, fmt.Errorf("joining the node at %s: %w", n.cfg.Join, err))
		}
		n.layout.Node, n.layout.GivenUp, n.layout.Fresh = id, nil, true
		n.layout.Rewound = false // the cluster's metadata takes the place of any that was restored
		if slices.ContainsFunc(n.slots, func(s datadir.Slot) bool { return !s.ID.Blank() && !s.Wipe }) {
			n.rejoined, n.layout.SweepAfter = true, datadir.SweepDeadline(n.clock())
		}
	}
	n.layout.Home = []string{n.cfg.Join}
	return n.layout.Save(n.dir)
}

// refuseOtherSystem tells a node that has created a file system how to join system, which is empty
// if no node responds at --join. That may be one of its own, so nothing must be deleted then.
func (n *Node) refuseOtherSystem(system fs.SystemID) error {
	refusal := n.cfg.Data + " already holds a file system, which was created by a start without --join"
	if system == "" {
		return fmt.Errorf("%s, and no node responds at %s; nothing was changed. Start that node, or leave out --join",
			refusal, n.cfg.Join)
	}

	folders, foreign := []string{datadir.Abs(n.cfg.Data)}, ""
	for _, s := range n.slots {
		if s.ID.Blank() || !filepath.IsAbs(s.Folder) || s.ID.System != n.layout.System {
			continue
		}
		folders = append(folders, s.Path)
		if s.ID.Foreign != "" {
			foreign += fmt.Sprintf("\n  first move %s away, and whatever else there is not from wakefs", filepath.Join(s.Path, s.ID.Foreign))
		}
	}
	remove := "rm -rf"
	for _, folder := range folders {
		remove += strings.TrimPrefix(admin.CommandLine(folder), "wakefs") + "/*"
	}
	return fmt.Errorf("%s, so this node cannot join another; nothing was changed, and the token is not used up\n"+
		"  if you need its files, start without --join, and copy them out%s\n"+
		"  to delete it with all its files, empty the data directory and the disks, as their owner or as root:\n"+
		"    %s\n"+
		"  then start the node again as you did now", refusal, foreign, remove)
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
