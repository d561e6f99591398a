package retry

import (
	"fmt"
	"math"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/dispatch/internal/sched"
	"github.com/wakefs/wakefs/triggers/run"
)

// afterFailure decides about a run whose function or commit has failed.
func afterFailure(end run.CallEnd, p Policy, h History) Decision {
	text := end.Err.Error()

	// This comes before the rule for files that are gone, which the function may not need.
	if f := end.Failure; f != nil && p.WaitsForServers && f.BlamesServer() {
		if h.Outage.Waited < sched.MaxOutage {
			return awaitServer(f, h)
		}
		text += fmt.Sprintf("\nit has waited for %.0f hours, and %s", h.Outage.Waited.Hours(), f.Outage.Cause)
	}

	switch {
	case h.FilesGone: // they were removed, or replaced by files that have their own events
		return Decision{Action: Drop, Error: "the file is gone: " + text}
	case end.Kind == run.EndPostponed:
		return postpone(end.Failure, h)
	case end.Kind == run.EndConflict:
		text = fmt.Sprintf("it ran %d times, and each time its reads conflicted with another change: %s", h.Repeats+1, text)
	}
	return useAttempt(end, p, h, text)
}

// useAttempt decides about a failure that counts as an attempt.
func useAttempt(end run.CallEnd, p Policy, h History, text string) Decision {
	failed := h.Attempts + 1
	// A batch is split all the same: the cause may be its size, or only one of its events.
	isPermanent := end.Failure != nil && end.Failure.Permanent && h.Events == 1
	isLast := isPermanent || failed >= p.MaxAttempts
	// If the function lacks something for its sandbox, its file is not at fault.
	hasFailureCall := p.HasFailureCall && (end.Failure == nil || !end.Failure.Unfit)

	d := Decision{Action: Retry, Stage: fs.StageFailed, Error: text, Delay: sched.Backoff(failed)}
	switch {
	case hasFailureCall && h.GivenUpFor != "":
		d.Action, d.Delay = GiveUp, 0
		d.Error = h.GivenUpFor + "\nthe call for that failure has failed too: " + text
	case hasFailureCall && isLast:
		d.Action, d.Delay, d.Stage = GiveUp, 0, fs.StageGivenUp
		d.Error = d.Stage.ErrorPrefix() + text
	case isLast && end.Failure != nil && end.Failure.Overlaps:
		d.Action, d.Stage = GiveUp, fs.StageOverlap
	case isLast:
		d.Action = GiveUp
	case h.Events > 1:
		d.Action, d.BatchSize = Split, splitSize(h.Events, p.MaxAttempts-failed)
	}
	return d
}

// splitSize returns the size of the batches into which a failed batch of n events is split, with
// left attempts remaining. The size shrinks to one at the last attempt, so a poison event does not
// turn others into dead letters.
func splitSize(n int, left uint32) int {
	// the cube root of 1000 is inexact in floating point
	parts := math.Ceil(math.Pow(float64(n), 1/float64(left)) - 1e-9)
	return int(math.Ceil(float64(n) / parts))
}
