package api

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
)

// addProblems adds to a function's row what it has said about itself, and its recall. An error must
// not pass for the end of a problem.
func (h *triggerHandlers) addProblems(ctx context.Context, row *admin.Function, t *fs.Trigger) (err error) {
	row.Problems, err = registry.Problems(ctx, h.session, t)
	if err != nil {
		return err
	}
	return h.addRecall(ctx, row, t)
}
