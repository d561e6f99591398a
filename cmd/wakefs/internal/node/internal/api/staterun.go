package api

import (
	"context"
	"encoding/json"
	"io"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/dispatch/passes"
)

// This file runs a function on the files whose records say so. `run --state`, `run --missing` and
// the console all choose their files here.
//
// Such a run is a call of its own, and not a pass.

// runMissing serves "trigger.run-missing", which the commands of release 0.10.0 call.
func (h *fileHandlers) runMissing(ctx context.Context, req []byte, w io.Writer) error {
	q := admin.StateRunRequest{States: []fs.FileState{fs.FileMissing}}
	if err := json.Unmarshal(req, &q.RunRequest); err != nil {
		return fs.E("call", fs.KindInvalid, "", err)
	}
	return h.serveRun(ctx, &q, w)
}

// runByState serves "trigger.run-by-state".
func (h *fileHandlers) runByState(ctx context.Context, req []byte, w io.Writer) error {
	var q admin.StateRunRequest
	if err := json.Unmarshal(req, &q); err != nil {
		return fs.E("call", fs.KindInvalid, "", err)
	}
	return h.serveRun(ctx, &q, w)
}

func (h *fileHandlers) serveRun(ctx context.Context, q *admin.StateRunRequest, w io.Writer) error {
	if err := checkOver(q.Over); err != nil {
		return err
	}
	if err := admin.CheckStates(q.States); err != nil {
		return fs.E("run", fs.KindInvalid, q.Trigger, err)
	}

	run := h.newStateRun(q, w)
	if err := run.run(ctx); err != nil {
		return err
	}
	run.r.Done = true
	return writeLine(w, &run.r)
}

// A stateRun queues the files of one function that have some states.
type stateRun struct {
	*backfill
	files  *fileHandlers
	choice *admin.StateRunRequest

	versions []string // the IDs that choice.Version has had, under each name of the function
	page     []rerun
}

// A rerun is what runs one file again, unless that has changed.
type rerun struct {
	pre fs.Pre
	op  fs.Op
}

func (h *fileHandlers) newStateRun(q *admin.StateRunRequest, w io.Writer) *stateRun {
	return &stateRun{backfill: &backfill{h: h.triggers, q: q.RunRequest, out: w}, files: h, choice: q}
}

func (m *stateRun) run(ctx context.Context) error {
	if !m.q.DryRun {
		select { // two runs would both choose a file
		case m.files.queueing <- struct{}{}:
			defer func() { <-m.files.queueing }()
		case <-ctx.Done():
			return ctx.Err()
		}
	}

	f, err := m.files.findLive(ctx, m.q.Trigger)
	if err != nil {
		return err
	}
	m.t = &f.trigger
	if m.choice.Version != "" {
		if m.versions, err = m.h.idsOfVersion(ctx, m.t, m.choice.Version); err != nil {
			return err
		}
	}

	err = m.files.meta.OutcomesOf(ctx, m.q.Trigger, func(o *fs.Outcome) error {
		f.complete(o)
		return m.visit(ctx, o)
	})
	if err != nil {
		return err
	}
	return m.flush(ctx)
}

// idsOfVersion returns the ID of a version, and those that it had under the function's former
// names.
func (h *triggerHandlers) idsOfVersion(ctx context.Context, t *fs.Trigger, prefix string) ([]string, error) {
	version := prefix
	if len(prefix) < len(t.Version) { // a whole ID may be that of a version that is no longer kept
		versions, err := h.session.TriggerVersions(ctx, t.Name)
		if err != nil {
			return nil, err
		}
		if version, err = pickVersion(t, versions, prefix); err != nil {
			return nil, err
		}
	}

	note, err := h.session.Note(ctx, fs.FormerNote(t.Name))
	if err != nil {
		return nil, err
	}

	var former fs.FormerVersions
	d := fs.Decoder{B: note}
	former.Decode(&d)

	ids := []string{version}
	for _, f := range former {
		if f.Now == version {
			ids = append(ids, f.Version)
		}
	}
	return ids, d.Err
}

// isAsked reports whether the glob and the version select a file.
func (m *stateRun) isAsked(o *fs.Outcome) bool {
	matches := func(p string) bool {
		return doublestar.MatchUnvalidated(m.q.Over, p) || (o.Attr.IsDir() && doublestar.MatchUnvalidated(m.q.Over, p+"/"))
	}
	isItsVersion := func(id string) bool { return o.Version != "" && strings.HasPrefix(id, o.Version) }

	return (m.q.Over == "" || matches(o.Path) || (o.SentTo != "" && matches(o.SentTo))) &&
		(m.versions == nil || slices.ContainsFunc(m.versions, isItsVersion))
}

