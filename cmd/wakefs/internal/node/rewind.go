package node

import (
	"context"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/datadir"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/script"
)

// holdAfterRewind holds the upload links and disables the functions that use the network, once
// after a restore or recovery. The metadata lacks the latest changes, so it may have links that
// were removed, and events whose requests were made. It must run before functions and servers do.
func (n *Node) holdAfterRewind(ctx context.Context) error {
	if !n.layout.Rewound {
		return nil
	}
	held, err := n.uploadLinks().HoldAll(ctx)
	if err != nil {
		return err
	}
	if held > 0 {
		n.log.Warn("upload links are held after the restore or recovery; see `wakefs link resume`", "links", held)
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
