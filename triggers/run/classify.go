package run

import (
	"errors"
	"fmt"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/run/egress"
	"github.com/wakefs/wakefs/triggers/run/gate"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/worker"
)

// facts is what is known about one run of a call. An attempt fills in the groups from top to
// bottom, as far as it gets. The zero value of a field means that nothing of its kind has happened.
type facts struct {
	spec          *script.Spec
	dryRun        bool
	isFailureCall bool // see FailureOf

	// The worker and the host report these.
	aborted     error // the function has not run to its end, or its problems could not be stored
	outcome     worker.Outcome
	obstacle    *gate.Obstacle // a file that the function was kept from, because it is not whole
	claimErr    error          // a file that its programs write could not be locked
	asksAgain   bool           // it has called c.Again
	rejected    bool           // it has called c.Reject
	misuse      error          // an error of c.Reject or c.Postpone, which it may have ignored
	usedNetwork bool
	outage      *egress.Outage // a server that was unavailable

	// These are looked up unless the run was stopped.
	txErr            error // the leader has ended the transaction
	remote           bool  // the leader is on another node
	lostMetadata     bool  // a request to the leader has failed
	waited           bool  // the run had to wait for unreachable nodes
	fullDisks        bool  // a full disk has refused some of its data
	changedSinceGate bool  // it has not seen the files as they were admitted

	// These are only for a function that has failed.
	advice       string // lines to add to the reason
	changedReads bool   // something that it has read has changed since; see dependsOnReads

	// These are only for a function that has succeeded.
	storeErr  error // the disks have not taken its data
	lostErr   error // its data or its transaction was lost before the commit
	commitErr error
}

// claimRetry is how long a call is postponed if one of its files is in use.
const claimRetry = 5 * time.Second

var (
	// errChangedSinceGate is the conflict of a call that has not seen the files that were admitted.
	errChangedSinceGate = fs.Errorf("call", fs.KindConflict, "", "one of its files has changed as it began")
	// errDisksFull ends a call that has failed after the disks had refused some of its data.
	errDisksFull = errors.New("the disks are full; delete files, or add a disk")
)

// classify returns how a run has ended. It is EndDone as long as no fact speaks against a commit.
// Here and in the functions below, the first case that applies decides.
func classify(f *facts) CallEnd {
	switch out := f.verdict(); {
	case f.aborted != nil:
		return endOfError(f.aborted)
	case f.obstacle != nil:
		return Failed(&FunctionError{Msg: f.obstacle.Reason().Text(), RetryAfter: claimRetry, Obstacle: f.obstacle})
	case f.claimErr != nil:
		return endOfClaim(f.claimErr)
	case out.Failed():
		return f.endOfFailure(&out)
	}
	return f.endOfSuccess()
}

// wasStopped reports whether the node has stopped the run, so that the function's outcome does not
// count.
func (f *facts) wasStopped() bool { return f.aborted != nil || f.obstacle != nil || f.claimErr != nil }

// dependsOnReads reports whether changedReads would alter the end of a run.
func dependsOnReads(f facts) bool {
	unchanged := classify(&f).Kind
	f.changedReads = true
	return classify(&f).Kind != unchanged
}

// verdict returns the worker's outcome, or a failure if the function has broken a rule of package
// wake. A function that has ignored an error would otherwise leave its file as done.
func (f *facts) verdict() worker.Outcome {
	out := f.outcome
	fail := func(permanent bool, reason string) {
		out.Result, out.Permanent, out.RetryAfter, out.Reason = worker.Failed, permanent, 0, reason
		out.Budget = ""
	}

	switch {
	case f.misuse != nil:
		fail(true, f.misuse.Error())
	case out.Failed():
	case f.asksAgain && f.spec.Batch > 0:
		fail(true, "c.Again continues a single event, so it needs Handle instead of //wake:batch and HandleBatch, "+
			"which has c.Postpone")
	case f.asksAgain && f.isFailureCall:
		fail(false, "c.Again cannot continue an event that has failed for good")
	case f.asksAgain && f.rejected:
		fail(true, "c.Reject ends an event and c.Again continues it, so a call cannot use both; reject in the last step")
	}
	return out
}

