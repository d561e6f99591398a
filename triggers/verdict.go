package triggers

import (
	"context"
	"fmt"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/triggers/internal/gate"
	"github.com/wakefs/wakefs/triggers/internal/host"
	"github.com/wakefs/wakefs/triggers/internal/registry"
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

// A judge applies the rules. It is safe for concurrent use.
type judge struct {
	meta     fs.Meta
	stripes  *client.Stripes // only for the rules of functions, like clock
	clock    func() int64
	arrivals gate.Arrivals
}

// An action is what becomes of an event.
type action uint8

const (
	runEvent    action = iota
	forgetEvent        // it is no longer waiting
	dropEvent
	parkEvent  // until something in verdict.reads changes
	holdEvent  // as a dead letter; see dispatch/unfinished.go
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

// decide completes a verdict. behind holds the later invocations of the same call.
func (j *judge) decide(ctx context.Context, t *fs.Trigger, spec *script.Spec, v *verdict, behind []fs.Invocation) error {
	// A later event may have superseded it since it was fetched.
	hasWaited := t.Settle > 0 || v.inv.Error != "" || v.past.Since != 0
	if hasWaited && len(registry.StillWaiting(ctx, j.meta, []fs.Invocation{*v.inv})) == 0 {
		v.action = forgetEvent
		return nil
	}
	if spec.IgnoreOwn && gate.SelfCaused(v.inv) {
		v.set(dropEvent, "the function made this change itself, and has //wake:ignore own")
		return nil
	}

	if v.inv.Event.Type == fs.EventArrive {
		v.ready = spec.WantsReady(v.inv.Event.Path)
		if err := j.judgeFile(ctx, v, t.Owner, behind); err != nil || v.action != runEvent {
			return err
		}
	}
	if v.ready && v.file.Unfinished() != "" { // a person has released it
		if err := j.unmark(ctx, t, v); err != nil {
			return err
		}
	}
	if v.ready && len(spec.Needs) > 0 {
		if err := j.judgeMates(ctx, t, spec, v); err != nil || v.action != runEvent {
			return err
		}
	}
	return j.judgeObstacle(ctx, v)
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
func (j *judge) judgeFile(ctx context.Context, v *verdict, owner fs.Cred, behind []fs.Invocation) error {
	if err := v.look(ctx, j.meta, owner); err != nil {
		return err
	}
	if v.ready && v.file.Gone() {
		v.set(dropEvent, "the file is gone")
		return nil
	}

	later, err := v.successor(ctx, j.meta, &j.arrivals, behind)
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
func (j *judge) judgeMates(ctx context.Context, t *fs.Trigger, spec *script.Spec, v *verdict) error {
	h := host.New(ctx, j.meta, j.stripes, j.clock, t, nil, 0)
	defer func() { _ = h.View().Close(ctx) }() // it has no changes
	h.Confine(spec)

	scratch, done := viewAs(ctx, j.meta, t.Owner)
	defer done()

	mates := gate.Mates{
		View: gate.View{Speculation: h.View(), Outside: j.meta}, Resolve: h.Resolve, Scratch: scratch, Own: v.file.Ino,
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
func (j *judge) judgeObstacle(ctx context.Context, v *verdict) error {
	met := v.past.Met
	if met == nil {
		return nil
	}

	view, done := viewAs(ctx, j.meta, fs.Cred{})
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

// isReleased reports whether a person has retried the letter of a file's present content.
// fs.Requeue keeps the error, and a failure of the released call replaces it by another.
func isReleased(inv *fs.Invocation, f *gate.File) bool {
	return inv.Error != "" && f.HasContentOf(&inv.Event)
}

// unmark removes the mark of a released file, so that it holds up no other call. If the function's
// owner may not change the file, it is released for this function alone.
func (j *judge) unmark(ctx context.Context, t *fs.Trigger, v *verdict) error {
	tx := &fs.Tx{
		Time: j.clock(), Cred: t.Owner, Check: true, Pre: v.reads,
		Ops: []fs.Op{&fs.SetXattr{Ino: v.file.Ino, Name: fs.UnfinishedXattr, Flags: fs.XattrRemove}},
	}
	res, err := j.meta.Propose(ctx, tx, fs.Accepted)
	if fs.KindOf(err) == fs.KindAccess || fs.KindOf(err) == fs.KindPermission {
		return nil
	}
	if err != nil {
		return err
	}

	v.file.Version = res.Ops[0].Attr.Version
	v.reads = slices.Clone(v.reads)
	for i := range v.reads {
		if v.reads[i].Ino == v.file.Ino {
			v.reads[i].Version = v.file.Version
		}
	}
	return nil
}
