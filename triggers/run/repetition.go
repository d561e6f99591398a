package run

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/worker"
)

const appendsLeftOut = "what this call has appended is left out, since an earlier call has handled this content"

// judgeEffect is for a queued call that has succeeded, before its Tx is built. The dispatcher lets
// a handled file through if the earlier call has shown no effects that add up, as the one that has
// created a program's table, and under fs.Repetition.Remakes. If the effects of this call are all
// in its transaction, they can still be left out.
//
// After dropped, the call must end with a conflict, and runs again if it has other events.
func (a *attempt) judgeEffect(ctx context.Context) (dropped bool, err error) {
	a.effect = a.host.Effect()
	addsUp := a.effect >= host.MayAddUp
	if a.facts.usedNetwork || !(addsUp || a.facts.asksAgain) {
		return false, nil
	}

	handled, reason, err := a.handledEvents(ctx, addsUp)
	if err != nil || len(handled) == 0 {
		return false, err
	}
	if a.remakes() {
		a.effect = host.LooksForOwn
		a.entry.Output = appendLines(a.entry.Output, appendsLeftOut)
		return false, a.host.LeaveOutAppends()
	}

	a.entry.Error = reason
	drop := &fs.Requeue{IDs: handled, Drop: true, Skip: fs.SkipHandled, Overtaken: true, MayConsume: true}
	_, err = a.runner.o.Meta.Propose(ctx, &fs.Tx{Time: a.runner.o.Clock(), Ops: []fs.Op{drop}}, fs.Accepted)
	return true, err
}

// remakes implements fs.Ack.Remakes. The appends of a batch are also those of its other files.
func (a *attempt) remakes() bool {
	spec := a.prog.Spec
	isSingle := spec.Batch == 0 && a.call[0].Event.Step == 0 && !a.facts.asksAgain
	return a.effect == host.AlsoAppends && isSingle && len(spec.HTTP)+len(spec.TCP) == 0
}

// handledEvents returns the arrivals of the call whose contents an earlier call has handled.
func (a *attempt) handledEvents(ctx context.Context, addsUp bool) (ids []fs.InvocationID, reason string, err error) {
	for i := range a.call {
		inv := &a.call[i]
		if e := &inv.Event; e.Type != fs.EventArrive || e.Step != 0 || (e.Pass != 0 && !addsUp) {
			continue
		}

		rep, err := a.runner.o.Meta.Repetition(ctx, inv.Trigger, inv.ID, addsUp)
		if fs.KindOf(err) == fs.KindUnsupported { // the leader has release 0.10.0
			return nil, "", nil
		}
		if err != nil {
			return nil, "", err
		}
		if rep.Call != 0 {
			ids, reason = append(ids, inv.ID), rep.Text()
		}
		isReleased := (inv.Retried() && inv.Stage() == fs.StageOverlap) || inv.GivenUp()
		if rep.Overlap != nil && !isReleased && a.host.MayAddAgain(inv.Event.Path, *rep.Overlap) {
			a.overlapping = inv.Event.Path
		}
	}
	return ids, reason, nil
}

// judgeOverlap is for a run that is ready to commit, and may have added old bytes again. It runs
// the function once more on top of those changes, without the network, and discards that second
// run.
func (a *attempt) judgeOverlap(ctx context.Context) CallEnd {
	h, f := a.host, &a.facts
	if h.KeepsItsInputs() {
		second := &attempt{
			runner: a.runner, trigger: a.trigger, prog: a.prog, call: a.call, pass: a.pass, dryRun: true,
			entry: &funcapi.Entry{}, first: a.tx,
		}
		defer second.cleanUp(ctx)

		end := second.run(ctx)
		if second.facts.wasStopped() || second.facts.lostMetadata {
			return end
		}
		// A function may fail because nothing is new, as a command does that writes no result.
		hasDeclined := second.facts.outcome.Result == worker.Failed && second.host.HasReadTableOf(h)
		if end.Kind == EndDone || hasDeclined {
			addsAgain, remakes, err := h.Compare(second.host)
			f.lostErr, a.resumes = err, !remakes
			if err != nil || !addsAgain {
				return classify(f)
			}
		}
	}

	if a.runner.conflicts(ctx, a.tx.Pre, nil) { // the two runs may have seen different tables
		f.commitErr = fs.Errorf("commit", fs.KindConflict, "", "its reads conflicted with another change")
	} else {
		f.storeErr = h.RefuseOverlap(a.overlapping)
	}
	return classify(f)
}
