package run

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/run/gate"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/script"
)

// An attempt is one run of a call on this node, from its host to its commit. It performs the I/O,
// and notes in its facts what has happened. It leaves every conclusion to classify.
type attempt struct {
	runner  *Runner
	trigger *fs.Trigger
	prog    *script.Program
	call    []fs.Invocation
	pass    *gate.Pass // nil unless the call is queued
	dryRun  bool       // it sends no HTTP request
	entry   *funcapi.Entry
	rerun   *rerun // nil unless judgeOverlap has asked for this run

	began   time.Time
	host    *host.Host // nil until prepare has succeeded
	live    *LiveHost
	tx      *fs.Tx      // the changes of a function that has succeeded
	effect  host.Effect // of those changes, if the call is queued
	facts   facts
	overlap overlap
	resumes bool // see fs.Ack.Resumes
	// keepsData says that cleanUp must not delete the stripes that the run has written.
	keepsData bool

	// The host's goroutines set these two, for the facts of the same names.
	waited, fullDisks atomic.Bool
}

// run calls the function in a new transaction. With EndDone, a.tx is ready to be committed.
func (a *attempt) run(ctx context.Context) CallEnd {
	e, f := a.entry, &a.facts
	a.began = time.Now()
	e.Effects, e.Wrote, e.Again, e.Rejected = nil, nil, false, nil // clear the previous run
	e.Postponed = nil

	f.aborted = a.prepare(ctx)
	if f.aborted != nil {
		return classify(f)
	}

	if a.rerun != nil {
		if err := a.host.Rerun(a.rerun.after, a.rerun.files); err != nil { // a commit would fail too
			f.aborted = fs.E("call", fs.KindConflict, "", err)
			return classify(f)
		}
	}

	a.invoke(ctx)
	a.collect(ctx)

	switch out := f.verdict(); {
	case f.wasStopped():
	case out.Failed():
		a.examineFailure(ctx)
	case a.rerun == nil:
		a.store(ctx)
	}
	return classify(f)
}

// invoke runs the function in a worker. If the call is queued, it ends with a conflict as soon as
// it is found unable to commit.
func (a *attempt) invoke(ctx context.Context) {
	if a.live.id != 0 { // previews and trials have no invocation
		var stop func()
		ctx, stop = a.runner.follow(ctx, a.live, a.call)
		defer stop()
	}

	number := int(a.call[0].Attempt) + 1
	out, err := a.runner.o.Pool.InvokeBatch(ctx, a.prog, eventsOf(a.call), number, budgetOf(&a.trigger.Budget), a.live)
	if (err != nil || out.Failed()) && context.Cause(ctx) == errOvertaken {
		err = fs.E("call", fs.KindConflict, "", errOvertaken)
	}
	a.facts.outcome, a.facts.aborted = out, err
}

// collect notes what the host has observed during the run, and completes the log entry.
func (a *attempt) collect(ctx context.Context) {
	h, f := a.host, &a.facts
	problems, err := a.runner.storeProblems(ctx, a.trigger, a.live.ownProblems)
	f.aborted = cmp.Or(f.aborted, err)

	f.spec, f.dryRun, f.isFailureCall = a.prog.Spec, a.dryRun, a.live.failure != ""
	f.asksAgain = h.AsksAgain()
	f.rejected, f.misuse = a.live.rejections.state()
	if _, misuse := a.live.postponements.result(); misuse != nil {
		f.misuse = misuse
	}
	if f.aborted == nil {
		h.RecheckUnit()
	}
	f.obstacle, f.claimErr = h.Obstacle(), h.RefusedClaim()
	f.usedNetwork, f.outage = len(h.Requests()) > 0 || len(h.Connections()) > 0, h.Outage()
	f.outcome.Output += a.overlookedRefusal()

	v := h.Redactor()
	f.redact(v)
	f.outcome.Output = appendLines(f.outcome.Output, problems)
	NoteOutcome(a.entry, &f.outcome)
	noteHTTP(a.entry, h.Requests(), v)
	noteTCP(a.entry, h.Connections(), v)
}

// examineCluster notes what the disks and the leader have done to the run. Host.Tx or Host.Fold
// must have been called, because only they fetch the leader's refusal.
func (a *attempt) examineCluster() {
	f, view := &a.facts, a.host.View()
	f.waited, f.fullDisks = a.waited.Load(), a.fullDisks.Load()

	f.txErr = view.TxErr()
	if monitored, ok := view.(*monitoredView); ok {
		f.lostMetadata, f.remote = monitored.lost, monitored.remote
	}
}

// examineFailure looks for causes of a failure that lie outside the function.
func (a *attempt) examineFailure(ctx context.Context) {
	f, tx := &a.facts, a.host.Tx()
	a.examineCluster()
	f.changedSinceGate = !a.pass.Covers(tx)
	f.advice = a.advice(tx.Pre)

	// The check costs a request, and counts as a conflict towards the function's read view.
	if !a.dryRun && a.entry.Conflicts < MaxConflicts && dependsOnReads(*f) {
		f.changedReads = a.runner.conflicts(ctx, tx.Pre, tx.Chain)
	}
}

