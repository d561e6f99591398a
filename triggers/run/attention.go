package run

import (
	"context"
	"fmt"
	iofs "io/fs"

	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// attention serves wake.Context.Attention for a function of owner. A Runner without a node has no
// problems.
func (r *Runner) attention(ctx context.Context, spec *script.Spec, owner uint32) ([]wake.Problem, error) {
	switch {
	case !spec.Status:
		return nil, fmt.Errorf("status: %w: add //wake:allow status to the script", iofs.ErrPermission)
	case r.o.Attention == nil:
		return nil, nil
	case owner != 0 && owner != r.o.NodeUser:
		return nil, fmt.Errorf("status: %w: the function runs as user %d; give its script to root", iofs.ErrPermission, owner)
	}

	list, err := r.o.Attention(ctx)
	if err != nil {
		return nil, fmt.Errorf("status: %v", err) // not %w: no cause may pass for a lack of permission
	}
	return list[:min(len(list), wake.MaxProblems)], nil
}
