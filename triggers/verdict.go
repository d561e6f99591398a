package triggers

import (
	"context"
	"fmt"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/internal/gate"
	"github.com/wakefs/wakefs/triggers/internal/host"
	"github.com/wakefs/wakefs/triggers/internal/sched"
	"github.com/wakefs/wakefs/triggers/internal/wait"
	"github.com/wakefs/wakefs/triggers/script"
)

// This file has the rules for an arrival. The first that applies decides:
//
//	                              arrive                            ready
//	its file is gone              -                                 dropped
//	a later arrival is queued     dropped, if it has met a writer   dropped
//	its file has a writer         waits                             waits
//	its file is unfinished        - (the log says so)               held for a person
//	a mate is not whole           -                                 waits
//	its call has met an obstacle  waits                             waits

// An action is what becomes of an event.
type action uint8

const (
	runEvent    action = iota
	forgetEvent        // it is no longer waiting
	dropEvent
	parkEvent  // until something in verdict.reads changes
	holdEvent  // as a dead letter; see unfinished.go
	failEvent  // it uses up an attempt
	retryEvent // it could not be judged
)

// A verdict is the decision about one invocation.
type verdict struct {
	inv  *fs.Invocation
	past sched.Wait // its latest wait

	action action
	reason string      // for a person; a drop without one is not logged
	wait   wait.Reason // of parkEvent and retryEvent

	ready  bool // its rule has `ready`
	hidden bool // the function's owner cannot look at its path
	file   gate.File
	reads  []fs.Pre // what the verdict depends on
}

func (v *verdict) set(a action, reason string) {
	v.action = a
	v.reason = reason
}

func (v *verdict) await(o *gate.Obstacle) {
	v.action = parkEvent
	v.wait = o.Reason()
}

// shown returns the invocation as its function gets it.
func (v *verdict) shown() fs.Invocation {
	inv := *v.inv
	if v.ready && !v.hidden {
		v.file.Describe(&inv.Event)
	}
	return inv
}

// judge completes a verdict. behind holds the later invocations of the same call.
func (d *Dispatcher) judge(ctx context.Context, t *fs.Trigger, spec *script.Spec, v *verdict, behind []fs.Invocation) error {
	// A later event may have superseded it since it was fetched.
	hasWaited := t.Settle > 0 || v.inv.Error != "" || v.past.Since != 0
	if hasWaited && len(stillWaiting(ctx, d.o.Meta, []fs.Invocation{*v.inv})) == 0 {
		v.action = forgetEvent
		return nil
	}
	if spec.IgnoreOwn && gate.SelfCaused(v.inv) {
		v.set(dropEvent, "the function made this change itself, and has //wake:ignore own")
		return nil
	}

	if v.inv.Event.Type == fs.EventArrive {
		v.ready = spec.WantsReady(v.inv.Event.Path)
		if err := v.judgeFile(ctx, d.o.Meta, &d.arrivals, t.Owner, behind); err != nil || v.action != runEvent {
			return err
		}
	}
	if v.ready && v.file.Unfinished() != "" { // a person has released it
		if err := d.unmark(ctx, t, v); err != nil {
			return err
		}
	}
	if v.ready && len(spec.Needs) > 0 {
		if err := d.judgeMates(ctx, t, spec, v); err != nil || v.action != runEvent {
			return err
		}
	}
	return d.judgeObstacle(ctx, v)
}

// viewAs opens a view with a user's rights. The caller must call done.
func viewAs(ctx context.Context, m fs.Meta, user fs.Cred) (view gate.View, done func()) {
	view = gate.View{Speculation: m.Speculate(fs.SpeculateOptions{Cred: user}), Outside: m}
	return view, func() { _ = view.Close(ctx) } // it has no changes
}

// look finds the file of an arrival.
func (v *verdict) look(ctx context.Context, m fs.Meta, owner fs.Cred) (err error) {
	view, done := viewAs(ctx, m, owner)
	defer done()

	e := &v.inv.Event
	if v.ready {
		v.file, err = view.Find(ctx, e.Path)
		v.hidden = fs.KindOf(err) == fs.KindAccess // the call reports that, if it needs the file
	}
	if !v.ready || v.hidden {
		v.file, err = view.Follow(ctx, e.Path, e.Ino)
	}
	v.reads = view.Tx().Pre
	return err
}

