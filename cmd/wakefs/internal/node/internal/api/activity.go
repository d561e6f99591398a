package api

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/activity"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/dispatch/passes"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// This file has the calls about functions that only the console makes.

func (h *triggerHandlers) triggerActivity(ctx context.Context, _ struct{}) ([]admin.Activity, error) {
	h.inherit(ctx)
	list, err := h.rows(ctx)
	if err == nil {
		err = h.addStrays(ctx, list)
	}

	rows, now := make([]admin.Activity, len(list)), time.Unix(0, h.clock())
	for i := range list {
		f := &list[i]
		rows[i] = admin.Activity{
			Name: f.Name, State: f.State, Owner: f.Owner, On: f.On, Backlog: f.Backlog, Dead: f.Dead, Refused: f.Refused != "",
			Unrunnable: f.Unrunnable, Asks: len(f.Problems) > 0, RejectedInARow: f.RejectedInARow, NeedsPerson: f.NeedsPerson(),
		}
		h.activity.Fill(&rows[i], now)
	}
	return rows, err
}

// maxRecent bounds the entries in one response.
const maxRecent = 200

func (h *triggerHandlers) triggerRecent(ctx context.Context, q admin.RecentRequest) (r admin.Recent, _ error) {
	path := strings.ToValidUTF8(string(q.Path), "\uFFFD") // as in an entry that was read from the file
	isPath := func(p string) bool { return p == string(q.Path) || p == path }
	match := func(e *funcapi.Entry) bool {
		ofFunction := q.Trigger == "" || e.Trigger == q.Trigger
		ofOwner := q.Owner == nil || e.Owner != nil && *e.Owner == *q.Owner
		ofPath := path == "" || isPath(e.Path) || slices.ContainsFunc(e.Paths, isPath)
		return ofFunction && ofOwner && ofPath && ofInvocation(e, q.Invocation)
	}
	if q.Trigger == "" && q.Invocation == 0 {
		match = activity.WithoutIdleRepeats(match)
	}

	r.Partial = !h.inherit(ctx) || h.activity.Partial(time.Unix(0, h.clock()))
	n := min(q.Last, maxRecent)
	list := h.output.Newest(n, match)
	// An owner can write to a journal, so it is no evidence of what has happened to a file.
	if former := h.activity.Inherited(n, match); len(former) > 0 && path == "" {
		list = append(list, former...)
		slices.SortStableFunc(list, activity.NewestFirst)
		list = list[:min(len(list), n)]
	}
	r.Entries = pageOfEntries(list)
	r.Calls, r.Failed = h.activity.Hour(&q, time.Unix(0, h.clock()))
	return r, nil
}

func (h *triggerHandlers) triggerTry(ctx context.Context, q admin.TryRequest) (r admin.Tried, err error) {
	prog, refused := script.Compile(q.Trigger, q.Files)
	if refused == nil {
		if refused, err = h.deployer().Check(ctx, prog); err != nil {
			return r, err
		}
	}
	if refused != nil && !errors.As(refused, &r.Errors) {
		r.Errors = funcapi.ScriptErrors{{Msg: refused.Error()}}
	}
	if refused != nil || !q.Call {
		return r, nil
	}
	ev := fs.Event{Type: fs.EventEvery, Time: h.clock()}
	if path := string(q.Path); path != "" {
		a, err := h.files.Resolve(ctx, path, false)
		if err != nil {
			return r, err
		}
		file := passes.Entry{Path: path, Attr: &a}
		ev, r.Asleep = file.Arrival(h.clock()), !prog.Spec.AsCalled().Wakes(wake.Arrive, path, "")
	} else if prog.Spec.AsCalled().Every == "" {
		return r, fs.Errorf("try", fs.KindInvalid, q.Trigger, "the function is called for files: name a file to try it on")
	}
	// The text may be that of the saved script, which can have fewer rights than its file's owner.
	saved, ok := h.deployer().Rights(q.Trigger)
	if ok && saved.Refused != "" {
		return r, fs.Errorf("try", fs.KindPermission, q.Trigger, "%s", saved.Refused)
	}
	if ok && (q.Owner.UID == 0 || q.Owner.UID == saved.UID) {
		q.Owner = saved.Cred()
	}
	e, err := h.dispatcher().PreviewDraft(ctx, q.Trigger, q.Files, prog, q.Owner, ev)
	r.Call, r.Files = &admin.Entry{Entry: e}, e.Previewed
	return r, err
}
