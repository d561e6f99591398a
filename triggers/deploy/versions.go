package deploy

import (
	"context"
	"fmt"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/script"
)

// Rollback returns the registration of t with an older version, whose source is src, made live.
// The caller must have asked MayRollBack.
func Rollback(t *fs.Trigger, version string, src []byte, now int64) (fs.Trigger, error) {
	prog, err := script.Load(t.Name, src)
	if err != nil {
		return fs.Trigger{}, err
	}
	next := registry.TriggerOf(prog.Spec)
	next.Version, next.Source, next.Owner, next.Disabled = version, t.Source, t.Owner, t.Disabled
	next.Deployed, next.Size = now, int64(len(src))
	restrict(&next)
	return next, nil
}

// MayRollBack returns KindPermission if a version of t would run with rights that the user who
// saved it does not have. It accepts a version whose owner is unknown.
func MayRollBack(t *fs.Trigger, v *fs.TriggerVersion) error {
	if !v.HasOwner || v.Owner == 0 || v.Owner == t.Owner.UID {
		return nil
	}
	return fs.Errorf("rollback", fs.KindPermission, t.Name,
		"version %.10s was saved by user %d, and would now run as user %d; "+
			"read it with `wakefs function diff %s %.10s`, and save it as the script if you trust it",
		v.Version, v.Owner, t.Owner.UID, t.Name, v.Version)
}

// isLive reports whether t, built from the script's files, needs no deployment. That includes a
// script that was rolled back, which a restart must not deploy again. refused is set if the version
// it was rolled back to no longer compiles.
func (d *Deployer) isLive(ctx context.Context, old, t *fs.Trigger, f sources) (same bool, refused, err error) {
	if old == nil || registry.Refusal(old) != "" || old.Source != t.Source || old.Owner.UID != t.Owner.UID ||
		old.Owner.GID != t.Owner.GID {
		return false, nil, nil
	}
	if old.Version == t.Version {
		return true, nil, nil
	}
	if f.mtime() > old.Deployed {
		return false, nil, nil
	}
	kept, err := d.c.Meta().TriggerVersions(ctx, old.Name)
	if err != nil {
		return false, nil, err
	}
	saved := make(map[string]int64, len(kept))
	last := int64(0)
	for _, v := range kept {
		saved[v.Version], last = v.Saved, max(last, v.Saved)
	}
	// An earlier version that is restored from a copy has an old mtime too.
	restored := saved[t.Version] < last && d.listing.changed(f) > old.Deployed
	if saved[t.Version] == 0 || restored {
		return false, nil, nil
	}
	src, err := d.c.Meta().TriggerSource(ctx, old.Name, old.Version)
	if err != nil {
		return false, nil, err
	}
	if _, err := script.Load(old.Name, src); err != nil {
		return true, fmt.Errorf("the live version %.8s no longer compiles: %w", old.Version, err), nil
	}
	if saved[old.Version] > saved[t.Version] {
		err = d.saveAfter(ctx, t, old, saved[old.Version])
	}
	return true, nil, err
}

// saveAfter records newest as the version saved last, and leaves live active. The first release
// stored no save times, so a version that it rolled back to seems newer than the script, and the
// next rollback would return to the script.
func (d *Deployer) saveAfter(ctx context.Context, newest, live *fs.Trigger, saved int64) error {
	src, err := d.c.Meta().TriggerSource(ctx, newest.Name, newest.Version)
	if err != nil {
		return err
	}
	return d.proposeAt(ctx, saved+1, &fs.PutTrigger{Trigger: *newest, Source: src}, &fs.PutTrigger{Trigger: *live})
}
