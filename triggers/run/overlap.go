package run

import (
	"context"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/worker"
)

// A call with an fs.Overlap gets bytes that an earlier call has added to some table. Nothing in one
// run tells a function that adds them again from one that skips or replaces them. Further runs do,
// which have no network and are discarded:
//
//  1. A second run on top of the first has only old bytes, so it must leave the table as it is.
//  2. A function that only knows which whole deliveries it has seen passes that test. So each file
//     with old bytes gets one more line, and the second run is repeated. It must leave the same
//     table as a direct run, which has the longer files too, but not the changes of the first.

// A rerun describes a further run.
type rerun struct {
	after *fs.Tx // the changes of the first run; nil for the direct run
	more  host.Additions
}

// An overlapVerdict is what the further runs have shown.
type overlapVerdict int

const (
	addsAgain overlapVerdict = iota
	addsOnce
	refusesLine // the function has failed on the added line, or rejected its file
)

// noteOverlap notes an arrival whose old bytes the run may have added again.
func (a *attempt) noteOverlap(e *fs.Event, old fs.Overlap) {
	a.overlapping = e.Path
	if len(old) == 0 {
		old = fs.Overlap{e.Ino}
	}
	a.oldFiles = append(a.oldFiles, old...)
}

// judgeOverlap is for a run that is ready to commit, and may have added old bytes again. The call
// fails unless the further runs show that it has not.
func (a *attempt) judgeOverlap(ctx context.Context) CallEnd {
	h, f := a.host, &a.facts
	if h.KeepsItsInputs() {
		verdict, stopped := a.compareRuns(ctx, nil)
		if verdict == addsOnce && f.lostErr == nil {
			verdict, stopped = a.compareLongerRuns(ctx)
		}
		if stopped != nil {
			return *stopped
		}
		if verdict == addsOnce || f.lostErr != nil {
			return classify(f)
		}
	}

	if a.runner.conflicts(ctx, a.tx.Pre, nil) { // the runs may have seen different tables
		f.commitErr = fs.Errorf("commit", fs.KindConflict, "", "its reads conflicted with another change")
	} else {
		f.storeErr = h.RefuseOverlap(a.overlapping)
	}
	return classify(f)
}

// compareLongerRuns is compareRuns with a line that the function takes.
func (a *attempt) compareLongerRuns(ctx context.Context) (verdict overlapVerdict, stopped *CallEnd) {
	more, err := a.host.LastLines(a.oldFiles)
	if a.facts.lostErr = err; len(more) == 0 {
		return addsOnce, nil
	}

	verdict, stopped = a.compareRuns(ctx, more)
	if verdict == refusesLine { // as in JSON, or because its key is taken
		return a.compareRuns(ctx, more.EmptyLines())
	}
	return verdict, stopped
}

// compareRuns makes the further runs. stopped is the end of one that the node has cut short.
func (a *attempt) compareRuns(ctx context.Context, more host.Additions) (verdict overlapVerdict, stopped *CallEnd) {
	direct := a
	if len(more) > 0 {
		direct = a.again(rerun{more: more})
		defer direct.cleanUp(ctx)
		if end := direct.run(ctx); direct.facts.wasCutShort() {
			return addsAgain, &end
		} else if end.Kind != EndDone || !direct.host.HasWrittenTableOf(a.host) {
			return refusesLine, nil
		}
	}

	second := a.again(rerun{after: a.tx, more: more})
	defer second.cleanUp(ctx)
	end := second.run(ctx)
	if second.facts.wasCutShort() {
		return addsAgain, &end
	}
	// A function may fail because nothing is new, as a command does that writes no result.
	hasDeclined := second.facts.outcome.Result == worker.Failed && second.host.HasReadTableOf(a.host)
	if end.Kind != EndDone && !hasDeclined {
		return addsAgain, nil
	}

	again, err := a.host.AddsAgain(direct.host, second.host)
	a.facts.lostErr, a.resumes = err, !direct.host.Remakes(second.host)
	if again {
		return addsAgain, nil
	}
	return addsOnce, nil
}

// again returns an attempt for a further run of the call.
func (a *attempt) again(r rerun) *attempt {
	call := slices.Clone(a.call)
	for i := range call {
		call[i].Event.Size += int64(len(r.more[call[i].Event.Ino]))
	}
	return &attempt{
		runner: a.runner, trigger: a.trigger, prog: a.prog, call: call, pass: a.pass, dryRun: true,
		entry: &funcapi.Entry{}, rerun: &r,
	}
}

// wasCutShort reports whether a further run says nothing about the function.
func (f *facts) wasCutShort() bool { return f.wasStopped() || f.lostMetadata }
