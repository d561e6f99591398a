package admit

import (
	"context"
	"fmt"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/dispatch/internal/sched"
	"github.com/wakefs/wakefs/triggers/run/gate"
	"github.com/wakefs/wakefs/triggers/script"
)

// This file has the rules for an arrival. The first that applies decides:
//
//	                              arrive                            ready
//	no rule selects its file      dropped                           dropped
//	its file is gone              -                                 dropped
//	a later arrival is queued     dropped, if it has met a writer   dropped
//	its file has a writer         waits                             waits
//	its file is unfinished        - (the log says so)               held for a person
//	a stage is at work on a part  -                                 waits
//	a mate is not whole           -                                 waits
//	its folder may be a late part -                                 refused
//	its content is handled once   dropped                           dropped
//	a part of its pair is used    -                                 waits
//	it is a handled file's copy   waits                             waits
//	it may have been handled      waits                             waits
//	its call has met an obstacle  waits                             waits
//
// A further step has the first and the last of these rules, and that of steps.go. If an arrival
// is dropped because its file has changed or gone, the metadata decides whether its version is lost
// (fs.Requeue.Overtaken).

// A Judge applies the rules. It is safe for concurrent use.
type Judge struct {
	Meta     fs.Meta
	Stripes  *client.Stripes // only for the rules of functions, like Clock
	Clock    func() int64
	Arrivals gate.Arrivals
}

// An action is what becomes of an event.
type action uint8

const (
	RunEvent    action = iota
	forgetEvent        // it is no longer waiting
	DropEvent
	ParkEvent    // until something in Verdict.Reads changes
	HoldEvent    // as a dead letter; see dispatch/unfinished.go
	FailEvent    // it uses up an attempt
	RetryEvent   // it cannot be judged yet
	RefuseEvent  // as a dead letter, until a person retries it
	RestartEvent // it is replaced by an event for the first step
)

// A Verdict is the decision about one invocation.
type Verdict struct {
	Inv      *fs.Invocation
	Past     sched.Wait // its latest wait
	Upstream []string   // see fs.StageQuery

	Action  action
	Reason  string          // for a person; a drop without one is not logged
	Stage   fs.Stage        // of RefuseEvent
	Skip    fs.Skip         // of DropEvent, if no other event stands for it
	Wait    wait.Reason     // of ParkEvent and RetryEvent
	Awaited sched.StageWait // of ParkEvent, if it waits for another function
	Notes   []string        // for the log of its call

	// These two are those of fs.Requeue.
	Overtaken bool
	Successor fs.InvocationID

	Unselected bool // it is dropped for the globs of the version
	// HalfWritten says that a part of its unit is unfinished, and holds up nothing.
	HalfWritten bool

	Ready    bool // its rule has `ready`
	IsUnit   bool // it is the first step for a unit
	hasMates bool // that unit is a file with its mates
	hidden   bool // the function's owner cannot look at its path
	deleted  bool // it is a postponed arrival, whose file has been deleted since
	File     gate.File
	Reads    []fs.Pre  // what the verdict depends on
	ReadIn   fs.Tenure // of the first of those
}

func (v *Verdict) set(a action, reason string) {
	v.Action = a
	v.Reason = reason
}

func (v *Verdict) refuse(stage fs.Stage, cause string) {
	v.set(RefuseEvent, cause)
	v.Stage = stage
}

func (v *Verdict) await(o *gate.Obstacle) {
	v.Action = ParkEvent
	v.Wait = o.Reason()
}

// IsOtherNameOf reports whether two verdicts are about new arrivals of one file at different paths.
func (v *Verdict) IsOtherNameOf(other Verdict) bool {
	e := &v.Inv.Event
	return v.File.Ino == other.File.Ino && e.Path != other.Inv.Event.Path && e.Pass == 0 && e.Step == 0
}

// Shown returns the invocation as its function gets it.
func (v *Verdict) Shown() fs.Invocation {
	inv := *v.Inv
	if v.Ready && !v.hidden {
		v.File.Describe(&inv.Event)
	}
	if v.deleted {
		inv.Event.Type = fs.EventRemove
	}
	return inv
}

