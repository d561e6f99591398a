package run

import (
	"fmt"
	"time"

	"github.com/wakefs/wakefs/triggers/run/egress"
	"github.com/wakefs/wakefs/triggers/run/gate"
	"github.com/wakefs/wakefs/triggers/worker"
)

// An EndKind says how one run of a call has ended.
type EndKind uint8

// The kinds. Only the first three can use up an attempt.
const (
	EndFailed    EndKind = iota // the function has failed, or its commit for an unknown reason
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
	Kind EndKind
	Err  error // nil for EndDone
	// Failure is err if the function itself has failed, and otherwise nil.
	Failure *FunctionError
	Unfit   bool // with EndFailover: the node is healthy, but cannot run this version
}

// Failed returns the end of a run whose function has failed.
func Failed(failure *FunctionError) CallEnd {
	return CallEnd{Kind: failure.kind(), Err: failure, Failure: failure}
}

// Failover returns the end of a run that another node, or a later run, must repeat.
func Failover(err error) CallEnd { return CallEnd{Kind: EndFailover, Err: &FailoverError{Err: err}} }

// unfit is Failover for a node that is healthy, but cannot run this version.
func unfit(err error) CallEnd {
	return CallEnd{Kind: EndFailover, Err: &FailoverError{Err: err, Unfit: true}, Unfit: true}
}

// FunctionError is a failure of the function itself.
type FunctionError struct {
	Msg        string
	Budget     worker.Resource // the one that it has exceeded, or ""
	Permanent  bool            // no retry can succeed
	Overlaps   bool            // see fs.StageOverlap
	Unfit      bool            // see worker.Outcome
	RetryAfter time.Duration   // if not 0, it asked to be called again after this, using no attempt
	Outage     *egress.Outage  // a server that was unavailable, or nil
	Obstacle   *gate.Obstacle  // a file that it was kept from, or nil
	conflicted bool            // something that the call read has changed since
	Locked     string          // the path of a file that is in use on a mount, or ""
}

func (e *FunctionError) Error() string {
	if e.RetryAfter > 0 {
		return fmt.Sprintf("again in %v: %s", e.RetryAfter, e.Msg)
	}
	return e.Msg
}

func (e *FunctionError) kind() EndKind {
	switch {
	case e.Obstacle != nil:
		return EndObstacle
	case e.conflicted:
		return EndSuspected
	case e.RetryAfter > 0:
		return EndPostponed
	}
	return EndFailed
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
