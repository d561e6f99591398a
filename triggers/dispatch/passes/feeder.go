package passes

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/dispatch/internal/sched"
)

// Queue is what a Feeder needs of the dispatcher.
type Queue interface {
	Stage(trigger string, id fs.InvocationID) sched.Stage
	// Outdated logs that a scheduled pass has ended for the globs of a new version.
	Outdated(t *fs.Trigger, p *funcapi.PassProgress)
	// Discard drops those of a trigger's invocations that are not running, and returns them.
	Discard(ctx context.Context, trigger string, ids []fs.InvocationID) ([]fs.InvocationID, error)
}

// Options configure a Feeder. All are required.
type Options struct {
	Meta  fs.Meta
	Clock func() int64
	Log   *slog.Logger
	Queue Queue
	Page  int // how many events are queued at once, unless batches need more
}

// A Feeder advances the passes of all functions. A cluster has one, on the leader. It is safe for
// concurrent use.
type Feeder struct {
	Options
	wake chan struct{} // capacity 1

	turn      chan struct{} // holds a token while functions is in use; capacity 1
	functions map[string]*function

	mu       sync.Mutex // leaf
	triggers []fs.Trigger
	fresh    bool // triggers were set since the last round
	progress map[string][]funcapi.PassProgress
}

// NewFeeder returns a Feeder; call Run to start it.
func NewFeeder(o Options) *Feeder {
	return &Feeder{
		Options: o, wake: make(chan struct{}, 1), turn: make(chan struct{}, 1),
		functions: make(map[string]*function), progress: make(map[string][]funcapi.PassProgress),
	}
}

// Configure sets the registrations. It must be called regularly.
func (f *Feeder) Configure(triggers []fs.Trigger) {
	f.mu.Lock()
	f.triggers, f.fresh = triggers, true
	f.mu.Unlock()
	f.Wake()
}

// Wake says that an event of a pass has ended, or begun to wait.
func (f *Feeder) Wake() {
	select {
	case f.wake <- struct{}{}:
	default: // a wakeup is pending
	}
}

// roundPause limits how often finished calls wake the Feeder.
const roundPause = 5 * time.Millisecond

// Run advances the passes until ctx is canceled.
func (f *Feeder) Run(ctx context.Context) {
	for {
		select {
		case <-f.wake:
		case <-ctx.Done():
			return
		}

		pause := roundPause
		if err := f.round(ctx); err != nil && ctx.Err() == nil {
			f.Log.Warn("cannot queue the next files of a pass; retrying", "err", err)
			pause = time.Second
			f.Wake()
		}
		_ = fs.Sleep(ctx, pause)
	}
}

// exclusively calls do while no other goroutine uses the functions.
func (f *Feeder) exclusively(ctx context.Context, do func() error) error {
	select {
	case f.turn <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-f.turn }()
	return do()
}

// change calls do with a function's passes, and then publishes their progress.
func (f *Feeder) change(ctx context.Context, name string, do func(*function) error) error {
	return f.exclusively(ctx, func() error { return f.changeNow(ctx, name, do) })
}

func (f *Feeder) changeNow(ctx context.Context, name string, do func(*function) error) error {
	fn, err := f.load(ctx, name)
	if err != nil {
		return err
	}
	defer fn.publish()
	return do(fn)
}

// publish makes the state of a function's passes visible to Progress.
func (fn *function) publish() {
	var list []funcapi.PassProgress
	for i := range fn.records {
		list = append(list, fn.records[i].progress(fn.eventsOf(fn.records[i].ID).files()))
	}

	fn.mu.Lock()
	defer fn.mu.Unlock()
	fn.progress[fn.name] = list
	if list == nil {
		delete(fn.progress, fn.name)
	}
}

// round advances each pass by at most a page.
func (f *Feeder) round(ctx context.Context) error {
	return f.exclusively(ctx, func() (failed error) {
		f.mu.Lock()
		triggers, fresh := f.triggers, f.fresh
		f.fresh = false
		f.mu.Unlock()

		exists, renaming := make(map[string]bool), registry.Renaming(triggers)
		for i := range triggers {
			t := &triggers[i]
			exists[t.Name] = true
			if slices.Contains(renaming, t.Name) { // its events are on their way, and get new IDs
				delete(f.functions, t.Name)
				continue
			}
			// A former leader may have begun a pass through this one, after the passes were read.
			if fn := f.functions[t.Name]; fresh && fn != nil && len(fn.records) == 0 {
				delete(f.functions, t.Name)
			}
			if fn := f.functions[t.Name]; fn == nil || len(fn.records) > 0 {
				err := f.changeNow(ctx, t.Name, func(fn *function) error { return fn.advance(ctx, t, fresh) })
				failed = errors.Join(failed, err)
			}
		}

		for name := range f.functions {
			if exists[name] {
				continue
			}
			err := f.changeNow(ctx, name, func(fn *function) error {
				_, err := fn.cancel(ctx, &fs.Trigger{}, func(*record) bool { return true })
				return err
			})
			failed = errors.Join(failed, err)
			if err == nil {
				delete(f.functions, name)
			}
		}
		return failed
	})
}

