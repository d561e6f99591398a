package run

import (
	"context"
	"fmt"
	iofs "io/fs"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/run/usage"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// MayReadUsage reports whether the functions of an owner may learn what all users have used.
func (o *Options) MayReadUsage(owner uint32) bool { return owner == 0 || owner == o.NodeUser }

// usageReader implements wake.Metered for one run of a function.
type usageReader struct {
	ctx    context.Context
	meta   fs.Meta
	folder string
	wall   time.Duration // its budget
	denied error
}

func (r *Runner) usageReader(ctx context.Context, t *fs.Trigger, spec *script.Spec) usageReader {
	u := usageReader{meta: r.o.Meta, folder: spec.Usage, ctx: ctx, wall: time.Duration(t.Budget.Wall)}
	switch {
	case spec.Usage == "":
		u.denied = fmt.Errorf("usage: %w: add //wake:allow usage FOLDER to the script", iofs.ErrPermission)
	case !r.o.MayReadUsage(t.Owner.UID):
		u.denied = fmt.Errorf("usage: %w: the function runs as user %d; give its script to root", iofs.ErrPermission, t.Owner.UID)
	}
	return u
}

// Usage implements wake.Metered.
func (u *usageReader) Usage(hour time.Time) ([]wake.Usage, error) {
	return u.read(func(ctx context.Context) ([]wake.Usage, error) { return usage.OfHour(ctx, u.meta, u.folder, hour) })
}

// Stored implements wake.Metered.
func (u *usageReader) Stored() ([]wake.Usage, error) {
	return u.read(func(ctx context.Context) ([]wake.Usage, error) { return usage.Stored(ctx, u.meta, u.folder) })
}

func (u *usageReader) read(ask func(context.Context) ([]wake.Usage, error)) ([]wake.Usage, error) {
	if u.denied != nil {
		return nil, u.denied
	}

	ctx, cancel := context.WithTimeout(u.ctx, u.wall)
	defer cancel()
	list, err := ask(ctx)
	if err != nil {
		return nil, fmt.Errorf("usage: %v", err) // not %w: no cause may pass for a lack of permission
	}
	return list, nil
}
