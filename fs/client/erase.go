package client

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// Rewrite copies what is in use of some stripes into new ones, so that they die.
func (j *Janitor) Rewrite(ctx context.Context, victims []fs.Victim) error {
	return j.tasks.Rewrite(ctx, victims)
}
