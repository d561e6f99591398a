package passes

import (
	"context"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/dispatch/internal/sched"
)

// A function holds the passes of one function, as they were last read or written.
type function struct {
	*Feeder
	name    string
	note    []byte
	records []record
	events  map[uint64]*events // by the ID of their pass
	waiting arrivals
}

// events lists the invocations of a pass that may still be waiting.
type events struct {
	active []fs.InvocationID // ascending
	parked []fs.InvocationID // they wait for files or times, and hold up no others
	newest fs.InvocationID
	// more has the number of files, beyond the first, of the events for quiet folders. A new leader
	// has yet to count it for the folders in unweighed.
	more      map[fs.InvocationID]uint64
	unweighed map[fs.InvocationID]string
	// earlier has the files that had a waiting arrival when the pass began. A new leader does not
	// know them, so it skips only those that still wait.
	earlier map[file]bool
}

func (e *events) len() int { return len(e.active) + len(e.parked) }

func (e *events) add(id fs.InvocationID, more uint64) {
	e.active, e.newest = append(e.active, id), id
	if more > 0 {
		e.more[id] = more
	}
}

// files returns the number of files that the events stand for.
func (e *events) files() uint64 {
	n := uint64(e.len())
	for _, more := range e.more {
		n += more
	}
	return n
}

func (f *Feeder) load(ctx context.Context, name string) (*function, error) {
	if fn := f.functions[name]; fn != nil {
		return fn, nil
	}

	fn := &function{Feeder: f, name: name, events: make(map[uint64]*events)}
	var err error
	if fn.note, err = f.Meta.Note(ctx, noteName(name)); err != nil {
		return nil, err
	}
	if fn.records, err = decode(name, fn.note); err != nil {
		return nil, err
	}

	if len(fn.records) > 0 {
		err = registry.EachWaiting(ctx, f.Meta, name, 0, func(inv *fs.Invocation) {
			i := fn.index(inv.Event.Pass)
			if i < 0 {
				return
			}

			r := &fn.records[i]
			fn.eventsOf(r.ID).add(inv.ID, 0)
			if inv.Event.IsFolderArrival() {
				fn.eventsOf(r.ID).unweighed[inv.ID] = inv.Event.Path
			}
			if r.First == 0 && inv.Event.Time >= r.Started { // else it is from before the pass began again
				r.First = inv.ID
			}
		})
	}
	if err != nil {
		return nil, err
	}
	f.functions[name] = fn
	return fn, nil
}

func (fn *function) index(id uint64) int {
	return slices.IndexFunc(fn.records, func(r record) bool { return r.ID == id })
}

func (fn *function) eventsOf(id uint64) *events {
	if fn.events[id] == nil {
		fn.events[id] = &events{more: make(map[fs.InvocationID]uint64), unweighed: make(map[fs.InvocationID]string)}
	}
	return fn.events[id]
}

// store commits the function's records together with some operations, whose results come first.
func (fn *function) store(ctx context.Context, records []record, wait fs.Wait, ops ...fs.Op) (fs.Result, error) {
	note, err := encode(records)
	if err != nil {
		return fs.Result{}, err
	}

	ops = append(ops, &fs.PutNote{Name: noteName(fn.name), Value: note, Old: fn.note})
	res, err := fn.Meta.Propose(ctx, &fs.Tx{Time: fn.Clock(), Ops: ops}, wait)
	if err != nil {
		delete(fn.functions, fn.name) // it may have committed all the same
		return res, err
	}

	fn.note, fn.records = note, records
	if len(records) == 0 {
		fn.waiting = arrivals{}
	}
	for id := range fn.events {
		if fn.index(id) < 0 {
			delete(fn.events, id)
		}
	}
	return res, nil
}

// review forgets the events of a pass that have ended. It looks at the parked ones only if all is
// set.
func (fn *function) review(ctx context.Context, e *events, all bool) (err error) {
	if all {
		e.active = append(e.parked, e.active...)
		e.parked = nil
		slices.Sort(e.active)
	}

	kept, seen := 0, 0
	for beyond := false; seen < len(e.active) && !beyond && err == nil; seen++ {
		id := e.active[seen]
		stage := fn.Queue.Stage(fn.name, id)
		if stage == sched.Parked {
			e.parked = append(e.parked, id)
			continue
		}
		if stage == sched.Absent {
			var inv fs.Invocation
			inv, err = fn.Meta.Invocation(ctx, id)
			if fs.KindOf(err) == fs.KindNotFound || err == nil && inv.Dead {
				err = nil
				delete(e.more, id)
				continue
			}
			beyond = len(e.active)-seen > 2*fn.Page // the scheduler has yet to read the rest
		}
		e.active[kept] = id
		kept++
	}

	copy(e.active[seen-kept:], e.active[:kept])
	e.active = e.active[seen-kept:]
	return err
}

// cancel ends the passes that match, and discards those of their events whose calls have not begun,
// unless a remaining pass may count on them. It returns how far they had got.
func (fn *function) cancel(ctx context.Context, t *fs.Trigger, match func(*record) bool) (ended []funcapi.PassProgress, err error) {
	for _, r := range fn.records {
		if !match(&r) {
			continue
		}

		var ids []fs.InvocationID
		waiting, more := uint64(0), fn.eventsOf(r.ID).more
		err := registry.EachWaiting(ctx, fn.Meta, fn.name, 0, func(inv *fs.Invocation) {
			if inv.Event.Pass == r.ID {
				waiting += 1 + more[inv.ID]
			}
			isWanted := func(other record) bool { return !match(&other) && other.covers(t, &inv.Event) }
			if inv.Event.Pass == r.ID && inv.Event.Step == 0 && !slices.ContainsFunc(fn.records, isWanted) {
				ids = append(ids, inv.ID)
			}
		})
		if err != nil {
			return ended, err
		}

		// The record goes last, so that a cancel that is interrupted can be repeated.
		discarded, err := fn.Queue.Discard(ctx, fn.name, ids)
		if err == nil {
			err = fn.remove(ctx, r.ID, fs.Committed)
		}
		if err != nil {
			return ended, err
		}

		p := r.progress(waiting)
		p.Canceled, p.Unqueued, p.Walking = p.Unqueued, 0, false
		for _, id := range discarded {
			p.Canceled += 1 + more[id]
		}
		ended = append(ended, p)
	}
	return ended, nil
}

// remove deletes the record of a pass.
func (fn *function) remove(ctx context.Context, id uint64, wait fs.Wait) error {
	i := fn.index(id)
	_, err := fn.store(ctx, slices.Delete(slices.Clone(fn.records), i, i+1), wait)
	return err
}
