package undo

import (
	"cmp"
	"context"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// Replay makes the undo of a function also take back the later calls that stand in its way, and run
// them again. Until then, their events are dead letters.
type Replay struct {
	// Refusal returns why a call of a version may not be run again, or "".
	Refusal func(trigger, version string) (string, error)
	// Await returns when the invocations from first to last have had their turn. nil: at once.
	Await func(trigger string, first, last fs.InvocationID) error

	// Deprecated: Now is ignored.
	Now int64
	// Deprecated: Limit is ignored.
	Limit int
}

// Rules are those of the live versions.
type Rules interface {
	// Selects reports whether a function may get an event.
	Selects(trigger string, e *fs.Event) bool
}

// selectsAt reports whether a function may get an event for its file at a path. rules may be nil.
func selectsAt(rules Rules, trigger string, e fs.Event, path string) bool {
	if path != e.Path {
		e.Path, e.OldPath = path, ""
	}
	return rules == nil || rules.Selects(trigger, &e)
}

// A Rerun is a file that a run has queued again or, with Skipped, one whose results do not return.
type Rerun struct {
	Path    string
	Skipped string // one of the Skipped constants
}

// The reasons for which a file of an undone call cannot run again.
const (
	SkippedDeleted     = "deleted"
	SkippedOverwritten = "overwritten" // or replaced, at a function whose effects add up
	SkippedMoved       = "moved"       // out of the rules
	SkippedSuperseded  = "superseded"  // see fs.Outcome.Superseded
)

// noteForReplay completes the outcome of a record by the plan, and the plan by the outcome.
func (u *run) noteForReplay(o *Outcome, h *state.Hold) {
	if u.q.Replay == nil {
		return
	}

	if u.plan.later[h.Num] {
		o.Later, o.Input = true, h.Calls[0].Event.Path
	}
	if o.Undone && o.Later {
		u.plan.owed = append(u.plan.owed, h.Num)
	}
	if why, ok := u.plan.refused[h.Num]; ok && len(o.Conflicts) > 0 {
		why.Path = o.Conflicts[0].Path
		o.Conflicts = append(o.Conflicts, why)
	}
}

// queuePage is how many invocations are read at once.
const queuePage = 1000

// dropOwnEvents drops the events and dead letters that the function's undone calls have caused for
// itself. They are about changes that are no more.
func (u *run) dropOwnEvents(undone map[cause]bool) error {
	if u.q.Trigger == "" || u.q.Redo || len(undone) == 0 {
		return nil
	}

	return u.target.Read(func(r kv.Reader) error {
		return cmp.Or(u.dropOwnAmong(r, state.Waiting, undone), u.dropOwnAmong(r, state.DeadLetters, undone))
	})
}

// A queueReader is state.Waiting or state.DeadLetters.
type queueReader func(r kv.Reader, trigger string, after fs.InvocationID, limit int) ([]fs.Invocation, error)

func (u *run) dropOwnAmong(r kv.Reader, read queueReader, undone map[cause]bool) error {
	for after := fs.InvocationID(0); ; {
		page, err := read(r, u.q.Trigger, after, queuePage)
		if err != nil || len(page) == 0 {
			return err
		}
		after = page[len(page)-1].ID

		drop := fs.Requeue{Drop: true}
		for i := range page {
			e := &page[i].Event
			if by := causeOf(e); by.trigger == u.q.Trigger && undone[by] && e.Type != fs.EventFolder {
				drop.IDs = append(drop.IDs, page[i].ID)
			}
		}
		if len(drop.IDs) == 0 {
			continue
		}
		if _, err := u.target.Propose(&drop); err != nil {
			return err
		}
	}
}

// A repeater queues the events of one run.
//
// An arrival goes by the state of its file: each file that the undo has left missing is queued
// once, wherever it is now, however many calls and steps it has had. So is a file for which the
// version wrote nothing, since history has no record of that call. The undo records only give these
// files their order. Other events have no state, and each record queues its own, once.
type repeater struct {
	*run
	*selection
	ctx    context.Context
	now    kv.Reader // the state after the undos
	inputs *state.Inputs
	p      *Progress
	report func(Progress, *Outcome) error

	first, last fs.InvocationID // what the present record has queued
}

// queueAgain queues the events of the undone ones among the selected records, oldest first. If
// later calls are replayed, each has its turn before the next is queued, since a function may run
// several at once.
func (u *run) queueAgain(ctx context.Context, s *selection, p *Progress, report func(Progress, *Outcome) error) error {
	if !u.q.Again && len(u.plan.owed) == 0 {
		return nil
	}
	records := slices.Concat(s.again, u.plan.owed)
	slices.Sort(records)

	return u.target.Read(func(r kv.Reader) (err error) {
		x := repeater{run: u, selection: s, ctx: ctx, now: r, p: p, report: report}
		if x.inputs, err = state.InputsOf(r, u.q.Trigger); err != nil {
			return err
		}
		if err := x.findOwed(); err != nil {
			return err
		}
		for _, num := range slices.Compact(records) {
			if err := x.repeatRecord(num); err != nil {
				return err
			}
		}
		return x.queueRemaining()
	})
}

func (x *repeater) repeatRecord(num fs.TxNum) error {
	h, err := state.GetHold(x.now, num)
	if err != nil { // it has just expired, and its files are among the remaining ones
		return unlessMissing(err)
	}
	if unfinished, _ := h.Unfinished(); unfinished { // a new call would be in the way of the rest
		for _, c := range h.Calls {
			x.index.Delete(owedKey(c.Event.Ino, c.ID))
		}
	}
	if h.UndoneBy == 0 {
		return nil
	}

	trigger, _ := x.callers.Of(h.Trigger, h.Version)
	x.first, x.last = 0, 0
	if err := x.queueEvents(trigger, &h); err != nil {
		return err
	}
	for i := range h.Calls {
		if err := x.queueFileOf(&h.Calls[i]); err != nil {
			return err
		}
	}

	if err := cmp.Or(x.ctx.Err(), x.report(*x.p, nil)); err != nil {
		return err
	}
	if x.last == 0 || x.asJobs() || x.q.Replay.Await == nil {
		return nil
	}
	return x.q.Replay.Await(trigger, x.first, x.last)
}

// asJobs reports whether the events yield to new files. Those of a replay must keep their order.
func (x *repeater) asJobs() bool { return len(x.plan.owed) == 0 }

// noteQueued counts n events, which end with an invocation.
func (x *repeater) noteQueued(n uint64, last fs.InvocationID) {
	if n > 0 {
		x.p.Queued += n
		x.first, x.last = cmp.Or(x.first, last+1-fs.InvocationID(n)), last
	}
}

func (x *repeater) noteRerun(path, skipped string) {
	if x.q.Rerun != nil && path != "" {
		x.q.Rerun(Rerun{path, skipped})
	}
}

// queueEvents queues those events of a record that do not go by the state of a file.
func (x *repeater) queueEvents(trigger string, h *state.Hold) error {
	op := fs.Undo{Record: h.Num, Again: true, Replay: !x.asJobs()}
	var paths []string
	for i := range h.Calls {
		c := &h.Calls[i]
		path, isQueued, err := x.judge(trigger, h, c)
		if err != nil {
			return err
		}
		if isQueued {
			paths = append(paths, path)
		} else {
			op.Skip = append(op.Skip, c.ID)
		}
	}
	if h.Requeued {
		return nil
	}

	res, err := x.target.Propose(&op)
	if expired(err) {
		return nil
	}
	x.noteQueued(res.ID, fs.InvocationID(res.ID2))
	for i := 0; i < len(paths) && res.ID > 0; i++ {
		x.noteRerun(paths[i], "")
	}
	return err
}

// judge reports whether the record of an invocation queues its event, and for which path. It notes
// the files whose results do not return.
func (x *repeater) judge(trigger string, h *state.Hold, c *state.Call) (path string, isQueued bool, err error) {
	e := &c.Event
	if x.undone[causeOf(e)] { // if that call runs again, it causes the event again
		return "", false, nil
	}
	if h.Letters != 0 {
		return e.Path, true, nil
	}
	if isFirst, err := x.isFirst(fs.AppendUint([]byte{'c'}, c.ID)); !isFirst || err != nil {
		return "", false, err // it is a further step
	}

	in := state.InputNow{Path: e.Path}
	if state.IsAboutContent(e) {
		if in, err = x.inputs.Of(h, c); err != nil {
			return "", false, err
		}
	}

	isDeleted := in.Path == "" && e.Path != ""
	isSelected := !isDeleted && selectsAt(x.q.Rules, trigger, *e, in.Path)
	switch {
	case h.Requeued:
		_, err = x.isFirstFor(e, in.Path)
	case !isSelected && !selectsAt(x.q.Rules, trigger, *e, e.Path):
		x.p.Unselected++
	case in.Replaced && x.inputs.AddsUp():
		x.noteRerun(e.Path, SkippedOverwritten)
	case in.Followed, isDeleted && in.Replaced:
	case isDeleted:
		x.noteRerun(e.Path, SkippedDeleted)
	case !isSelected:
		x.noteRerun(in.Path, SkippedMoved)
	case !in.HasState:
		isQueued, err = x.isFirstFor(e, in.Path)
	}
	return in.Path, isQueued, err
}

// isFirstFor reports whether no event of the same type stands for the file at a path already.
func (x *repeater) isFirstFor(e *fs.Event, path string) (bool, error) {
	if !state.IsAboutContent(e) {
		return true, nil
	}
	return x.isFirst(fs.AppendBytes(fs.AppendUint([]byte{'e'}, e.Type), path))
}

// isFirst enters a key in the index, and reports whether it is new there.
func (x *repeater) isFirst(key []byte) (bool, error) {
	_, found, err := x.index.Get(key)
	x.index.Set(key, nil)
	return !found, err
}