// Decide completes a verdict. behind holds the later invocations of the same call.
func (j *Judge) Decide(ctx context.Context, t *fs.Trigger, spec *script.Spec, v *Verdict, behind []fs.Invocation) error {
	// A later event may have superseded it since it was fetched.
	hasWaited := t.Settle > 0 || v.Inv.RetryAt != 0 || v.Inv.HasFailed() || v.Past.Since != 0
	if hasWaited && len(registry.StillWaiting(ctx, j.Meta, []fs.Invocation{*v.Inv})) == 0 {
		v.Action = forgetEvent
		return nil
	}
	if spec.IgnoreOwn && gate.SelfCaused(v.Inv) {
		why := "the function made this change itself"
		if !spec.FromCommand {
			why += ", and has //wake:ignore own"
		}
		v.set(DropEvent, why)
		v.Skip = fs.SkipOwnChange
		return nil
	}

	e := &v.Inv.Event
	if !registry.Selects(t, e) {
		v.set(DropEvent, "no rule of this version selects the file; it was queued for an earlier one")
		v.Unselected, v.Skip = true, fs.SkipOutOfReach
		return nil
	}
	if e.Step > 0 {
		return j.judgeStep(ctx, t, spec, v)
	}

	isUnit := IsUnderReady(spec, e)
	if e.Type == fs.EventArrive {
		v.Ready = isUnit || e.Pass != 0 && registry.PassRule(t) != nil
		if err := j.JudgeFile(ctx, v, t.Owner, behind); err != nil || v.Action != RunEvent {
			return err
		}
	}
	if v.Ready && v.File.Unfinished() != "" { // a person has released it
		if err := j.unmark(ctx, t, v); err != nil {
			return err
		}
	}
	v.IsUnit = isUnit && (len(spec.Needs) > 0 || e.IsFolderArrival())
	v.hasMates = v.IsUnit && slices.ContainsFunc(spec.Needs, func(need string) bool { return need != "." })
	if v.IsUnit {
		if err := j.judgeUnit(ctx, t, spec, v); err != nil || v.Action != RunEvent {
			return err
		}
	}
	if e.Type == fs.EventArrive && e.Pass == 0 {
		if err := j.judgeHandled(ctx, v); err != nil || v.Action != RunEvent {
			return err
		}
	}
	if e.Pass != 0 && v.File.IsRegular() { // no further event follows if its file is replaced
		if err := j.judgeStages(ctx, v, v.File.Ino); err != nil || v.Action != RunEvent {
			return err
		}
	}
	return j.judgeObstacle(ctx, v)
}

// judgeHandled applies the rules for effects that must happen once. The commit checks them again.
func (j *Judge) judgeHandled(ctx context.Context, v *Verdict) error {
	rep, err := j.Meta.Repetition(ctx, v.Inv.Trigger, v.Inv.ID, false)
	switch {
	case err != nil:
		return err
	case rep.Call != 0 && !rep.Remakes:
		v.set(DropEvent, rep.Text())
		v.Skip, v.Overtaken = fs.SkipHandled, true // a handled file may have replaced the event's own
	case rep.Used != "":
		v.Action = ParkEvent
		v.Wait = wait.Reason{Cause: wait.UsedFile, Path: rep.Used}
	case rep.Original != 0:
		v.Action = ParkEvent
		v.Wait = wait.Reason{Cause: wait.CopiedFile, Path: v.Inv.Event.Path}
		v.Reads = append(v.Reads, fs.Pre{Ino: rep.Original})
	case rep.Doubtful:
		v.Action = ParkEvent
		v.Wait = wait.Reason{Cause: wait.DoubtfulFile, Path: v.Inv.Event.Path}
	case rep.Undecided != "":
		v.Action = RetryEvent
		v.Wait = wait.Reason{Cause: wait.Stage, Function: rep.Undecided, Path: v.Inv.Event.Path}
	}
	return nil
}