// store writes the data of a function that has succeeded to the disks, and builds a.tx.
func (a *attempt) store(ctx context.Context) {
	h, e, f := a.host, a.entry, &a.facts
	if a.pass != nil {
		dropped, err := a.judgeEffect(ctx)
		if dropped || err != nil {
			f.lostErr, f.commitErr = err, fs.Errorf("commit", fs.KindConflict, "", "another call has handled its file")
			return
		}
	}

	a.tx, f.storeErr = h.Fold(ctx)
	a.examineCluster()
	f.changedSinceGate = f.storeErr == nil && !a.pass.Covers(a.tx)
	if classify(f).Kind != EndDone {
		return
	}

	f.lostErr = h.CheckStored(ctx, a.tx)
	if f.lostErr != nil {
		a.keepsData = true // the sweep finds the rest of its shards
		return
	}

	v := h.Redactor()
	e.Effects, e.Wrote, e.Again = effects(a.tx), h.Wrote(v.Redact), f.asksAgain
	e.Rejected = a.live.rejections.list(a.prog.Spec)
	e.Output = appendLines(e.Output, v.Redact(h.Remark()))
	a.notePostponed()
	for i := range e.Effects {
		e.Effects[i] = v.Redact(e.Effects[i])
	}
}

// commit proposes the changes of a run that has succeeded, together with its acknowledgements.
func (a *attempt) commit(ctx context.Context) CallEnd {
	h, f := a.host, &a.facts
	a.tx.Time = a.runner.o.Clock()
	if a.pass != nil {
		a.acknowledge()
	}
	f.lostErr = h.Seal(ctx, a.tx)
	if f.lostErr != nil {
		return classify(f)
	}

	release, err := h.LockClaims(ctx)
	defer release()
	if err != nil {
		f.claimErr = err
		return classify(f)
	}

	f.commitErr = a.propose(ctx)
	// An undecided Tx may still commit. If it does not, the sweep deletes its stripes.
	a.keepsData = f.commitErr == nil || fs.Undecided(f.commitErr)
	return classify(f)
}

// acknowledge adds an fs.Ack for each event of the call to its Tx.
func (a *attempt) acknowledge() {
	tx, e, spec := a.tx, a.entry, a.prog.Spec
	if a.call[0].Event.Step > 0 { // its input must not change, whether it has read that or not
		tx.Pre = append(tx.Pre, a.pass.Judged...)
	}

	reasons := reasonsOf(e)
	for i := range a.call {
		inv := &a.call[i]
		op := &fs.Ack{ID: inv.ID, Attempt: inv.Attempt, Version: spec.Version, NoUndo: spec.NoHistory}
		op.Step, op.Again = inv.Event.Step, e.Again || e.Postponed.Has(inv.ID)
		op.HalfWritten = slices.Contains(a.pass.HalfWritten, inv.ID)
		op.AddsUp, op.Remakes = a.effect >= host.AlsoAppends || a.facts.usedNetwork, a.remakes()
		op.Resumes = a.resumes
		op.Certain = a.effect == host.Repeats && len(spec.Run) == 0 && spec.Image == nil
		if i == 0 {
			op.Report = ReportOf(e) // covers the whole call
			op.Sources = a.host.Sources()
		}
		op.Report.Error = reasons[inv.ID]
		tx.Ops = append(tx.Ops, op)
	}
}

// maxRebases bounds how often a transaction is proposed again, while harmless changes keep coming.
const maxRebases = 5

// propose sends the Tx to the leader. A short call is simply repeated after any conflict, but a
// long one is spared the harmless ones.
func (a *attempt) propose(ctx context.Context) error {
	meta, long := a.runner.o.Meta, time.Since(a.began) > LongRun

	// Accepted is enough: the event stays queued until the commit, and a crash keeps both the
	// changes and the Ack, or neither.
	tx := a.tx
	_, err := meta.Propose(ctx, tx, fs.Accepted)
	if a.facts.usedNetwork && fs.KindOf(err) == fs.KindConflict {
		tx = cmp.Or(a.runner.overRenames(ctx, a.prog.Spec, a.call, tx), tx)
		if tx != a.tx && !a.runner.conflicts(ctx, tx.Pre, nil) {
			_, err = meta.Propose(ctx, tx, fs.Accepted)
		}
	}
	for i := 0; long && i < maxRebases && fs.KindOf(err) == fs.KindConflict; i++ {
		next := a.host.Rebase(ctx, meta, tx)
		if next == nil {
			break
		}
		// As in Overtaken, only the first failure counts towards a read view.
		if !a.runner.conflicts(ctx, next.Pre, nil) {
			_, err = meta.Propose(ctx, next, fs.Accepted)
		}
	}
	return err
}

// cleanUp ends the transaction, and deletes the data that no commit can refer to.
func (a *attempt) cleanUp(ctx context.Context) {
	if a.host == nil {
		return
	}

	if !a.keepsData {
		a.host.Abandon(context.WithoutCancel(ctx))
	}
	CloseView(ctx, a.host)
}
