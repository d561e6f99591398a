package triggers

import (
	"context"
	"fmt"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/script"
)

// Rollback is the registration of t with an older version of its script, src, live.
func Rollback(t *fs.Trigger, version string, src []byte, now int64) (fs.Trigger, error) {
	prog, err := script.Load(t.Name, src)
	if err != nil {
		return fs.Trigger{}, err
	}
	next := triggerOf(prog.Spec)
	next.Version, next.Source, next.Owner, next.Disabled = version, t.Source, t.Owner, t.Disabled
	next.Deployed, next.Size = now, int64(len(src))
	restrict(&next)
	return next, nil
}

// isLive reports whether t, as its files say, is what is registered already. One that somebody has rolled back is live as the older
// version, and must not come back with a restart; refused tells if the older one is one which this node cannot compile any more.
func (d *Deployer) isLive(ctx context.Context, old, t *fs.Trigger, mtime int64) (same bool, refused, err error) {
	if old == nil || old.Refused != "" || old.Source != t.Source || old.Owner.UID != t.Owner.UID || old.Owner.GID != t.Owner.GID {
		return false, nil, nil
	}
	if old.Version == t.Version {
		return true, nil, nil
	}
	if mtime > old.Deployed {
		return false, nil, nil
	}
	kept, err := d.c.Meta().TriggerVersions(ctx, old.Name)
	if err != nil {
		return false, nil, err
	}
	saved := make(map[string]int64, len(kept))
	for _, v := range kept {
		saved[v.Version] = v.Saved
	}
	if saved[t.Version] == 0 {
		return false, nil, nil
	}
	src, err := d.c.Meta().TriggerSource(ctx, old.Name, old.Version)
	if err != nil {
		return false, nil, err
	}
	if _, err := script.Load(old.Name, src); err != nil {
		return true, fmt.Errorf("version %.8s, which is live, does not compile any more: %w", old.Version, err), nil
	}
	if saved[old.Version] > saved[t.Version] {
		err = d.saveAfter(ctx, t, old, saved[old.Version])
	}
	return true, nil, err
}

// saveAfter makes newest the version that was saved last, while live stays live. The first release kept no times of saves: those of its versions that
// were rolled back to seem newer than the script, and the next rollback would bring that back.
func (d *Deployer) saveAfter(ctx context.Context, newest, live *fs.Trigger, saved int64) error {
	src, err := d.c.Meta().TriggerSource(ctx, newest.Name, newest.Version)
	if err != nil {
		return err
	}
	tx := &fs.Tx{Time: saved + 1, Ops: []fs.Op{&fs.PutTrigger{Trigger: *newest, Source: src}, &fs.PutTrigger{Trigger: *live}}}
	_, err = d.c.Meta().Propose(ctx, tx, fs.Committed)
	return err
}
