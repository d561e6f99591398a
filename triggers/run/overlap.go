package run

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/worker"
)

// A call with an fs.Overlap gets bytes that an earlier call has added to some table. Nothing in one
// run tells a function that adds them again from one that skips or replaces them. Further runs do,
// which have no network and are discarded. The call must pass three tests:
//
//  1. A second run on top of the first has only old bytes, so it must leave the table as it is.
//  2. A function that only knows which whole deliveries it has seen passes that. So each file with
//     old bytes gets one more line, and the second run is repeated. It must leave the same table as
//     a direct run, which has the longer files too, but not the changes of the first. The same goes
//     for a folder that lacks an old file, since a function may only know the set of names.
//  3. A function whose position is new or lost passes both. So a direct run on the bytes that the
//     earlier call has had must leave the table as it was. If those bytes are not known, the same
//     version of the function must have made that call.
//
// A log is no table if it gets as many lines when the files have no rows.

// An overlap has the arrivals of a run whose old bytes it may have added again.
type overlap struct {
	path  string // of one of them; empty if there is none
	files []fs.Ino
	sizes map[fs.Ino]int64 // see fs.Repetition.OldSize
	// ofOtherVersion is the path of one with fs.Repetition.OtherVersion, or empty.
	ofOtherVersion string
	// asRead keeps the call's files from growing between its runs.
	asRead host.Resizes
}

func (o *overlap) add(e *fs.Event, rep *fs.Repetition) {
	o.path, o.files = e.Path, append(o.files, *rep.Overlap...)
	if len(*rep.Overlap) == 0 {
		o.files = append(o.files, e.Ino)
	}

	if o.sizes == nil {
		o.sizes = map[fs.Ino]int64{}
	}
	if rep.OldSize > 0 {
		o.sizes[e.Ino] = rep.OldSize
	}
	if rep.OtherVersion {
		o.ofOtherVersion = e.Path
	}
}

// A rerun describes a further run.
type rerun struct {
	after *fs.Tx // the changes of the first run; nil for a direct run
	files host.Resizes
}

// A cutShort is the end of a further run that says nothing about the function.
type cutShort struct{ end CallEnd }

func (*cutShort) Error() string { return "a further run was cut short" }

// errLineRefused says that a function has failed on an added line, or has passed over its file.
var errLineRefused = errors.New("the function does not take the added line")

// judgeOverlap is for a run that is ready to commit, and may have added old bytes again. The call
// fails unless the further runs show that it has not.
func (a *attempt) judgeOverlap(ctx context.Context) CallEnd {
	f := &a.facts
	isSafe, err := a.addsOnce(ctx)
	if cut, ok := errors.AsType[*cutShort](err); ok {
		return cut.end
	}

	switch {
	case isSafe && err == nil && a.mayHaveNewPosition():
		f.storeErr = a.host.RefuseOtherVersion(a.overlap.ofOtherVersion)
	case err != nil || isSafe:
		f.lostErr = err
	case a.runner.conflicts(ctx, a.tx.Pre, nil), a.runner.conflicts(ctx, a.host.OutputsAsRead(), nil):
		// The runs may have seen different tables.
		f.commitErr = fs.Errorf("commit", fs.KindConflict, "", "its reads conflicted with another change")
	default:
		f.storeErr = a.host.RefuseOverlap(a.overlap.path)
	}
	return classify(f)
}

func (a *attempt) addsOnce(ctx context.Context) (passed bool, err error) {
	if !a.host.KeepsItsInputs() {
		return false, nil
	}

	files := slices.Clone(a.overlap.files)
	for i := range a.call {
		files = append(files, a.call[i].Event.Ino)
	}
	if a.overlap.asRead, err = a.host.AsRead(files); err != nil {
		return false, err
	}
	if passed, err = a.onlyLogsCalls(ctx); passed || err != nil {
		return passed, err
	}

	if passed, err = a.agreesWithSecondRun(ctx, nil); passed {
		passed, err = a.knowsRows(ctx)
	}
	if passed {
		passed, err = a.knowsParts(ctx)
	}
	if passed {
		passed, err = a.knowsEarlierCall(ctx)
	}
	return passed, err
}

// onlyLogsCalls reports whether the call's tables are logs that do not grow with its files.
func (a *attempt) onlyLogsCalls(ctx context.Context) (bool, error) {
	if !a.host.HasOnlyLogs() {
		return false, nil
	}
	files, err := a.host.WithoutRows(a.overlap.files)
	if len(files) == 0 {
		return false, err
	}

	direct := a.again(rerun{files: files})
	defer direct.cleanUp(ctx)
	if isDone, err := direct.runAgain(ctx); !isDone {
		return false, err
	}
	return a.host.LogsAsManyLines(direct.host)
}

