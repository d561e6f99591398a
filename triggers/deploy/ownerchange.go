package deploy

import (
	"context"
	"errors"
	iofs "io/fs"
	"path"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/run"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/wake"
)

// dropHidden drops the waiting events and dead letters about files that the function's new owner
// may not see. They were queued for a previous owner of the name.
func (d *Deployer) dropHidden(ctx context.Context, t *fs.Trigger) error {
	m := d.c.Meta()
	waiting := func(ctx context.Context, name string, after fs.InvocationID, limit int) ([]fs.Invocation, error) {
		return m.Waiting(ctx, name, after, limit, false)
	}
	for _, read := range []func(context.Context, string, fs.InvocationID, int) ([]fs.Invocation, error){
		waiting, m.DeadLetters,
	} {
		for after := fs.InvocationID(0); ; {
			page, err := read(ctx, t.Name, after, registry.DropAtOnce)
			if err = registry.IgnoreGone(err); err != nil {
				return err
			}
			if len(page) == 0 {
				break
			}
			after = page[len(page)-1].ID
			hidden, err := d.hidden(ctx, t, page)
			if err == nil && len(hidden) > 0 {
				err = d.propose(ctx, &fs.Requeue{IDs: hidden, Drop: true})
				d.dispatcher.Forget(t.Name)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// dropHiddenFrom is dropHidden for the events that a renamed function is about to pass on.
func (d *Deployer) dropHiddenFrom(ctx context.Context, t *fs.Trigger, successor string) error {
	list, err := d.c.Meta().Triggers(ctx)
	for _, next := range list {
		if next.Name == successor && next.Owner.UID != 0 && next.Owner.UID != t.Owner.UID {
			next.Name = t.Name
			return d.dropHidden(ctx, &next)
		}
	}
	return err
}

// hidden returns the invocations with a path in a folder that t's owner cannot list and enter.
func (d *Deployer) hidden(ctx context.Context, t *fs.Trigger, list []fs.Invocation) (ids []fs.InvocationID, err error) {
	h := host.New(ctx, d.c.Meta(), d.c.Stripes(), d.clock, t, nil, 0)
	defer run.CloseView(ctx, h)
	for i := range list {
		for _, p := range []string{list[i].Event.Path, list[i].Event.OldPath} {
			if p == "" {
				continue
			}
			_, err := h.ReadDir(path.Dir(p), "", 1)
			if err == nil {
				if _, err = h.Stat(p, false); errors.Is(err, iofs.ErrNotExist) {
					err = nil
				}
			}
			if errors.Is(err, wake.ErrIO) {
				return nil, err
			}
			if err != nil {
				ids = append(ids, list[i].ID)
				break
			}
		}
	}
	return ids, nil
}
