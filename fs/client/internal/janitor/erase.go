package janitor

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// Rewrite empties stripes as the cleaner does, whatever that gains.
func (j *Janitor) Rewrite(ctx context.Context, victims []fs.Victim) error {
	return j.clean(fs.WithReserve(ctx), victims)
}