// knowsRows is test 2. A repeated line may break a format such as JSON, or a table's key.
func (a *attempt) knowsRows(ctx context.Context) (bool, error) {
	for _, lengthen := range []func([]fs.Ino) (host.Resizes, error){a.host.WithLastLineRepeated, a.host.WithEmptyLine} {
		files, err := lengthen(a.overlap.files)
		if len(files) == 0 {
			return err == nil, err
		}
		if passed, err := a.agreesWithSecondRun(ctx, files); err != errLineRefused {
			return passed, err
		}
	}
	return false, nil
}

// knowsParts is test 2 for a folder. A function that fails without the file has added nothing.
func (a *attempt) knowsParts(ctx context.Context) (bool, error) {
	parts := slices.DeleteFunc(slices.Clone(a.overlap.files), func(ino fs.Ino) bool {
		return slices.ContainsFunc(a.call, func(inv fs.Invocation) bool { return inv.Event.Ino == ino })
	})
	files := a.overlap.asRead.WithoutLargest(parts)
	if len(files) == 0 {
		return true, nil
	}

	direct, second := a.again(rerun{files: files}), a.again(rerun{after: a.tx, files: files})
	defer direct.cleanUp(ctx)
	defer second.cleanUp(ctx)
	for _, run := range []*attempt{second, direct} {
		if isDone, err := run.runAgain(ctx); !isDone {
			return err == nil, err
		}
	}
	addsAgain, err := a.host.AddsAgain(direct.host, second.host)
	return !addsAgain && err == nil, err
}

// agreesWithSecondRun is test 1, or with longer files test 2.
func (a *attempt) agreesWithSecondRun(ctx context.Context, files host.Resizes) (bool, error) {
	direct := a
	if len(files) > 0 {
		direct = a.again(rerun{files: files})
		defer direct.cleanUp(ctx)
		if isDone, err := direct.runAgain(ctx); !isDone || !direct.host.HasWrittenTableOf(a.host) {
			return false, cmp.Or(err, errLineRefused)
		}
	}

	second := a.again(rerun{after: a.tx, files: files})
	defer second.cleanUp(ctx)
	isDone, err := second.runAgain(ctx)
	if err != nil {
		return false, err
	}
	// A function may fail because nothing is new, as a command does that writes no result.
	hasDeclined := second.facts.outcome.Result == worker.Failed && second.host.HasReadTableOf(a.host)
	if !isDone && !hasDeclined {
		return false, nil
	}

	a.resumes = !direct.host.Remakes(second.host)
	addsAgain, err := a.host.AddsAgain(direct.host, second.host)
	return !addsAgain && err == nil, err
}

// knowsEarlierCall is test 3. A function that keeps nothing but its table has no position to lose.
func (a *attempt) knowsEarlierCall(ctx context.Context) (bool, error) {
	files, err := a.host.WithSizes(a.overlap.sizes)
	if len(files) == 0 || !a.host.KeepsMoreThanATable() {
		return err == nil, err
	}

	direct, before := a.again(rerun{files: files}), a.again(rerun{})
	defer direct.cleanUp(ctx)
	defer before.cleanUp(ctx)
	if isDone, err := direct.runAgain(ctx); !isDone { // such a run changes nothing
		return err == nil, err
	}
	if err := before.prepare(ctx); err != nil {
		return false, &cutShort{endOfError(err)}
	}
	return direct.host.KeepsTablesOf(a.host, before.host)
}

// mayHaveNewPosition is test 3 for old bytes that no run can be given.
func (a *attempt) mayHaveNewPosition() bool {
	return a.overlap.ofOtherVersion != "" && a.host.KeepsMoreThanATable()
}

// again returns an attempt for a further run of the call.
func (a *attempt) again(r rerun) *attempt {
	call := slices.Clone(a.call)
	for i := range call {
		if file, ok := r.files[call[i].Event.Ino]; ok {
			call[i].Event.Size = file.Size()
		}
	}

	files := maps.Clone(a.overlap.asRead)
	maps.Copy(files, r.files)
	r.files = files
	return &attempt{
		runner: a.runner, trigger: a.trigger, prog: a.prog, call: call, pass: a.pass, dryRun: true,
		entry: &funcapi.Entry{}, rerun: &r,
	}
}

// runAgain makes a further run. The error is a *cutShort.
func (a *attempt) runAgain(ctx context.Context) (isDone bool, err error) {
	end := a.run(ctx)
	if a.facts.wasStopped() || a.facts.lostMetadata {
		return false, &cutShort{end}
	}
	return end.Kind == EndDone, nil
}
