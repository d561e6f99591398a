package api

import (
	"context"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// readerOfFile returns a reader for pageOfEvents of the waiting events that a request selects by
// File and IDs.
func (h *triggerHandlers) readerOfFile(ctx context.Context, q *admin.WaitingRequest,
) (read func(after fs.InvocationID, n int) ([]fs.Invocation, error), err error) {
	list, err := h.eventsAt(ctx, string(q.File))
	if err != nil {
		return nil, err
	}
	ids := slices.Concat(q.IDs, h.dispatcher().WaitersFor(string(q.File)))
	for i := range list {
		ids = append(ids, list[i].ID)
	}
	slices.Sort(ids)
	ids = slices.Compact(ids)

	return func(after fs.InvocationID, n int) (chunk []fs.Invocation, _ error) {
		first, _ := slices.BinarySearch(ids, after+1)
		for i := first; i < len(ids) && len(chunk) < n; i++ {
			inv, err := h.session.Invocation(ctx, ids[i])
			if err != nil && fs.KindOf(err) != fs.KindNotFound {
				return nil, err
			}
			if err == nil && !inv.Dead && (q.Trigger == "" || inv.Trigger == q.Trigger) {
				chunk = append(chunk, inv)
			}
		}
		return chunk, nil
	}, nil
}
