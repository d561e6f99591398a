package deploy

import (
	"context"
	"fmt"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
)

// Editors, git and install(1) take a script away for as long as they need. So its absence only
// stops the function: the registration stays, and goes on collecting events. It runs again when a
// script of the same user is accepted. No timer removes it. It ends by a command, or at once if it
// was only renamed or has nothing to keep.
//
// The mark is stored in fs.Trigger.Refused.

// reservedAgainst reports whether t, which may be nil, is the missing function of another user.
func reservedAgainst(t *fs.Trigger, r *Rights) bool {
	return t != nil && t.Version != "" && registry.IsMissing(t) && t.Owner.UID != r.UID
}

// errReserved is the refusal of a script that has the name of another user's missing function.
func errReserved(t *fs.Trigger) error {
	return fmt.Errorf("the name %s is kept for a function of user %d, whose script is missing; give this script "+
		"to that user, choose another name, or run `wakefs function remove %[1]s` and save it again", t.Name, t.Owner.UID)
}

// sweep stops or removes the functions that have no script. It returns the names of those that
// stay, and reports whether it changed any.
func (d *Deployer) sweep(ctx context.Context, registered []fs.Trigger) (missing []string, changed bool, err error) {
	for i := range registered {
		t := &registered[i]
		found := d.listing.scripts[t.Name] != nil && d.listing.reserved[t.Name] == nil
		if found || t.Source == 0 || d.listing.kept[t.Name] {
			continue
		}

		successor := d.successorOf(t)
		nothingToKeep := t.Version == "" && !t.Disabled
		switch {
		case successor != "" || nothingToKeep:
			changed = true
			err = d.remove(ctx, t, successor)
		case registry.HasScript(t):
			changed = true
			missing = append(missing, t.Name)
			err = d.stop(ctx, t)
		default:
			missing = append(missing, t.Name)
		}
		if err != nil {
			return nil, changed, err
		}
	}
	return missing, changed, nil
}

// stop marks a function as missing.
func (d *Deployer) stop(ctx context.Context, t *fs.Trigger) error {
	delete(d.seen, t.Name)
	err := d.propose(ctx, &fs.SetTrigger{Name: t.Name, Source: t.Source, Disabled: t.Disabled, Refused: registry.MissingMark})
	if err == nil {
		d.record(funcapi.Entry{Trigger: t.Name, Result: funcapi.ResultMissing})
	}
	return err
}

// resume lets a missing function run again with the version that it had.
func (d *Deployer) resume(ctx context.Context, t *fs.Trigger, f sources) error {
	if err := d.propose(ctx, &fs.SetTrigger{Name: t.Name, Source: t.Source, Disabled: t.Disabled}); err != nil {
		return err
	}
	d.record(funcapi.Entry{Trigger: t.Name, Version: t.Version, Path: f[0].path, Result: funcapi.ResultDeployed})
	return d.markAll(ctx, f, nil)
}
