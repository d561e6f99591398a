// Package retry decides what follows a run of a call.
//
// Decide is pure: it reads no clock, no file and no queue. The dispatcher describes the call in a
// Policy and a History, and carries out the Decision. The first rule that applies decides:
//
//	the run                                        what follows              uses an attempt
//	was stopped by a person or by the leader       Return, or Canceled       no
//	has conflicted, but not too often              Repeat                    no
//	has committed                                  Done                      no
//	lacked a whole file, a node, a worker, space   Wait                      no
//	found a server unavailable, for under a day    Wait                      no
//	has failed, and its files are gone             Drop                      no
//	has asked for a later call                     Wait                      no
//	has failed for the last time                   GiveUp                    yes
//	has failed with several events                 Split                     yes
//	has failed                                     Retry                     yes
package retry

import (
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
	"github.com/wakefs/wakefs/triggers/dispatch/internal/sched"
	"github.com/wakefs/wakefs/triggers/run"
)

// A Policy is what a function's script says about its failures.
type Policy struct {
	MaxAttempts     uint32
	WaitsForServers bool // an unavailable server uses no attempt
	HasFailureCall  bool // it has //wake:failures
}

// A History describes a call up to and including the run that has just ended.
type History struct {
	Events   int    // how many the call has
	Attempts uint32 // that have failed before this call
	// GivenUpFor is the earlier failure if this is the call for it; see run.FailureOf.
	GivenUpFor string

	Repeats   int           // runs of this call before the last one
	LongRuns  int           // runs that took longer than run.LongRun
	Suspected int           // runs that ended as run.EndSuspected
	Took      time.Duration // the last run

	Outage    Outage // zero unless the last run has found a server unavailable
	Stop      Stop
	FilesGone bool // all of its files have been unlinked; see DependsOnFiles
	// OtherNodeMayRun says that the last run has lacked a program, which another node may have.
	OtherNodeMayRun bool
}

// An Outage sums up the runs of a call that have found a server unavailable.
type Outage struct {
	Tries    int
	Waited   time.Duration // since the first
	NewCause bool          // the last run has met another cause than the one before
}

// A Stop says why a call must not go on.
type Stop uint8

// The reasons.
const (
	NotStopped   Stop = iota
	StopCanceled      // by a person, who has made dead letters of its events
	StopRevoked       // its version was rolled back or undone
	StopLeader        // the dispatcher stops
)

// An Action is what becomes of a call's events.
type Action uint8

// The actions.
const (
	Done     Action = iota // the commit has acknowledged them
	Repeat                 // the call runs again at once, and keeps its slot
	Wait                   // they go back to the queue, and wait for Reason
	Return                 // they go back to the queue as they are
	Retry                  // they run again after Delay
	Split                  // likewise, in batches of BatchSize
	GiveUp                 // they get no further attempt; see Decision.Dead
	Drop                   // they are removed
	Canceled               // they are dead letters already
)

// A Decision says what follows a run. Each field is only for the actions that it names.
type Decision struct {
	Action Action
	// Error is for the function's log. With Retry, Split and GiveUp, it is also stored with the
	// events. A Wait or a Return without it is not logged.
	Error string
	// Delay is how long the events of Wait, Retry and Split stay in the queue. It is 0 for a Wait
	// that a file ends. For Repeat, it is the limit of a random pause.
	Delay time.Duration

	Stage     fs.Stage // of Retry, Split and GiveUp
	BatchSize int      // of Split

	Reason    wait.Reason // of Wait
	CountOnly bool        // of Wait: the log counts the run, but gets no entry

	Alone     bool // of Repeat: the function's other calls must end first
	Exclusive bool // of Repeat: no call of any function may start meanwhile

	// Pause is for all calls of the function. A server's Retry-After limits the client, and not one
	// request (RFC 6585).
	Pause time.Duration
}

// Dead reports whether the events become dead letters. Those that are given up under
// //wake:failures stay in the queue, for the call for their failure.
func (d *Decision) Dead() bool { return d.Action == GiveUp && d.Stage != fs.StageGivenUp }

// The errors of calls that a person has stopped.
const (
	CanceledText = "canceled by `wakefs function cancel`"
	RevokedText  = "stopped, because its version was rolled back or undone; the live version runs instead"
)

// Decide returns what follows a run.
func Decide(end run.CallEnd, p Policy, h History) Decision {
	switch {
	case h.Stop == StopRevoked:
		return Decision{Action: Return, Error: RevokedText}
	case h.Stop == StopCanceled:
		return Decision{Action: Canceled, Error: CanceledText}
	case h.Stop == StopLeader:
		return Decision{Action: Return}
	case mayRepeat(end, h):
		return repeat(h)
	}

	switch end.Kind {
	case run.EndDone:
		return done(h)
	case run.EndObstacle:
		reason := end.Failure.Obstacle.Reason()
		return Decision{Action: Wait, Reason: reason, Error: reason.Text()}
	case run.EndNoSpace:
		reason := wait.Reason{Cause: wait.Space, Detail: end.Err.Error()}
		return Decision{Action: Wait, Reason: reason, Error: reason.Text(), Delay: SpacePoll}
	case run.EndNoNode:
		return awaitCluster(wait.Reason{Cause: wait.Node})
	case run.EndFailover:
		return awaitCluster(wait.Reason{Cause: wait.Cluster, Detail: end.Err.Error()})
	case run.EndNoWorker:
		return awaitCluster(wait.Reason{Cause: wait.Worker, Detail: end.Err.Error()})
	}

	d := afterFailure(end, p, h)
	if end.Failure != nil && end.Failure.Outage != nil {
		d.Pause = end.Failure.Outage.RetryAfter
	}
	return d
}

// DependsOnFiles reports whether Decide needs History.FilesGone, which costs a request for each
// file.
func DependsOnFiles(end run.CallEnd, p Policy, h History) bool {
	h.FilesGone = true
	return Decide(end, p, h).Action == Drop
}

// Refuse returns the decision for an event that becomes a dead letter without a call.
func Refuse(stage fs.Stage, cause string) Decision {
	return Decision{Action: GiveUp, Stage: stage, Error: stage.ErrorPrefix() + cause, Delay: sched.Backoff(1)}
}

func done(h History) Decision {
	if h.GivenUpFor == "" {
		return Decision{Action: Done}
	}
	return Decision{Action: Done, Error: fs.StageGivenUp.ErrorPrefix() + h.GivenUpFor}
}