// judgeFile applies the rules about the file of an arrival.
func (v *verdict) judgeFile(ctx context.Context, m fs.Meta, queued *gate.Arrivals, owner fs.Cred, behind []fs.Invocation) error {
	if err := v.look(ctx, m, owner); err != nil {
		return err
	}
	if v.ready && v.file.Gone() {
		v.set(dropEvent, "the file is gone")
		return nil
	}

	later, err := v.successor(ctx, m, queued, behind)
	switch {
	case err != nil:
		return err
	case later != 0 && v.ready:
		v.set(dropEvent, fmt.Sprintf("the file has arrived again, as invocation %d", later))
	case later != 0:
		v.set(dropEvent, "")
	case v.file.Writing:
		v.await(v.file.Obstacle)
		v.wait.Own = true
	case v.ready && v.file.Unfinished() != "" && !isReleased(v.inv, &v.file):
		v.set(holdEvent, v.file.Unfinished())
	}
	return nil
}

// successor returns the invocation that stands for an arrival, or 0. The file must have been
// looked at first: by the time that it has no writer, that writer's arrival is queued.
func (v *verdict) successor(ctx context.Context, m fs.Meta, queued *gate.Arrivals, behind []fs.Invocation) (fs.InvocationID, error) {
	mergeable := v.ready || v.file.Writing || v.past.ForFile
	if !mergeable {
		return 0, nil
	}

	for i := range behind {
		if gate.Supersedes(&behind[i], v.inv) {
			return behind[i].ID, nil
		}
	}
	if v.file.Untouched(&v.inv.Event) && v.file.Obstacle == nil && !v.past.ForFile {
		return 0, nil
	}
	return queued.Later(ctx, m, v.inv)
}

// judgeMates looks for the names of //wake:needs, with the rights and the confinement of a call.
func (d *Dispatcher) judgeMates(ctx context.Context, t *fs.Trigger, spec *script.Spec, v *verdict) error {
	h := host.New(ctx, d.o.Meta, d.o.Stripes, d.o.Clock, t, nil, 0)
	defer closeView(ctx, h)
	h.Confine(spec)

	scratch, done := viewAs(ctx, d.o.Meta, t.Owner)
	defer done()

	mates := gate.Mates{
		View: gate.View{Speculation: h.View(), Outside: d.o.Meta}, Resolve: h.Resolve, Scratch: scratch, Own: v.file.Ino,
	}
	for _, p := range spec.NeedsOf(v.inv.Event.Path) {
		obstacle, err := mates.Check(ctx, p)
		if slices.Contains([]fs.Kind{fs.KindAccess, fs.KindLoop, fs.KindNameTooLong}, fs.KindOf(err)) {
			v.set(failEvent, fmt.Sprintf("cannot look for %q, which //wake:needs names: %v", p, err))
			return nil
		}
		if err != nil {
			return err
		}
		if obstacle != nil {
			v.await(obstacle)
			break
		}
	}

	v.dependOn(h.Tx().Pre)
	return nil
}

// judgeObstacle keeps a call from running again while the file that has stopped it is as it was.
func (d *Dispatcher) judgeObstacle(ctx context.Context, v *verdict) error {
	met := v.past.Met
	if met == nil {
		return nil
	}

	view, done := viewAs(ctx, d.o.Meta, fs.Cred{})
	defer done()

	f, err := view.Find(ctx, met.RealPath)
	stillThere := f.Ino == met.Ino && (f.Writing || met.Unfinished != "")
	if err != nil || f.Obstacle == nil || !stillThere {
		return err
	}

	f.Obstacle.Path = met.Path
	v.await(f.Obstacle)
	v.dependOn(view.Tx().Pre)
	return nil
}

func (v *verdict) dependOn(reads []fs.Pre) {
	for _, read := range reads {
		if !slices.Contains(v.reads, read) {
			v.reads = append(v.reads, read)
		}
	}
}
