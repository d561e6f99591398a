package undo

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// A plan says which later calls a run with Request.Replay takes back. It is found by rehearsal:
// when the undo of a call has a conflict, the later calls that have touched that file are undone
// first, and so on. If any of them may not be, none is taken back for that call's sake.
type plan struct {
	later   map[fs.TxNum]bool     // the calls to take back besides the selected ones
	refused map[fs.TxNum]Conflict // why a later call keeps a selected one from being undone
	owed    []fs.TxNum            // calls that await their replay, at first those of interrupted runs
}

type planner struct {
	plan
	ctx      context.Context
	r        kv.Reader
	replay   *Replay
	rules    Rules // may be nil
	callers  state.Callers
	machine  *state.Machine
	stage    *Stage
	selected map[fs.TxNum]bool

	touched *scratch              // a file or name, and the number of a call in effect → nothing
	done    map[fs.TxNum]bool     // undone in the rehearsal
	fresh   []fs.TxNum            // those of done that were undone for the present selected call
	stuck   map[fs.TxNum]Conflict // cannot be undone; zero if no later call is to blame
}

// makePlan returns the plan for the records in todo, which are sorted newest first.
func makePlan(ctx context.Context, r kv.Reader, st *Stage, q *Request, todo []fs.TxNum) (plan, error) {
	p := planner{
		plan: plan{later: map[fs.TxNum]bool{}, refused: map[fs.TxNum]Conflict{}},
		ctx:  ctx, r: r, replay: q.Replay, rules: q.Rules, stage: st, machine: state.NewMachine(), selected: map[fs.TxNum]bool{},
		touched: st.newScratch(kv.NewMem()), done: map[fs.TxNum]bool{}, stuck: map[fs.TxNum]Conflict{},
	}
	defer p.touched.close()

	var err error
	if p.callers, err = state.ReadCallers(r); err != nil {
		return plan{}, err
	}

	oldest := fs.TxNum(math.MaxUint64)
	for _, num := range todo {
		p.selected[num] = true
		oldest = num
	}
	if err := p.index(oldest); err != nil {
		return plan{}, err
	}

	view := st.newScratch(r)
	defer view.close()
	interrupted := slices.Sorted(maps.Keys(p.later))
	slices.Reverse(interrupted)
	for _, num := range append(interrupted, todo...) {
		if err := p.add(view, num); err != nil {
			return plan{}, err
		}
	}
	return p.plan, nil
}

// index reads the records of calls. Those up to oldest are in the way of nothing.
func (p *planner) index(oldest fs.TxNum) error {
	note := func(subject []byte, num fs.TxNum) { p.touched.Set(touchKey(subject, num), nil) }
	return state.EachHold(p.r, 0, math.MaxUint64, false, func(h *state.Hold) bool {
		// A call that an interrupted run has taken back in part may be in the way no longer.
		if _, replay := h.Unfinished(); replay && !p.selected[h.Num] {
			p.later[h.Num] = true
		}

		switch {
		case h.Kind != state.CallRecord:
		case h.UndoneBy != 0:
			if h.Letters != 0 && !h.Requeued {
				p.owed = append(p.owed, h.Num)
			}
		case h.Num > oldest:
			for i := range h.Files {
				note(inodeKey(h.Files[i].Ino), h.Num)
			}
			for _, s := range h.Steps {
				note(inodeKey(s.Ino), h.Num)
				note(pathKey(s.Path), h.Num)
			}
		}
		return true
	})
}

func touchKey(subject []byte, num fs.TxNum) []byte {
	return binary.BigEndian.AppendUint64(slices.Clip(subject), uint64(num))
}

// add rehearses the undo of a selected call. If that succeeds, it keeps the outcome in view, and
// adds the later calls that it needed to the plan.
func (p *planner) add(view *scratch, num fs.TxNum) error {
	if p.done[num] {
		return nil
	}

	trial := p.stage.newScratch(view)
	defer trial.close()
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

	for _, undone := range p.fresh {
		if !p.selected[undone] {
			p.later[undone] = true
		}
	}
	return trial.flush(view)
}

