package deploy

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/script"
)

// A renamed function is the same function, unless it gets another owner. A rename has two parts:
//
//  1. One Tx registers the new name, with the version that was live, and takes the rules from the
//     old one. New events go to the new name from then on, and wait.
//  2. handOver moves all else, in steps that can be repeated. The last removes the old name, and
//     only then do calls of the new one begin.

// maxFormer limits the versions of earlier names that a function remembers for its undo.
const maxFormer = 1000

// renamed returns the registration that the script has under a former name, or nil. That name may
// already belong to another script. Of several, it prefers one that has only just lost the script.
func (d *Deployer) renamed(registered []fs.Trigger, f sources, r *Rights) (former *fs.Trigger) {
	for i := range registered {
		t := &registered[i]
		now, ok := d.listing.scripts[t.Name]
		moved := t.Source == f[0].attr.Ino && !(ok && now[0].attr.Ino == t.Source)
		if moved && !reservedAgainst(t, r) && (former == nil || isBehind(former, t)) {
			former = t
		}
	}
	return former
}

// isBehind reports whether a script has left a registration before another.
func isBehind(t, other *fs.Trigger) bool {
	if t.Version != "" && other.Version != "" && registry.HasRules(t) != registry.HasRules(other) {
		return registry.HasRules(other)
	}
	return registry.IsMissing(t)
}

// finishRenameTo completes an interrupted rename to a function that has been renamed again.
func (d *Deployer) finishRenameTo(ctx context.Context, registered []fs.Trigger, heir *fs.Trigger) error {
	for i := range registered {
		t := &registered[i]
		if t.Source != heir.Source || t.Version == "" || registry.HasRules(t) || !registry.HasRules(heir) {
			continue
		}

		if err := d.remove(ctx, t, heir.Name); err != nil {
			return err
		}
		t.Source = 0 // sweep has nothing left to do
	}
	return nil
}

// successorOf returns the new name of a function that deploy has ended after a rename, or "".
func (d *Deployer) successorOf(t *fs.Trigger) string {
	for name, f := range d.listing.scripts {
		if f[0].attr.Ino == t.Source && name != t.Name && !registry.HasRules(t) {
			return name
		}
	}
	return ""
}

// A keptVersion is a version of a function, as its new name has it.
type keptVersion struct {
	fs.TriggerVersion // under the old name
	id                string
	source            []byte
}

func (d *Deployer) keptVersion(ctx context.Context, from, to string, v fs.TriggerVersion) (keptVersion, error) {
	stored, err := d.c.Meta().TriggerSource(ctx, from, v.Version)
	if err != nil {
		return keptVersion{}, err
	}
	files, err := script.Unpack(from, stored)
	if err != nil {
		return keptVersion{}, err
	}

	files = script.Renamed(files, from, to)
	return keptVersion{v, script.VersionOf(files), script.Pack(to, files)}, nil
}

// inherit prepares the first part of a rename, for the registration t of the script. If the script
// is the one that was rolled back, it also returns the version that stays live.
func (d *Deployer) inherit(ctx context.Context, from, t *fs.Trigger, f sources, spec *script.Spec,
) (live *fs.PutTrigger, refused, err error) {
	if from == nil || from.Version == "" || from.Owner.UID != t.Owner.UID {
		return nil, nil, nil
	}
	if from.Every == t.Every {
		t.EverySince = registry.SchedulePosition(from)
	}

	if live, err = d.rolledBackTo(ctx, from, t, f); err != nil {
		return nil, nil, err
	}
	if live != nil {
		if live.Trigger, err = Rollback(t, live.Trigger.Version, live.Source, t.Deployed); err != nil {
			return nil, fmt.Errorf("the live version of %s does not compile under this name: %w", from.Name, err), nil
		}
	}

	move, err := d.moveOfState(ctx, from, t.Name, spec)
	if move == nil || err != nil {
		return live, nil, err
	}
	taken, err := d.c.Meta().Lookup(ctx, move.Parent, move.NewName)
	if err != nil {
		return live, nil, registry.IgnoreGone(err)
	}
	names, err := d.c.Meta().ReadDir(ctx, taken.Ino, "", 1)
	if !taken.IsDir() || len(names) > 0 {
		return nil, fmt.Errorf("the state of the function is in %s, and cannot move to %s, which exists; "+
			"rename the script back, remove one of the two, and rename it again", host.StateOf(from.Name), host.StateOf(t.Name)), nil
	}
	return live, nil, err
}

