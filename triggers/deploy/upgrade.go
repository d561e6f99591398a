package deploy

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/script"
)

// restrict limits a function that is not root's to the events of files that its owner can find. It
// reports whether that changes the registration.
func restrict(t *fs.Trigger) (changed bool) {
	for i := range t.On {
		if m := &t.On[i]; t.Owner.UID != 0 && m.Events&fs.EventRestricted == 0 {
			m.Events |= fs.EventRestricted
			changed = true
		}
	}
	return changed
}

// upgrade updates registrations made by another release: it redefines !temporary and applies
// restrict. Rules are stored as globs, and an unchanged script is never deployed again, so they
// would otherwise stay outdated. It also removes the groups that a function's user has left,
// whatever has become of its script. Versions and their dates do not change.
func (d *Deployer) upgrade(ctx context.Context, registered []fs.Trigger) (upgraded bool, err error) {
	for i := range registered {
		t := &registered[i]
		owner, err := registry.PresentOwner(ctx, d.dispatcher.Accounts(), t.Owner)
		if err != nil {
			return upgraded, err
		}
		changed := restrict(t) || !registry.SameGroups(&owner, &t.Owner)
		t.Owner = owner
		for k := range t.On {
			changed = registry.UpgradeTemporary(&t.On[k]) || changed
		}
		if t.Version != "" && registry.LacksUnits(t) {
			if err := d.describeUnits(ctx, t); err != nil {
				return upgraded, err
			}
			changed = true
		}
		if !changed || t.Version == "" {
			continue
		}
		if err := d.proposeAt(ctx, t.Deployed, &fs.PutTrigger{Trigger: *t}); err != nil {
			return upgraded, err
		}
		upgraded = true
	}
	return upgraded, nil
}

// describeUnits adds what release 0.7.0 and earlier ones have left out of a registration.
func (d *Deployer) describeUnits(ctx context.Context, t *fs.Trigger) error {
	src, err := d.c.Meta().TriggerSource(ctx, t.Name, t.Version)
	if err != nil {
		return err
	}

	// If it no longer compiles, the dispatcher reports that, and runs no call.
	spec := new(script.Spec)
	if prog, err := script.Load(t.Name, src); err == nil {
		spec = prog.Spec
	}
	registry.DescribeUnits(t, spec)
	return nil
}
