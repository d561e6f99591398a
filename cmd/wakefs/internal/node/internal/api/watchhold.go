package api

import (
	"context"
	"encoding/json"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// This file has the calls about the holder and the dead letters of a durable watch.

func (h *watchHandlers) addHoldRoutes(r routes) {
	serveOnLeader(r, admin.ReleaseWatch, h.release)
	serveOnLeader(r, admin.ListWatchLetters, h.deadLetters)
	serveOnLeader(r, admin.RequeueWatch, h.requeue)

	onLeader := r.forward.toLeader(string(admin.HoldWatch), jsonCall(h.hold))
	r.calls[string(admin.HoldWatch)] = func(ctx context.Context, req []byte) ([]byte, error) {
		b, err := onLeader(ctx, req)
		if err != nil {
			return nil, err
		}
		var a admin.HoldAnswer
		if err := json.Unmarshal(b, &a); err != nil {
			return nil, err
		}
		a.Mount = []byte(h.mountPoint) // see withMountPoint
		return json.Marshal(a)
	}
}

// hold returns the holder's next events, once every mount shows what they report.
func (h *watchHandlers) hold(ctx context.Context, q funcapi.WatchHoldRequest) (a admin.HoldAnswer, err error) {
	a.WatchHold, err = h.watches().Hold(ctx, q)
	if err == nil && len(a.Events) > 0 {
		err = h.awaitCaches(ctx)
	}
	return a, err
}

func (h *watchHandlers) release(ctx context.Context, q funcapi.WatchReleaseRequest) (funcapi.WatchHolder, error) {
	return h.watches().Release(ctx, q)
}

func (h *watchHandlers) requeue(ctx context.Context, q funcapi.WatchRequeueRequest) (uint64, error) {
	return h.watches().Requeue(ctx, q)
}

// deadLetters takes q.Trigger for the name of a watch.
func (h *watchHandlers) deadLetters(ctx context.Context, q admin.FunctionRequest) (admin.List[admin.Invocation], error) {
	name, err := h.watches().Find(ctx, q.Trigger)
	if err != nil {
		return nil, err
	}

	read := func(after fs.InvocationID, n int) ([]fs.Invocation, error) {
		return h.session.DeadLetters(ctx, name, after, n)
	}
	list, _, err := pageOfEvents(q.After, maxDead, read, func(*admin.Invocation) bool { return true })
	return list, err
}

// The audit log has what a person does to a watch, and each takeover from a holder that was killed.

func watchRequeueFields(q *funcapi.WatchRequeueRequest) []any {
	return []any{"watch", q.Name, "drop", q.Drop}
}

func watchReleaseFields(q *funcapi.WatchReleaseRequest) []any {
	return when(q.Holder == "", "watch", q.Name)
}

func watchHoldFields(q *funcapi.WatchHoldRequest) []any {
	return when(q.Take && q.Replaces != "", "watch", q.Name, "host", q.Client.Host)
}
