package api

import (
	"context"
	"encoding/json"
	"io"
	"path"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/meta"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
)

// undoHandlers serve `wakefs undo`, `function undo` and `log`. They run on the leader.
type undoHandlers struct {
	meta       *meta.Node
	triggers   *triggerHandlers
	running    chan struct{} // has room for one run, since two would undo records out of order
	rehearsing chan struct{} // has room for one dry run, which may take the memory of a large call
}

// cleanPath checks the path of a request.
func cleanPath(op string, p []byte) (string, error) {
	if len(p) == 0 || p[0] != '/' {
		return "", fs.Errorf(op, fs.KindInvalid, string(p), "the path must begin with /")
	}
	return path.Clean(string(p)), nil
}

// A report of an undo is sent after this time, or when its outcomes take about this many bytes.
const (
	undoReportEvery = 100 * time.Millisecond
	undoReportSize  = 256 << 10
	perReportedItem = 100 // bytes beside its texts
)

// undo serves the stream "undo".
func (h *undoHandlers) undo(ctx context.Context, req []byte, w io.Writer) error {
	var q admin.UndoRequest
	if err := json.Unmarshal(req, &q); err != nil {
		return fs.E("call", fs.KindInvalid, "", err)
	}
	run, live, err := h.checkUndo(ctx, &q)
	if err != nil {
		return err
	}

	turn := h.running
	if q.DryRun {
		turn = h.rehearsing
	}
	select {
	case turn <- struct{}{}:
		defer func() { <-turn }()
	case <-ctx.Done():
		return ctx.Err()
	}

	r, sent := admin.UndoReport{DryRun: q.DryRun, Live: live, Woke: map[string]uint64{}}, time.Now()
	if err := h.stopCalls(ctx, &q, &r); err != nil {
		return err
	}
	size := 0
	send := func(p *meta.UndoProgress) error {
		r.Version, r.Total, r.Undone, r.Partly, r.Left = p.Version, p.Total, p.Undone, p.Partly, p.Left
		r.Already, r.Queued, r.OtherOverwritten, r.OtherCalls = p.Already, p.Queued, p.OtherOverwritten, p.OtherCalls
		r.Later, r.Unselected = p.Later, p.Unselected
		err := writeLine(w, &r)
		r.Outcomes, r.Reruns, sent = nil, nil, time.Now()
		size = 0
		return err
	}
	run.Rerun = func(f meta.UndoRerun) {
		if f.Skipped != "" {
			r.Skipped++
		}
		if q.All || f.Skipped != "" {
			r.Reruns = append(r.Reruns, admin.Rerun(f))
			size += perReportedItem + len(f.Path)
		}
	}
	p, err := h.meta.Undo(ctx, run, q.DryRun, func(p meta.UndoProgress, o *meta.UndoOutcome) error {
		if o != nil {
			r.Paths += uint64(len(o.Changes))
			for _, woken := range o.Woke {
				r.Woke[woken.Trigger] += woken.Events
			}
			if q.All || len(o.Conflicts)+len(o.Narrowed) > 0 {
				r.Outcomes = append(r.Outcomes, outcomeOf(o))
				size += reportedSize(o)
			}
		}
		if size < undoReportSize && time.Since(sent) < undoReportEvery {
			return nil
		}
		return send(&p)
	})
	if err != nil {
		return err
	}
	if q.Trigger != "" && p.Version == "" { // no record: tell a mistyped name from an idle version
		if p.Version, err = h.storedVersion(ctx, &q); err != nil {
			return err
		}
	}
	r.Done = true
	return send(&p)
}

// stopCalls keeps the running calls of a former version from committing behind its undo. It counts
// them, or those of the present version, which go on.
func (h *undoHandlers) stopCalls(ctx context.Context, q *admin.UndoRequest, r *admin.UndoReport) error {
	if q.Trigger == "" || q.Redo {
		return nil
	}
	t, err := h.triggers.find(ctx, q.Trigger)
	if fs.KindOf(err) == fs.KindNotFound { // its calls have lost their events
		return nil
	}
	if err != nil {
		return err
	}

	running := h.triggers.dispatcher().RunningCalls(q.Trigger, q.Version)
	switch {
	case strings.HasPrefix(t.Version, q.Version):
		r.Running = running
	case q.DryRun:
		r.Stopped = running
	default:
		r.Stopped, err = h.triggers.revoke(ctx, &fs.Revoke{Trigger: q.Trigger, Version: q.Version})
	}
	return err
}