// advance feeds a function's passes, and removes those that have ended. A scheduled pass also ends
// if the live version has other globs: its files may be the wrong ones.
func (fn *function) advance(ctx context.Context, t *fs.Trigger, thorough bool) error {
	live, _ := Scheduled(t)
	outdated, err := fn.cancel(ctx, t, func(r *record) bool { return r.Scheduled && r.Selection != live })
	for i := range outdated {
		fn.Queue.Outdated(t, &outdated[i])
	}
	if err != nil {
		return err
	}

	for _, r := range slices.Clone(fn.records) {
		if err := fn.weigh(ctx, t, &r); err != nil {
			return err
		}

		e := fn.eventsOf(r.ID)
		err := fn.review(ctx, e, thorough || r.Walked && len(e.parked) <= fn.Page)
		switch {
		case err != nil:
		case fn.wantsMore(t, &r):
			err = fn.feed(ctx, t, r.ID, fs.Accepted)
			fn.Wake()
		case r.Walked && e.len() == 0:
			err = fn.remove(ctx, r.ID, fs.Accepted)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// maxPasses limits the passes that people have begun for one function, and that are still walking.
// maxText limits their glob and their path, in bytes.
const maxPasses, maxText = 6, 4 << 10

// Start begins a pass, in one Tx with some operations, and queues its first files. An unfinished
// pass with the same Selection begins again. The latest call of Configure must have had t.
func (f *Feeder) Start(ctx context.Context, t *fs.Trigger, plan *Plan, with ...fs.Op) error {
	if !plan.Scheduled && len(plan.Over)+len(plan.After) > maxText {
		return fs.Errorf("run", fs.KindInvalid, t.Name, "the glob is longer than %d bytes; run over a part at a time", maxText)
	}
	defer f.Wake()

	next := record{Plan: *plan, Started: f.Clock()}
	return f.change(ctx, t.Name, func(fn *function) error {
		f.mu.Lock()
		renaming := registry.Renaming(f.triggers)
		f.mu.Unlock()
		if slices.Contains(renaming, t.Name) {
			return fs.Errorf("run", fs.KindUnavailable, t.Name, "the function is being renamed; try again")
		}

		var records []record
		id := uint64(min(cmp.Or(plan.Due, next.Started), next.Started))
		for _, r := range fn.records {
			next.Started = max(next.Started, r.Started+1)
			id = max(id, r.ID+1)
			if r.Selection == plan.Selection {
				next.ID = r.ID // it takes over the events that still wait
			} else if !r.Walked || len(fn.records) < maxPasses { // else only its progress is lost
				records = append(records, r)
			}
		}
		if len(records) >= maxPasses && !plan.Scheduled {
			return fs.Errorf("run", fs.KindInvalid, t.Name, "the function already has %d passes over files; "+
				"wait for one, or end it with `wakefs function cancel %s --over GLOB`", len(records), t.Name)
		}
		next.ID = cmp.Or(next.ID, id)

		earlier, err := waitingFiles(ctx, f.Meta, t.Name)
		if err != nil {
			return err
		}
		if _, err := fn.store(ctx, append(records, next), fs.Committed, with...); err != nil {
			return err
		}
		fn.eventsOf(next.ID).earlier = earlier
		fn.publish()

		for {
			err := fn.feed(ctx, t, next.ID, fs.Committed)
			if err != nil || !sched.OrdersFiles(t.Order) || fn.records[fn.index(next.ID)].Walked {
				return err
			}
		}
	})
}

// Cancel ends a function's passes with the given globs, or all if over is empty. Calls that have
// begun go on. It returns how far the passes had got.
func (f *Feeder) Cancel(ctx context.Context, t *fs.Trigger, over string) (ended []funcapi.PassProgress, err error) {
	err = f.change(ctx, t.Name, func(fn *function) (err error) {
		ended, err = fn.cancel(ctx, t, func(r *record) bool { return over == "" || r.Over == over })
		return err
	})
	return ended, err
}

// Hand moves the passes of a function to its new name, which the latest call of Configure must have
// had. The caller moves their events.
func (f *Feeder) Hand(ctx context.Context, from, to string) error {
	return f.change(ctx, from, func(old *function) error {
		if len(old.records) == 0 {
			return nil
		}
		return f.changeNow(ctx, to, func(heir *function) error {
			records := slices.Concat(heir.records, old.records)
			_, err := heir.store(ctx, records, fs.Committed, &fs.PutNote{Name: noteName(from), Old: old.note})
			delete(f.functions, from)
			delete(f.functions, to)
			if err == nil {
				old.records = nil
			}
			return err
		})
	})
}

// Progress describes a function's passes, oldest first.
func (f *Feeder) Progress(ctx context.Context, name string) ([]funcapi.PassProgress, error) {
	f.mu.Lock()
	list, known := f.progress[name]
	list = slices.Clone(list)
	f.mu.Unlock()

	if !known { // a new leader may not have read them yet
		note, err := f.Meta.Note(ctx, noteName(name))
		if err != nil {
			return nil, err
		}
		records, err := decode(name, note)
		if err != nil {
			return nil, err
		}
		for i := range records {
			list = append(list, records[i].progress(0))
		}
	}

	for i := range list {
		estimate(&list[i], time.Unix(0, f.Clock()))
	}
	return list, nil
}
