package api

import (
	"context"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
)

// A version gets only the files that its own rules select. The events of other files are dropped
// when their turn comes, so a command that leads to that counts them beforehand.

// liveRules has the registrations of all functions.
type liveRules []fs.Trigger

func (l liveRules) Selects(trigger string, e *fs.Event) bool {
	i := slices.IndexFunc(l, func(t fs.Trigger) bool { return t.Name == trigger })
	return i < 0 || registry.Selects(&l[i], e)
}

// unselectedByRollback serves "trigger.rollback-drops".
func (h *triggerHandlers) unselectedByRollback(ctx context.Context, q admin.FunctionRequest) (uint64, error) {
	next, err := h.planRollback(ctx, q)
	if err != nil {
		return 0, err
	}
	return registry.CountUnselected(ctx, h.session, &next)
}

// unselectedLetters serves "trigger.retry-drops".
func (h *triggerHandlers) unselectedLetters(ctx context.Context, q admin.RequeueRequest) (n uint64, err error) {
	t, err := h.findSaved(ctx, q.Trigger)
	if err != nil {
		return 0, err
	}

	for after := fs.InvocationID(0); ; {
		page, err := h.session.DeadLetters(ctx, q.Trigger, after, maxDead)
		if err != nil || len(page) == 0 {
			return n, err
		}
		after = page[len(page)-1].ID

		for _, letter := range invocations(page) {
			isRetried := slices.Contains(q.IDs, letter.ID) || (len(q.IDs) == 0 && !letter.Unfinished())
			if isRetried && !letter.Lost() && !registry.Selects(&t, &letter.Event) {
				n++
			}
		}
	}
}
