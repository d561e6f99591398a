package api

import (
	"context"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// addBlocked adds the waiting events of a function to end if each is blocked, and reports that; see
// wait.Reason.IsBlocked. functions has all functions.
func (h *triggerHandlers) addBlocked(ctx context.Context, end *admin.WaitEnd, name string, functions []fs.Trigger,
) (bool, error) {
	isLive := func(function string) bool {
		return slices.ContainsFunc(functions, func(t fs.Trigger) bool {
			return t.Name == function && functionState(&t) == admin.StateLive
		})
	}

	d, with := h.dispatcher(), *end
	for after, n := fs.InvocationID(0), 1; ; n = queueChunk { // the first is rarely blocked
		chunk, err := h.session.Waiting(ctx, name, after, n, false)
		if err != nil {
			return false, err
		}

		for i := range chunk {
			inv := &chunk[i]
			why := d.WaitsOf(inv)[0].Reason
			if !why.IsBlocked(isLive) {
				return false, nil
			}

			after = inv.ID
			with.Blocked++
			if len(with.Files) < admin.MaxWaitEndFiles/2 {
				o := describeOutcome(fs.OutcomeOfEvent(inv), nil)
				o.Wait = why
				with.Files = append(with.Files, o)
			}
		}
		if len(chunk) < n {
			isAny := with.Blocked > end.Blocked
			*end = with
			return isAny, nil
		}
	}
}
