package node

import (
	"context"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/datadir"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/trust"
	"github.com/wakefs/wakefs/mount/hold"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/script"
)

// After a restore or recovery, the metadata lacks the latest changes. So it may have credentials
// that were removed, and events whose requests were made. Even a recovery that has lost nothing
// cannot know that, because the voters that could tell are gone.

// holdTokens is the part of holdAfterRewind that must come before the member list is in use, since
// machines are served from then on. At every start, it lets that list follow the holds.
func (n *Node) holdTokens(ctx context.Context) error {
	list := hold.NewList(n.session)
	n.followHolds(list)
	if !n.layout.Rewound {
		return nil
	}
	members, err := n.session.Members(ctx)
	if err != nil {
		return err
	}
	var ids []hold.ID
	for _, m := range members {
		if trust.MayBeHeld(m) {
			ids = append(ids, hold.Token(m.ID))
		}
	}
	return list.Hold(ctx, ids)
}

// holdAfterRewind holds all credentials and disables the functions that use the network, once after
// a restore or recovery. It must run before functions and servers do.
func (n *Node) holdAfterRewind(ctx context.Context) error {
	if !n.layout.Rewound {
		return nil
	}
	if err := n.holdCredentials(ctx); err != nil {
		return err
	}
	if err := n.disableSenders(ctx); err != nil {
		return err
	}

	n.layout.Rewound = false
	saved, err := datadir.Load(n.cfg.Data) // the manager of the disks may have changed it
	if err != nil {
		return err
	}
	saved.Rewound = false
	return saved.Save(n.dir)
}

func (n *Node) holdCredentials(ctx context.Context) error {
	all, err := n.credentials(ctx)
	if err != nil || len(all) == 0 {
		return err
	}
	var ids []hold.ID
	for _, c := range all {
		ids = append(ids, c.ID)
	}
	if err := n.users.Holds().Hold(ctx, ids); err != nil {
		return err
	}
	n.log.Warn("access is held after the restore or recovery; see `wakefs resume`", "credentials", len(ids))
	if err := console.EndPublicLinks(ctx, n.session); err != nil {
		return err
	}
	return n.users.EndAfterRewind(ctx)
}

func (n *Node) disableSenders(ctx context.Context) error {
	triggers, err := n.session.Triggers(ctx)
	if err != nil {
		return err
	}
	for i := range triggers {
		t := &triggers[i]
		if t.Disabled || t.Version == "" || t.Version == fs.WatchVersion {
			continue
		}
		source, err := n.session.TriggerSource(ctx, t.Name, t.Version)
		if err != nil {
			return err
		}
		if !isSender(t.Name, source) {
			continue
		}

		ops, err := registry.Switch(ctx, n.session, t, true, true)
		if err != nil {
			return err
		}
		if _, err := n.session.Propose(ctx, &fs.Tx{Time: n.clock(), Ops: ops}, fs.Committed); err != nil {
			return err
		}
		n.log.Warn("a function that uses the network is disabled after the restore or recovery; "+
			"see `wakefs function enable`", "function", t.Name)
	}
	return nil
}

// isSender reports whether a function may use the network. One that reads the cluster's status does
// not count, because alerts must go on.
func isSender(name string, source []byte) bool {
	program, err := script.Load(name, source)
	if err != nil {
		return true // a later release may run it
	}
	return len(program.Spec.HTTP)+len(program.Spec.TCP) > 0 && !program.Spec.Status
}
