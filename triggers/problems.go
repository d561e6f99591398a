package triggers

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/internal/registry"
)

// A Problem is something for which a function has said that it needs a person.
type Problem = registry.Problem

// Problems returns the problems of a function, oldest first.
func Problems(ctx context.Context, m fs.Meta, t *fs.Trigger) ([]Problem, error) {
	return registry.Problems(ctx, m, t)
}
