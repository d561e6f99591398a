package triggers

import (
	"context"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/worker"
)

// A Problem is something for which a function has said that it needs a person.
type Problem = registry.Problem

// Problems returns the problems of a function, oldest first.
func Problems(ctx context.Context, m fs.Meta, t *fs.Trigger) ([]Problem, error) {
	list, err := registry.Problems(ctx, m, t)
	return slices.DeleteFunc(list, func(p Problem) bool { return p.Dismissed }), err
}

// DismissDiscards ends the warning that a function's command discards its input, if it has one,
// until the function is deployed again.
func DismissDiscards(ctx context.Context, m fs.Meta, t *fs.Trigger, now int64) error {
	return registry.ChangeProblems(ctx, m, t, now, func(list []Problem) []Problem {
		for i := range list {
			list[i].Dismissed = list[i].Name == worker.DiscardProblem
		}
		return list
	})
}