// clear undoes a call in view, after the calls in its way. If it cannot, it enters it in stuck.
func (p *planner) clear(view *scratch, num fs.TxNum) (ok bool, err error) {
	if _, stuck := p.stuck[num]; stuck || p.done[num] {
		return !stuck, nil
	}
	h, err := state.GetHold(p.r, num)
	if err = cmp.Or(err, p.ctx.Err()); err != nil {
		return false, err
	}
	if !p.selected[num] {
		if why, err := p.replay.Refusal(p.callers.Of(h.Trigger, h.Version)); why != "" || err != nil {
			return p.refuse(&h, why), err
		}
	}

	for {
		conflicts, why, err := p.rehearse(view, &h)
		if why != "" || err != nil {
			return p.refuse(&h, why), err
		}
		if len(conflicts) == 0 {
			break
		}

		obstacles, err := p.obstacles(num, conflicts)
		if err != nil {
			return false, err
		}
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
		if path, err := p.changedInput(view, &h); path != "" || err != nil {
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
func (p *planner) rehearse(view *scratch, h *state.Hold) (conflicts state.Conflicts, why string, err error) {
	a := attempt{ctx: p.ctx, op: fs.Undo{Record: h.Num}, made: func(fs.TxNum) error { return nil }}
	err = a.run(&rehearsal{p.stage, p.machine, view}, h)
	switch kind := fs.KindOf(err); {
	case err == nil || errors.As(err, &conflicts):
		return conflicts, "", nil
	case kind == fs.KindQuota || kind == fs.KindTooBig:
		return nil, withoutOp(err), nil
	}
	return nil, "", err
}

// obstacles returns the later calls in effect that have touched the subjects of some conflicts,
// newest first. If one of them is stuck, it returns that alone.
func (p *planner) obstacles(num fs.TxNum, conflicts state.Conflicts) ([]fs.TxNum, error) {
	found := map[fs.TxNum]bool{}
	for _, c := range conflicts {
		s := inodeKey(c.Ino)
		switch c.Reason {
		case state.ConflictTaken:
			s = pathKey(c.Path)
		case state.ConflictNotKept, state.ConflictRefused: // no other undo helps
			return nil, nil
		}

		var later fs.TxNum
		stuck := false
		err := p.touched.Scan(touchKey(s, num+1), kv.PrefixEnd(s), false, func(k, _ []byte) bool {
			later = fs.TxNum(binary.BigEndian.Uint64(k[len(s):]))
			_, stuck = p.stuck[later]
			if stuck || p.done[later] { // so are those after it, if they matter
				return false
			}
			found[later] = true
			return true
		})
		if stuck || err != nil {
			return []fs.TxNum{later}, err
		}
	}

	list := slices.Sorted(maps.Keys(found))
	slices.Reverse(list)
	return list, nil
}

// changedInput returns a file of a call's events, or one that it has read, that is no longer as the
// call found it, or "". The call is undone in view.
func (p *planner) changedInput(view kv.Reader, h *state.Hold) (path string, err error) {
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
		if unlessMissing(err) == nil && e.Ino != 0 && a.Ino != e.Ino {
			a, err = p.findRenamed(view, h, &c)
		}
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

// findRenamed returns the file of an invocation if it has only been renamed within the rules,
// without a further call. The error is KindNotFound otherwise.
func (p *planner) findRenamed(view kv.Reader, h *state.Hold, c *state.Call) (fs.Attr, error) {
	trigger, _ := p.callers.Of(h.Trigger, h.Version)
	path, err := state.SparedPath(view, c)
	if err != nil || path == "" || !selectsAt(p.rules, trigger, c.Event, path) {
		return fs.Attr{}, cmp.Or(err, error(fs.KindNotFound))
	}
	return state.Resolve(view, path)
}

// nameOf returns the path of a file or, if it has none, its number.
func nameOf(r kv.Reader, ino fs.Ino) string {
	if path, err := state.Path(r, ino); err == nil && path != "" {
		return path
	}
	return fmt.Sprint("with inode ", ino)
}
