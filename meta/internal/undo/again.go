package undo

import (
	"cmp"
	"context"
	"slices"

	"github.com/wakefs/wakefs/fs"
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

// A cause identifies a call by what the events that it has caused know of it.
type cause struct {
	trigger string
	time    int64
}

// noteForReplay completes the outcome of a record by the plan, and the plan by the outcome.
func (u *run) noteForReplay(o *Outcome, h *state.Hold) {
	if u.q.Replay == nil {
		return
	}

	if u.plan.later[h.Num] {
		o.Later, o.Input = true, h.Calls[0].Event.Path
	}
	if o.Undone {
		u.plan.undone[cause{h.Trigger, h.Time}] = true
	}
	if o.Undone && o.Later {
		u.plan.owed = append(u.plan.owed, h.Num)
	}
	if why, ok := u.plan.refused[h.Num]; ok && len(o.Conflicts) > 0 {
		why.Path = o.Conflicts[0].Path
		o.Conflicts = append(o.Conflicts, why)
	}
}

// queueAgain queues the events of the undone ones among some records, oldest first. If later calls
// are replayed, each has its turn before the next is queued, since a function may run several at
// once.
func (u *run) queueAgain(ctx context.Context, records []fs.TxNum, p *Progress, report func(Progress, *Outcome) error) error {
	records = slices.Concat(records, u.plan.owed)
	inTurn := len(u.plan.owed) > 0 && u.q.Replay.Await != nil
	slices.Sort(records)

	callers, err := state.ReadCallers(u.r)
	if err != nil {
		return err
	}

	for _, num := range slices.Compact(records) {
		h, err := state.GetHold(u.r, num)
		if err != nil {
			return err
		}
		res, err := u.target.Propose(&fs.Undo{Record: num, Again: true, Replay: len(u.plan.owed) > 0, Skip: u.following(&h)})
		if expired(err) {
			continue
		}

		trigger, _ := callers.Of(h.Trigger, h.Version)
		p.Queued += res.ID
		if res.ID > 0 && u.q.Rules != nil {
			p.Unselected += min(res.ID, u.unselected(trigger, &h))
		}
		if err := cmp.Or(err, ctx.Err(), report(*p, nil)); err != nil {
			return err
		}
		if inTurn && res.ID > 0 {
			last := fs.InvocationID(res.ID2)
			if err := u.q.Replay.Await(trigger, last+1-fs.InvocationID(res.ID), last); err != nil {
				return err
			}
		}
	}
	return nil
}

// unselected counts the events of a record that the live version of its function will not get.
func (u *run) unselected(trigger string, h *state.Hold) (n uint64) {
	for i := range h.Calls {
		if !u.q.Rules.Selects(trigger, &h.Calls[i].Event) {
			n++
		}
	}
	return n
}

// following returns the invocations of a record that were caused by a call that is undone. If that
// call runs again, it causes them again.
func (u *run) following(h *state.Hold) (list []fs.InvocationID) {
	for _, c := range h.Calls {
		chain := c.Event.Chain
		if len(chain) > 0 && u.plan.undone[cause{chain[len(chain)-1], c.Event.Time}] {
			list = append(list, c.ID)
		}
	}
	return list
}
