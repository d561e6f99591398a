package api

import (
	"context"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/wire"
)

// ownTrace is the call by which the leader asks what another node's log knows of a file.
const ownTrace admin.Method[admin.TraceRequest, funcapi.Trace] = "trigger.trace.own"

// trace serves `wakefs function why`.
func (h *undoHandlers) trace(ctx context.Context, q admin.TraceRequest) (r admin.Trace, err error) {
	t, err := h.triggers.find(ctx, q.Trigger)
	if err != nil {
		return r, err
	}
	if err := h.triggers.dispatcher().AwaitLogged(ctx, t.Name, string(q.Path)); err != nil {
		return r, err
	}
	if r.Trace, err = h.triggers.logs.traceAll(ctx, q); err != nil {
		return r, err
	}
	r.Complete = r.Done >= t.Stats.Done

	r.Dead, err = h.triggers.deadLetterOf(ctx, t.Name, string(q.Path))
	if err != nil || r.Last != nil || r.Dead != nil || r.Complete {
		return r, err
	}

	c, err := h.meta.CallFor(ctx, t.Name, string(q.Path))
	if c != nil {
		r.Recorded = &admin.RecordedCall{Invocation: uint64(c.ID), Time: time.Unix(0, c.Time), Undone: c.Undone}
	}
	return r, err
}

// traceHere serves ownTrace.
func (h *logHandlers) traceHere(_ context.Context, q admin.TraceRequest) (funcapi.Trace, error) {
	return h.output.Trace(q.Trigger, string(q.Path))
}

func (h *logHandlers) traceAll(ctx context.Context, q admin.TraceRequest) (funcapi.Trace, error) {
	all, err := h.traceHere(ctx, q)
	var mu sync.Mutex // guards all
	h.askOthers(ctx, func(ctx context.Context, node *wire.Admin) error {
		theirs, err := ownTrace.Call(ctx, node, q)
		if err != nil {
			return err
		}

		mu.Lock()
		defer mu.Unlock()
		all.Add(&theirs)
		return nil
	})
	return all, err
}

// deadLetterOf returns a function's newest dead letter for a path, or nil.
func (h *triggerHandlers) deadLetterOf(ctx context.Context, name, path string) (found *admin.Invocation, err error) {
	list, err := h.eventsAt(ctx, path)
	for i := range list {
		if list[i].Dead && list[i].Trigger == name {
			found = &admin.Invocation{Invocation: list[i]}
		}
	}
	return found, err
}
