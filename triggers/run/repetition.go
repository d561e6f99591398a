package run

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/run/host"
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
			a.overlap.add(&inv.Event, &rep)
		}
	}
	return ids, reason, nil
}