// endOfFailure blames a failure on the function, unless the cluster or another writer may have
// caused it.
func (f *facts) endOfFailure(out *worker.Outcome) CallEnd {
	if end, refused := f.endOfRefusal(); refused {
		return end
	}

	failure := &FunctionError{
		Msg: out.Reason + f.advice, Budget: out.Budget,
		Permanent: out.Permanent, Unfit: out.Unfit, RetryAfter: out.RetryAfter,
	}

	// No server and no writer makes a function exceed a budget other than wall, or crashes its worker.
	sawError := out.Result == worker.Failed || out.Result == worker.Panicked
	if sawError || out.Budget == worker.Wall {
		failure.Outage = f.outage
	}
	// A listed file can be gone when it is opened. But a server needs time, whatever has changed.
	awaitsServer := f.usedNetwork && (f.outage != nil || out.RetryAfter > 0)
	conflicted := f.changedReads && sawError && !awaitsServer

	switch {
	case f.lostMetadata:
		return Failover(fmt.Errorf("the metadata service did not respond: %w", failure))
	case f.fullDisks && !f.dryRun:
		return CallEnd{Kind: EndNoSpace, Err: errDisksFull}
	case f.waited && !f.dryRun: // the wait has probably used up its wall budget
		return Failover(fmt.Errorf("it had to wait for unreachable nodes: %w", failure))
	case f.changedSinceGate:
		return CallEnd{Kind: EndConflict, Err: errChangedSinceGate}
	case conflicted && !f.usedNetwork:
		err := fs.Errorf("call", fs.KindConflict, "", "its reads conflicted with another change: %w", failure)
		return CallEnd{Kind: EndConflict, Err: err}
	}

	failure.conflicted = conflicted // a server may be the cause just as well
	return Failed(failure)
}

// endOfSuccess returns the end of a run whose function has succeeded.
func (f *facts) endOfSuccess() CallEnd {
	if f.storeErr != nil {
		return f.endOfStoreError()
	}
	if end, refused := f.endOfRefusal(); refused {
		return end
	}
	if end, tooLarge := f.endOfOversize(f.commitErr); tooLarge {
		return end
	}

	switch {
	case f.changedSinceGate:
		return CallEnd{Kind: EndConflict, Err: errChangedSinceGate}
	case f.lostErr != nil:
		return Failover(f.lostErr)
	case f.commitErr != nil:
		return endOfError(f.commitErr)
	}
	return CallEnd{Kind: EndDone}
}

func (f *facts) endOfStoreError() CallEnd {
	if end, refused := f.endOfRefusal(); refused {
		return end
	}

	err := fmt.Errorf("cannot store its results: %w", f.storeErr)
	unsafe, isUnsafe := errors.AsType[*host.UnsafeError](f.storeErr)
	switch {
	case isUnsafe && f.changedSinceGate:
		return CallEnd{Kind: EndConflict, Err: errChangedSinceGate}
	case isUnsafe:
		return Failed(&FunctionError{Msg: unsafe.Error(), Permanent: true, Overlaps: unsafe.Overlaps})
	case f.lostMetadata:
		return Failover(err)
	case f.fullDisks && !f.dryRun:
		return CallEnd{Kind: EndNoSpace, Err: errDisksFull}
	case f.waited:
		return Failover(err)
	}
	return Failed(&FunctionError{Msg: err.Error()})
}

func endOfClaim(err error) CallEnd {
	if inUse, ok := errors.AsType[*host.InUseError](err); ok {
		return Failed(&FunctionError{Msg: err.Error(), RetryAfter: claimRetry, Locked: inUse.Path})
	}
	return Failover(err)
}

// endOfError returns the end of a run that the node, the pool or the leader has ended with an
// error.
func endOfError(err error) CallEnd {
	if failover, ok := errors.AsType[*FailoverError](err); ok {
		return CallEnd{Kind: EndFailover, Err: err, Unfit: failover.Unfit}
	}
	if errors.As(err, new(*worker.StartError)) {
		return CallEnd{Kind: EndNoWorker, Err: err}
	}

	switch cause := err.(type) {
	case *FunctionError:
		return Failed(cause)
	case *fs.Error: // a precondition has failed, or an operation no longer applies
		if fs.KindOf(err) == fs.KindNoSpace {
			return CallEnd{Kind: EndNoSpace, Err: causeOf(err)}
		}
		if fs.KindOf(err) != fs.KindUnavailable {
			return CallEnd{Kind: EndConflict, Err: err}
		}
	}
	return CallEnd{Kind: EndFailed, Err: err}
}
