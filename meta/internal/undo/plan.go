package undo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/kv"
	"github.com/wakefs/wakefs/meta/state"
)

// A plan says which later calls a run with Request.Replay takes back. It is found by rehearsal:
// when the undo of a call has a conflict, the later calls that have touched that file are undone
// first, and so on. If any of them may not be, none is taken back for that call's sake.
type plan struct {
	later   map[fs.TxNum]bool     // the calls to take back besides the selected ones
	refused map[fs.TxNum]Conflict // why a later call keeps a selected one from being undone
	owed    []fs.TxNum            // calls that await their replay, at first those of interrupted runs
	undone  map[cause]bool        // the calls that are undone, for the events that they had caused
}

// A subject is a file or a name that a record has touched.
type subject struct {
	ino  fs.Ino
	path string
}

type planner struct {
	plan
	ctx      context.Context
	r        kv.Reader
	replay   *Replay
	machine  *state.Machine
	selected map[fs.TxNum]bool

	touched map[subject][]fs.TxNum // the calls in effect, oldest first
	done    map[fs.TxNum]bool      // undone in the rehearsal
	fresh   []fs.TxNum             // those of done that were undone for the present selected call
	stuck   map[fs.TxNum]Conflict  // cannot be undone; zero if no later call is to blame
}

// makePlan returns the plan for the records in todo, which are sorted newest first.
func makePlan(ctx context.Context, r kv.Reader, replay *Replay, todo []fs.TxNum) (plan, error) {
	p := planner{
		plan: plan{later: map[fs.TxNum]bool{}, refused: map[fs.TxNum]Conflict{}, undone: map[cause]bool{}},
		ctx:  ctx, r: r, replay: replay, machine: state.NewMachine(), selected: map[fs.TxNum]bool{},
		touched: map[subject][]fs.TxNum{}, done: map[fs.TxNum]bool{}, stuck: map[fs.TxNum]Conflict{},
	}
	oldest := fs.TxNum(math.MaxUint64)
	for _, num := range todo {
		p.selected[num] = true
		oldest = num
	}
	if err := p.index(oldest); err != nil {
		return plan{}, err
	}

	view := kv.NewOverlay(r)
	for _, num := range todo {
		if err := p.add(view, num); err != nil {
			return plan{}, err
		}
	}
	return p.plan, nil
}

// index reads the records of calls. Those up to oldest are in the way of nothing.
func (p *planner) index(oldest fs.TxNum) error {
	note := func(s subject, num fs.TxNum) {
		if list := p.touched[s]; len(list) == 0 || list[len(list)-1] != num {
			p.touched[s] = append(list, num)
		}
	}
	return state.EachHold(p.r, 0, math.MaxUint64, false, func(h *state.Hold) bool {
		switch {
		case h.Kind != state.CallRecord:
		case h.UndoneBy != 0:
			p.undone[cause{h.Trigger, h.Time}] = true
			if h.Letters != 0 && !h.Requeued {
				p.owed = append(p.owed, h.Num)
			}
		case h.Num > oldest:
			for i := range h.Files {
				note(subject{ino: h.Files[i].Ino}, h.Num)
			}
			for _, s := range h.Steps {
				note(subject{ino: s.Ino}, h.Num)
				note(subject{path: s.Path}, h.Num)
			}
		}
		return true
	})
}

// add rehearses the undo of a selected call. If that succeeds, it keeps the outcome in view, and
// adds the later calls that it needed to the plan.
func (p *planner) add(view *kv.Overlay, num fs.TxNum) error {
	if p.done[num] {
		return nil
	}

	trial := kv.NewOverlay(view)
	p.fresh = p.fresh[:0]
	ok, err := p.clear(trial, num)
	if err != nil {
		return err
	}
	if !ok {
		for _, undone := range p.fresh {
			delete(p.done, undone)
		}
		if why := p.stuck[num]; why.Reason != "" {
			p.refused[num] = why
		}
		return nil
	}

	trial.Flush(view)
	for _, undone := range p.fresh {
		if !p.selected[undone] {
			p.later[undone] = true
		}
	}
	return nil
}