// Drop returns the operation that carries out DropEvent.
func (v *Verdict) Drop(spec *script.Spec) *fs.Requeue {
	return &fs.Requeue{
		IDs: []fs.InvocationID{v.Inv.ID}, Drop: true, Skip: v.Skip,
		Overtaken: v.Overtaken, Successor: v.Successor, MayConsume: v.Overtaken && mayConsume(spec),
		MaySend: v.Overtaken && len(spec.HTTP)+len(spec.TCP) > 0,
	}
}

// mayConsume implements fs.Requeue.MayConsume.
func mayConsume(spec *script.Spec) bool {
	for _, p := range spec.Params {
		if spec.FromCommand && p.Name == "Done" && p.Value != "" { // of `function new --done`
			return true
		}
	}
	return spec.IgnoreHandled || len(spec.HTTP)+len(spec.TCP)+len(spec.Appends) > 0
}

// IsUnderReady reports whether an event is an arrival that a rule with ready has selected.
func IsUnderReady(spec *script.Spec, e *fs.Event) bool {
	return e.Type == fs.EventArrive && (e.IsFolderArrival() || spec.WantsReady(e.Path))
}

// ViewAs opens a view with a user's rights. The caller must call done.
func ViewAs(ctx context.Context, m fs.Meta, user fs.Cred) (view gate.View, done func()) {
	view = gate.View{Speculation: m.Speculate(fs.SpeculateOptions{Cred: user}), Outside: m}
	return view, func() { _ = view.Close(ctx) } // it has no changes
}

// Look finds the file of an arrival.
func (v *Verdict) Look(ctx context.Context, m fs.Meta, owner fs.Cred) (err error) {
	view, done := ViewAs(ctx, m, owner)
	defer done()

	e := &v.Inv.Event
	if e.IsFolderArrival() {
		v.File, err = view.FindFolder(ctx, e.Path)
		v.hidden = fs.KindOf(err) == fs.KindAccess // judgeParts reports that
		if v.hidden {
			v.File, err = gate.File{Attr: fs.Attr{Ino: e.Ino, Mode: e.Mode}}, nil
		}
		v.readFrom(view.Tx())
		return err
	}
	if v.Ready {
		v.File, err = view.Find(ctx, e.Path)
		v.hidden = fs.KindOf(err) == fs.KindAccess // the call reports that, if it needs the file
	}
	if !v.Ready || v.hidden {
		v.File, err = view.Follow(ctx, e.Path, e.Ino)
	}
	v.readFrom(view.Tx())
	return err
}

// JudgeFile applies the rules about the file of an arrival.
func (j *Judge) JudgeFile(ctx context.Context, v *Verdict, owner fs.Cred, behind []fs.Invocation) error {
	if err := v.Look(ctx, j.Meta, owner); err != nil {
		return err
	}
	if v.Ready && v.File.Gone() {
		v.set(DropEvent, "the file is gone")
		v.Skip, v.Overtaken = fs.SkipOutOfReach, true

		var err error
		v.Successor, err = j.Arrivals.Later(ctx, j.Meta, v.Inv)
		return err
	}

	later, err := v.successor(ctx, j.Meta, &j.Arrivals, behind)
	switch {
	case err != nil:
		return err
	case later != 0:
		v.DropFor(later)
	case v.File.Writing && !(v.Ready && v.File.Unfinished() != ""): // else its mount has died
		v.await(v.File.Obstacle)
		v.Wait.Own = true
	case v.Ready && v.File.Unfinished() != "" && !isReleased(v.Inv, &v.File):
		v.set(HoldEvent, v.File.Unfinished())
	}
	return nil
}

// DropFor drops an arrival for which a later invocation stands. The file must have been looked at.
// The log lists a version that no call will see. There is no such version if only another part of
// the unit has changed.
func (v *Verdict) DropFor(later fs.InvocationID) {
	v.set(DropEvent, "")
	v.Overtaken, v.Successor = true, later
	if v.Ready && !v.File.IsDir() && !v.File.HasContentOf(&v.Inv.Event) {
		v.Reason = fmt.Sprintf("this version is skipped, since the file has arrived again, as invocation %d", later)
	}
}

