package triggers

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
	endConflict                 // something that it read has changed
	endSuspected                // it failed and its reads have changed, but a server may be the cause
	endPostponed                // it has asked for a later call, or a file of its programs is locked
	endObstacle                 // it was kept from a file that is not whole
	endNoNode                   // the nodes that have its programs are full or gone
	endNoWorker                 // no worker could be started
	endFailover                 // its node or the metadata was lost, so it may have committed
	endDone                     // it has committed
)

// A callEnd is the result of one run of a call.
type callEnd struct {
	kind endKind
	err  error // nil for endDone
	// failure is err if the function itself has failed, and otherwise nil.
	failure *functionError
	unfit   bool // with endFailover: the node is healthy, but cannot run this version
}

// endOf is the only place that tells the kind of a run's end from its error.
func endOf(err error) callEnd {
	if err == nil {
		return callEnd{kind: endDone}
	}
	if failover, ok := errors.AsType[*failoverError](err); ok {
		return callEnd{kind: endFailover, err: err, unfit: failover.unfit}
	}
	if errors.As(err, new(*worker.StartError)) {
		return callEnd{kind: endNoWorker, err: err}
	}

	switch cause := err.(type) {
	case *functionError:
		return callEnd{kind: cause.kind(), err: err, failure: cause}
	case *fs.Error: // a precondition has failed, or an operation no longer applies
		if fs.KindOf(err) != fs.KindUnavailable {
			return callEnd{kind: endConflict, err: err}
		}
	}
	return callEnd{kind: endFailure, err: err}
}

// functionError is a failure of the function itself.
type functionError struct {
	msg        string
	permanent  bool           // no retry can succeed
	retryAfter time.Duration  // if not 0, it asked to be called again after this, using no attempt
	outage     *egress.Outage // a server that was unavailable, or nil
	obstacle   *gate.Obstacle // a file that it was kept from, or nil
	conflicted bool           // something that the call read has changed since
	locked     string         // the path of a file that is in use on a mount, or ""
}

func (e *functionError) Error() string {
	if e.retryAfter > 0 {
		return fmt.Sprintf("again in %v: %s", e.retryAfter, e.msg)
	}
	return e.msg
}

func (e *functionError) kind() endKind {
	switch {
	case e.obstacle != nil:
		return endObstacle
	case e.conflicted:
		return endSuspected
	case e.retryAfter > 0:
		return endPostponed
	}
	return endFailure
}

// blamesServer reports whether a server was unavailable, and the function has not said itself when
// to try again.
func (e *functionError) blamesServer() bool {
	return e.outage != nil && !e.permanent && e.retryAfter == 0
}

// failoverError reports that another node must run the call.
type failoverError struct {
	err   error
	unfit bool // the node is healthy but cannot run this version
}

func (e *failoverError) Error() string { return e.err.Error() }

func (e *failoverError) Unwrap() error { return e.err }

// outageBehind returns the outage that may have caused a failure, or nil. No server makes a
// function exceed a budget other than wall, or crashes its worker.
func outageBehind(out *worker.Outcome, scope *egress.Scope) *egress.Outage {
	timedOut := out.Result == worker.Exceeded && exceededBudget(out.Reason) == "wall"
	if out.Result != worker.Failed && out.Result != worker.Panicked && !timedOut {
		return nil
	}

	outage := scope.Outage()
	if outage != nil {
		outage.Cause = clipTo(scope.Redactor().Redact(outage.Cause), maxURL)
	}
	return outage
}
