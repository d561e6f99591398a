package run

import (
	"errors"
	"fmt"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/internal/egress"
	"github.com/wakefs/wakefs/triggers/internal/gate"
	"github.com/wakefs/wakefs/triggers/worker"
)

// An endKind says how one run of a call has ended.
type endKind uint8

// The kinds. Only the first three can use up an attempt.
const (
	endFailure   endKind = iota // of the function, or of its commit for an unknown reason
	EndConflict                 // something that it read has changed
	EndSuspected                // it failed and its reads have changed, but a server may be the cause
	EndPostponed                // it has asked for a later call, or a file of its programs is locked
	EndObstacle                 // it was kept from a file that is not whole
	EndNoNode                   // the nodes that have its programs are full or gone
	EndNoWorker                 // no worker could be started
	EndNoSpace                  // a full disk has refused its results
	EndFailover                 // its node or the metadata was lost, so it may have committed
	EndDone                     // it has committed
)

// A CallEnd is the result of one run of a call.
type CallEnd struct {
	Kind endKind
	Err  error // nil for EndDone
	// Failure is err if the function itself has failed, and otherwise nil.
	Failure *FunctionError
	Unfit   bool // with EndFailover: the node is healthy, but cannot run this version
}

// EndOf is the only place that tells the kind of a run's end from its error.
func EndOf(err error) CallEnd {
	if err == nil {
		return CallEnd{Kind: EndDone}
	}
	if failover, ok := errors.AsType[*FailoverError](err); ok {
		return CallEnd{Kind: EndFailover, Err: err, Unfit: failover.Unfit}
	}
	if errors.As(err, new(*worker.StartError)) {
		return CallEnd{Kind: EndNoWorker, Err: err}
	}

	switch cause := err.(type) {
	case *FunctionError:
		return CallEnd{Kind: cause.kind(), Err: err, Failure: cause}
	case *fs.Error: // a precondition has failed, or an operation no longer applies
		if fs.KindOf(err) == fs.KindNoSpace {
			return CallEnd{Kind: EndNoSpace, Err: causeOf(err)}
		}
		if fs.KindOf(err) != fs.KindUnavailable {
			return CallEnd{Kind: EndConflict, Err: err}
		}
	}
	return CallEnd{Kind: endFailure, Err: err}
}

// errDisksFull ends a call that has failed after the disks had refused some of its data.
var errDisksFull = fs.Errorf("call", fs.KindNoSpace, "", "the disks are full; delete files, or add a disk")

// FunctionError is a failure of the function itself.
type FunctionError struct {
	Msg        string
	Permanent  bool           // no retry can succeed
	Unfit      bool           // see worker.Outcome
	RetryAfter time.Duration  // if not 0, it asked to be called again after this, using no attempt
	Outage     *egress.Outage // a server that was unavailable, or nil
	Obstacle   *gate.Obstacle // a file that it was kept from, or nil
	conflicted bool           // something that the call read has changed since
	Locked     string         // the path of a file that is in use on a mount, or ""
}

func (e *FunctionError) Error() string {
	if e.RetryAfter > 0 {
		return fmt.Sprintf("again in %v: %s", e.RetryAfter, e.Msg)
	}
	return e.Msg
}

func (e *FunctionError) kind() endKind {
	switch {
	case e.Obstacle != nil:
		return EndObstacle
	case e.conflicted:
		return EndSuspected
	case e.RetryAfter > 0:
		return EndPostponed
	}
	return endFailure
}

// BlamesServer reports whether a server was unavailable, and the function has not said itself when
// to try again.
func (e *FunctionError) BlamesServer() bool {
	return e.Outage != nil && !e.Permanent && e.RetryAfter == 0
}

// FailoverError reports that another node must run the call.
type FailoverError struct {
	Err   error
	Unfit bool // the node is healthy but cannot run this version
}

func (e *FailoverError) Error() string { return e.Err.Error() }

func (e *FailoverError) Unwrap() error { return e.Err }

// outageBehind returns the outage that may have caused a failure, or nil. No server makes a
// function exceed a budget other than wall, or crashes its worker.
func outageBehind(out *worker.Outcome, scope *egress.Scope) *egress.Outage {
	timedOut := out.Result == worker.Exceeded && exceededBudget(out.Reason) == "wall"
	if out.Result != worker.Failed && out.Result != worker.Panicked && !timedOut {
		return nil
	}

	outage := scope.Outage()
	if outage != nil {
		outage.Cause = ClipTo(scope.Redactor().Redact(outage.Cause), maxURL)
	}
	return outage
}