func (m *stateRun) visit(ctx context.Context, o *fs.Outcome) (err error) {
	m.r.Scanned++
	switch {
	case !m.isAsked(o):
	case slices.Contains(m.choice.States, o.State):
		err = m.add(ctx, o)
	case o.State == fs.FileUnknown && !o.Outside:
		m.r.Unknown++
	}
	if err != nil {
		return err
	}

	isFull := len(m.page) == runPage || len(m.r.Paths) >= runPage || len(m.r.Previews) > 0
	if isFull || m.r.Scanned-m.reported >= countedAtOnce {
		return m.flush(ctx)
	}
	return nil
}

// add runs a file that has been chosen, or counts it as left out.
func (m *stateRun) add(ctx context.Context, o *fs.Outcome) error {
	entry := passes.Entry{Path: o.Path, Attr: &o.Attr}
	arrival := entry.Arrival(m.h.clock())
	arrival.Pass, arrival.Selector, arrival.FromJob = fs.PassOfOne, fs.ByRule, true
	next := rerun{fs.Pre{Kind: fs.PreVersion, Ino: o.Attr.Ino, Version: o.Attr.Version}, &fs.Enqueue{Trigger: m.t.Name, Event: arrival}}

	switch {
	case o.SentTo != "":
		return m.moveBack(ctx, o, next.pre, arrival)
	case o.Outside, o.Superseded, o.Cause == fs.CauseLost, o.Cause == fs.CauseHidden, o.Cause == fs.CauseOwn, o.Event != nil && o.Event.Held():
		m.leave(o)
		return nil
	case o.Event != nil:
		next.op = &fs.Requeue{IDs: []fs.InvocationID{o.Event.ID}}
	}

	m.page = append(m.page, next)
	return m.note(ctx, arrival)
}

// leave counts a file that cannot be run where it is. The late part of a unit runs with its marker.
func (m *stateRun) leave(o *fs.Outcome) {
	if o.Cause == fs.StrayLate.Cause() {
		return
	}
	if m.r.Left == 0 {
		m.r.FirstLeft = o.Path
	}
	m.r.Left++
}

// moveBack sends a file again that its call has put aside, as the function's owner. Its results may
// depend on its path.
func (m *stateRun) moveBack(ctx context.Context, o *fs.Outcome, unchanged fs.Pre, arrival fs.Event) error {
	moves, err := m.files.meta.WayBack(o)
	if err == nil && len(moves) > 0 && !m.q.DryRun {
		tx := &fs.Tx{Time: m.h.clock(), Cred: m.t.Owner, Check: true, Pre: []fs.Pre{unchanged}, Ops: moves}
		_, err = m.h.session.Propose(ctx, tx, fs.Committed)
	}

	refusals := []fs.Kind{fs.KindConflict, fs.KindExists, fs.KindNotFound, fs.KindAccess, fs.KindPermission, fs.KindQuota}
	switch {
	case slices.Contains(refusals, fs.KindOf(err)), err == nil && len(moves) == 0:
		m.leave(o)
		return nil
	case err != nil:
		return err
	case !m.q.DryRun:
		m.r.Queued++
	}
	m.r.MovedBack++

	// The move's own arrival is skipped if the first call's effects add up. In the move's Tx, that
	// arrival would supersede this one.
	if o.State == fs.FileDone && !m.q.DryRun {
		arrival.Path = o.SentTo
		if _, err := m.h.propose(ctx, &fs.Enqueue{Trigger: m.t.Name, Event: arrival, UnlessFrom: o.Call + 1}); err != nil {
			return err
		}
	}
	return m.note(ctx, arrival)
}

// flush queues the page, and reports the progress.
func (m *stateRun) flush(ctx context.Context) error {
	if !m.q.DryRun {
		if err := m.queue(ctx, m.page); err != nil {
			return err
		}
	}

	m.page = m.page[:0]
	return m.backfill.flush()
}

// queue queues the files that are unchanged. Any other file may have got an event since it was
// found, and is left to the next run.
func (m *stateRun) queue(ctx context.Context, files []rerun) error {
	if len(files) == 0 {
		return nil
	}

	tx := &fs.Tx{Time: m.h.clock()}
	for _, f := range files {
		tx.Pre, tx.Ops = append(tx.Pre, f.pre), append(tx.Ops, f.op)
		if retry, ok := f.op.(*fs.Requeue); ok {
			m.h.reported.retried(m.t.Name, retry.IDs...)
		}
	}

	res, err := m.h.session.Propose(ctx, tx, fs.Committed)
	if slices.Contains(m.choice.States, fs.FileFailed) {
		m.h.dispatcher().Requeued(m.t.Name)
	}
	if fs.KindOf(err) != fs.KindConflict {
		for _, queued := range res.Ops {
			if queued.ID != 0 { // else it has just been hidden from the function's owner
				m.r.Queued++
			}
		}
		return err
	}

	if len(files) == 1 {
		return nil
	}
	half := len(files) / 2
	if err := m.queue(ctx, files[:half]); err != nil {
		return err
	}
	return m.queue(ctx, files[half:])
}
