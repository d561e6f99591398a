package gc

import (
	"cmp"
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// DeleteAll deletes the dead stripes now, including those that are retained.
func (c *Collector) DeleteAll(ctx context.Context) error {
	p := &pass{c: c, unreachable: map[fs.ServerID]bool{}}
	err := p.sweep(ctx, func(*state.DeadStripe, *fs.PG) bool { return true })
	return cmp.Or(err, p.failed)
}