// successor returns the invocation that stands for an arrival, or 0. The file must have been
// looked at first: by the time that it has no writer, that writer's arrival is queued.
func (v *Verdict) successor(
	ctx context.Context, m fs.Meta, queued *gate.Arrivals, behind []fs.Invocation,
) (fs.InvocationID, error) {
	mergeable := v.Ready || v.File.Writing || v.Past.ForFile
	if !mergeable {
		return 0, nil
	}

	for i := range behind {
		if !gate.Supersedes(&behind[i], v.Inv) {
			continue
		}
		if replaces, err := gate.Replaces(ctx, m, behind[i].ID, v.Inv); replaces || err != nil {
			return behind[i].ID, err
		}
	}
	if v.File.Untouched(&v.Inv.Event) && v.File.Obstacle == nil && !v.Past.ForFile {
		return 0, nil
	}
	return queued.Later(ctx, m, v.Inv)
}

// judgeObstacle keeps a call from running again while the file that has stopped it is as it was.
func (j *Judge) judgeObstacle(ctx context.Context, v *Verdict) error {
	met := v.Past.Met
	if met == nil {
		return nil
	}

	if met.Awaited != nil {
		return j.judgeStages(ctx, v, met.Ino)
	}

	view, done := ViewAs(ctx, j.Meta, fs.Cred{})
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

// judgeStages applies the rules of fs/stage.go. result is that of fs.StageQuery.
func (j *Judge) judgeStages(ctx context.Context, v *Verdict, result fs.Ino) (err error) {
	if len(v.Upstream) == 0 && !v.hasMates {
		return nil
	}

	w := &v.Awaited
	w.Waiter = v.Inv.Trigger
	w.Query = fs.StageQuery{Readers: []fs.InvocationID{v.Inv.ID}, Upstream: v.Upstream, Result: result, Except: v.Past.Except}
	if w.OpenEvent, err = j.Meta.Awaited(ctx, &w.Query); w.ID != 0 {
		v.Action, v.Wait = ParkEvent, wait.ForStage(&w.OpenEvent)
	}
	return err
}

func (v *Verdict) readFrom(tx *fs.Tx) { v.Reads, v.ReadIn = tx.Pre, tx.ReadIn }

func (v *Verdict) dependOn(reads []fs.Pre) {
	for _, read := range reads {
		if !slices.Contains(v.Reads, read) {
			v.Reads = append(v.Reads, read)
		}
	}
}

// isReleased reports whether a person has retried the letter of a file's present content.
// fs.Requeue keeps the stage, and a failure of the released call replaces it by another.
func isReleased(inv *fs.Invocation, f *gate.File) bool {
	return inv.HasFailed() && f.HasContentOf(&inv.Event)
}

// unmark removes the mark of a released file, so that it holds up no other call. If the function's
// owner may not change the file, it is released for this function alone.
func (j *Judge) unmark(ctx context.Context, t *fs.Trigger, v *Verdict) error {
	tx := &fs.Tx{
		Time: j.Clock(), Cred: t.Owner, Check: true, Pre: v.Reads, ReadIn: v.ReadIn,
		Ops: []fs.Op{&fs.SetXattr{Ino: v.File.Ino, Name: fs.UnfinishedXattr, Flags: fs.XattrRemove}},
	}
	res, err := j.Meta.Propose(ctx, tx, fs.Accepted)
	if fs.KindOf(err) == fs.KindAccess || fs.KindOf(err) == fs.KindPermission {
		return nil
	}
	if err != nil {
		return err
	}

	v.File.Version = res.Ops[0].Attr.Version
	v.Reads = slices.Clone(v.Reads)
	for i := range v.Reads {
		if v.Reads[i].Ino == v.File.Ino {
			v.Reads[i].Version = v.File.Version
		}
	}
	return nil
}