// clear undoes a call in view, after the calls in its way. If it cannot, it enters it in stuck.
func (p *planner) clear(view *kv.Overlay, num fs.TxNum) (ok bool, err error) {
	if _, stuck := p.stuck[num]; stuck || p.done[num] {
		return !stuck, nil
	}
	h, err := state.GetHold(p.r, num)
	if err = cmp.Or(err, p.ctx.Err()); err != nil {
		return false, err
	}
	if !p.selected[num] {
		if why, err := p.replay.Refusal(h.Trigger, h.Version); why != "" || err != nil {
			return p.refuse(&h, why), err
		}
	}

	for {
		conflicts, why, err := p.rehearse(view, num)
		if why != "" || err != nil {
			return p.refuse(&h, why), err
		}
		if len(conflicts) == 0 {
			break
		}

		obstacles := p.obstacles(num, conflicts)
		if len(obstacles) == 0 {
			return p.refuse(&h, conflicts[0].Path+": "+conflicts[0].Error()), nil
		}
		for _, later := range obstacles {
			if ok, err := p.clear(view, later); !ok || err != nil {
				p.stuck[num] = p.stuck[later]
				return false, err
			}
		}
	}

	if !p.selected[num] {
		if path, err := changedInput(view, &h); path != "" || err != nil {
			return p.refuse(&h, "its input "+path+" has changed since"), err
		}
	}
	p.done[num] = true
	p.fresh = append(p.fresh, num)
	return true, nil
}

// refuse enters a call in stuck, and returns false. A selected call reports its own conflicts.
func (p *planner) refuse(h *state.Hold, why string) (ok bool) {
	var c Conflict
	if !p.selected[h.Num] {
		c = Conflict{
			Reason: ReasonRefused, Detail: "no replay is possible (" + why + ") of a later change",
			By: fs.Origin{Trigger: h.Trigger, Version: h.Version, Invocation: h.Calls[0].ID},
		}
	}
	p.stuck[h.Num] = c
	return false
}

// rehearse undoes a record in view. If that fails, it returns the conflicts, or else the reason.
func (p *planner) rehearse(view *kv.Overlay, num fs.TxNum) (conflicts state.Conflicts, why string, err error) {
	target := rehearsal{p.machine, view, p.replay.Now, p.replay.Limit}
	for {
		res, err := target.Propose(&fs.Undo{Record: num})
		switch kind := fs.KindOf(err); {
		case err == nil && res.ID2 == fs.UndoContinues:
		case err == nil || errors.As(err, &conflicts):
			return conflicts, "", nil
		case kind == fs.KindQuota || kind == fs.KindTooBig:
			return nil, withoutOp(err), nil
		default:
			return nil, "", err
		}
	}
}

// obstacles returns the later calls in effect that have touched the subjects of some conflicts,
// newest first. If one of them is stuck, it returns that alone.
func (p *planner) obstacles(num fs.TxNum, conflicts state.Conflicts) (list []fs.TxNum) {
	for _, c := range conflicts {
		s := subject{ino: c.Ino}
		switch c.Reason {
		case state.ConflictTaken:
			s = subject{path: c.Path}
		case state.ConflictNotKept, state.ConflictRefused: // no other undo helps
			return nil
		}

		all := p.touched[s]
		first, _ := slices.BinarySearch(all, num+1)
		for _, later := range all[first:] {
			if _, stuck := p.stuck[later]; stuck {
				return []fs.TxNum{later}
			}
			if p.done[later] { // so are those after it, if they matter
				break
			}
			list = append(list, later)
		}
	}

	slices.Sort(list)
	slices.Reverse(list)
	return slices.Compact(list)
}

// changedInput returns a file of a call's events, or one that it has read, that is no longer as the
// call found it, or "". The call is undone in view.
func changedInput(view kv.Reader, h *state.Hold) (path string, err error) {
	read := map[fs.Ino]fs.Version{}
	for _, in := range h.Inputs {
		read[in.Ino] = in.DataVersion
	}
	// Versions grow with an undo too, which restores only the number of the last edit.
	unchanged := func(a *fs.Attr) (bool, error) {
		origin, err := state.GetProvenance(view, a.Ino)
		return a.Nlink > 0 && (origin.Edited <= h.Num || read[a.Ino] == a.DataVersion), err
	}

	for _, c := range h.Calls {
		e := &c.Event
		if e.Type == fs.EventEvery || e.Type == fs.EventRemove {
			continue
		}
		a, err := state.Resolve(view, e.Path)
		if err != nil || e.Ino != 0 && a.Ino != e.Ino {
			return e.Path, unlessMissing(err)
		}
		if ok, err := unchanged(&a); !ok || err != nil {
			return e.Path, err
		}
	}

	for _, in := range h.Inputs {
		a, err := state.GetAttr(view, in.Ino)
		if err != nil {
			return nameOf(view, in.Ino), unlessMissing(err)
		}
		if ok, err := unchanged(&a); !ok || err != nil {
			return nameOf(view, in.Ino), err
		}
	}
	return "", nil
}

// nameOf returns the path of a file or, if it has none, its number.
func nameOf(r kv.Reader, ino fs.Ino) string {
	if path, err := state.Path(r, ino); err == nil && path != "" {
		return path
	}
	return fmt.Sprint("with inode ", ino)
}