// checkUndo validates a request, and reports whether it names a version that still runs.
func (h *undoHandlers) checkUndo(ctx context.Context, q *admin.UndoRequest) (run meta.UndoRequest, live bool, err error) {
	run = meta.UndoRequest{
		Trigger: q.Trigger, Version: q.Version, Overwritten: q.Overwritten, Calls: q.Calls, Redo: q.Redo,
		Partial: q.Partial, Again: q.Again,
	}
	if q.Since.Unix() > 0 {
		run.Since = q.Since.UnixNano()
	}
	if q.Again && (q.Redo || q.Trigger == "") || q.Trigger != "" && q.Version == "" {
		return run, false, fs.Errorf("undo", fs.KindInvalid, q.Trigger,
			"a function needs a version, and only an undo of a function can queue events again")
	}
	if q.Replay && (q.Redo || q.Partial || q.Trigger == "") {
		return run, false, fs.Errorf("undo", fs.KindInvalid, q.Trigger,
			"only an undo of a function's whole calls can replay later ones")
	}
	if q.Replay {
		run.Replay = h.replayFor(ctx, q)
	}
	if q.Trigger == "" {
		run.Path, err = cleanPath("undo", q.Path)
		return run, false, err
	}
	t, err := h.triggers.findSettled(ctx, q.Trigger)
	if fs.KindOf(err) == fs.KindNotFound && !q.Again { // the records outlast the function
		return run, false, nil
	}
	if err == nil {
		var all liveRules
		all, err = h.triggers.functions(ctx)
		run.Rules = all
	}

	current := strings.HasPrefix(t.Version, q.Version)
	if err == nil && q.Again && (current || t.Version == "") {
		err = fs.Errorf("undo", fs.KindInvalid, q.Trigger,
			"--again needs another live version, or the same would happen again; "+
				"save a corrected script, or run `wakefs function rollback %s`", q.Trigger)
	}
	return run, current && !t.Disabled && !registry.IsMissing(&t), err
}

func (h *undoHandlers) storedVersion(ctx context.Context, q *admin.UndoRequest) (string, error) {
	t, err := h.triggers.find(ctx, q.Trigger)
	if err != nil {
		return "", err
	}
	versions, err := h.triggers.session.TriggerVersions(ctx, t.Name)
	if err != nil {
		return "", err
	}
	return pickVersion(&t, versions, q.Version)
}

// reportedSize estimates the bytes of an outcome in a report.
func reportedSize(o *meta.UndoOutcome) int {
	size := perReportedItem + len(o.Input)
	for _, c := range o.Changes {
		size += perReportedItem + len(c.Path) + len(c.From)
	}
	for _, c := range o.Conflicts {
		size += perReportedItem + len(c.Path) + len(c.Detail) + len(c.Kept)
	}
	for _, p := range o.Narrowed {
		size += perReportedItem + len(p)
	}
	return size
}

func outcomeOf(o *meta.UndoOutcome) admin.UndoOutcome {
	out := admin.UndoOutcome{
		Time: time.Unix(0, o.Time), Trigger: o.Trigger, Invocation: uint64(o.Invocation), Undone: o.Undone,
		Changes: pathChanges(o.Changes), Narrowed: o.Narrowed, Later: o.Later, Input: o.Input, Unfinished: o.Unfinished,
	}
	for _, c := range o.Conflicts {
		out.Conflicts = append(out.Conflicts,
			admin.Conflict{Path: c.Path, Reason: c.Reason, Detail: c.Detail, By: originOf(&c.By), Kept: c.Kept})
	}
	return out
}

func pathChanges(list []meta.PathChange) (out admin.List[admin.PathChange]) {
	for _, c := range list {
		out = append(out, admin.PathChange(c))
	}
	return out
}

func originOf(o *fs.Origin) *admin.Origin {
	if o.Trigger == "" {
		return nil
	}
	return &admin.Origin{Trigger: o.Trigger, Version: o.Version, Invocation: uint64(o.Invocation), Input: o.Path}
}

func (h *undoHandlers) callChanges(ctx context.Context, q admin.CallRequest) (admin.CallChanges, error) {
	list, undone, err := h.meta.CallChanges(ctx, fs.InvocationID(q.Invocation))
	changes, more := firstPage(pathChanges(list[min(max(q.Skip, 0), len(list)):]))
	return admin.CallChanges{Changes: changes, Undone: undone, More: more}, err
}

// maxVersions bounds the versions in one response.
const maxVersions = 10_000

func (h *undoHandlers) versions(ctx context.Context, q admin.VersionsRequest) (out admin.List[admin.FileVersion], err error) {
	name, err := cleanPath("log", q.Path)
	if err != nil {
		return nil, err
	}
	list, err := h.meta.FileVersions(ctx, name, min(max(q.Limit, 1), maxVersions+1))
	if err == nil && len(list) == 0 {
		err = fs.Errorf("log", fs.KindNotFound, name, "no file has this path, and history has none that had it")
	}
	for i := range list {
		v := &list[i]
		f := admin.FileVersion{
			Path: v.Path, Current: v.Current, Modified: time.Unix(0, v.Attr.Mtime), Size: v.Attr.Size, Owner: v.Attr.UID,
			MadeBy: originOf(&v.Origin),
		}
		for _, in := range v.Inputs {
			f.Read = append(f.Read, admin.Input(in))
		}
		if e := v.End; e != nil {
			f.End = &admin.VersionEnd{
				Time: time.Unix(0, e.Time), Removed: e.Removed, Undo: e.Undo, User: e.UID, Trigger: e.Trigger,
				Invocation: uint64(e.Invocation),
			}
		}
		out = append(out, f)
	}

	out, _ = firstPage(out[:min(len(out), maxVersions)])
	if len(out) < len(list) {
		out[len(out)-1].Cut = true
	}
	return out, err
}