// rolledBackTo returns the ID and the source of a function's live version under its new name, if
// that is not the script's, although the script has not been saved since.
func (d *Deployer) rolledBackTo(ctx context.Context, from, t *fs.Trigger, f sources) (*fs.PutTrigger, error) {
	versions, err := d.c.Meta().TriggerVersions(ctx, from.Name)
	if err != nil || len(versions) == 0 || f.mtime() > from.Deployed {
		return nil, err
	}

	newest := slices.MaxFunc(versions, func(a, b fs.TriggerVersion) int { return cmp.Compare(a.Saved, b.Saved) })
	if newest.Version == from.Version {
		return nil, nil
	}
	saved, err := d.keptVersion(ctx, from.Name, t.Name, newest)
	if err != nil || saved.id != t.Version {
		return nil, err
	}

	live, err := d.keptVersion(ctx, from.Name, t.Name, fs.TriggerVersion{Version: from.Version})
	return &fs.PutTrigger{Trigger: fs.Trigger{Version: live.id}, Source: live.source}, err
}

// handOver is the second part of a rename. It returns the operations that must go with the removal
// of the old name.
func (d *Deployer) handOver(ctx context.Context, from *fs.Trigger, successor string) (ops []fs.Op, err error) {
	err = d.dispatcher.HandOverPasses(ctx, from.Name, successor)
	if err == nil {
		err = d.dropHiddenFrom(ctx, from, successor)
	}
	if err == nil {
		err = d.moveEvents(ctx, from, successor)
	}
	if err != nil {
		return nil, registry.IgnoreGone(err) // the new name may not be registered
	}

	// No call of the old name can commit any more.
	list, err := d.c.Meta().Triggers(ctx)
	i := slices.IndexFunc(list, func(t fs.Trigger) bool { return t.Name == successor })
	if err != nil || i < 0 || list[i].Version == "" || list[i].Owner.UID != from.Owner.UID {
		return nil, err
	}
	to := &list[i]

	if err := d.builds().Hand(ctx, from.Name, to.Name); err != nil {
		return nil, err
	}
	if err := d.moveState(ctx, from, to); err != nil {
		return nil, err
	}
	return d.copyVersions(ctx, from, to)
}

// copyVersions stores the versions of a function under its new name, one Tx for each. It returns
// the operation that stores their former IDs.
func (d *Deployer) copyVersions(ctx context.Context, from, to *fs.Trigger) ([]fs.Op, error) {
	versions, err := d.c.Meta().TriggerVersions(ctx, from.Name)
	if err != nil {
		return nil, err
	}
	slices.SortFunc(versions, func(a, b fs.TriggerVersion) int { return cmp.Compare(b.Deployed, a.Deployed) })

	var former fs.FormerVersions
	ids := make(map[string]string)
	for _, v := range versions {
		kept, err := d.keptVersion(ctx, from.Name, to.Name, v)
		if err != nil {
			return nil, err
		}
		ids[v.Version] = kept.id
		former = append(former, fs.FormerVersion{Trigger: from.Name, Version: v.Version, Now: kept.id})
		if kept.id == to.Version {
			continue
		}

		stored := *to
		stored.Version = kept.id
		ops := []fs.Op{&fs.PutTrigger{Trigger: stored, Source: kept.source}, &fs.PutTrigger{Trigger: *to}}
		if err := d.proposeAt(ctx, to.Deployed, ops...); err != nil {
			return nil, err
		}
	}

	note, err := d.c.Meta().Note(ctx, fs.FormerNote(from.Name))
	if err != nil {
		return nil, err
	}
	var earlier fs.FormerVersions
	earlier.Decode(&fs.Decoder{B: note}) // the rest of a damaged note only limits an undo
	for _, v := range earlier[:min(len(earlier), maxFormer)] {
		v.Now = ids[v.Now]
		if v.Now != "" && v.Trigger != to.Name {
			former = append(former, v)
		}
	}

	op := &fs.PutNote{Name: fs.FormerNote(to.Name), Value: former.Append(nil)}
	op.Old, err = d.c.Meta().Note(ctx, op.Name)
	return []fs.Op{op}, err
}
