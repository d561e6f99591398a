package retry

import (
	"fmt"
	"math/bits"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs/funcapi/wait"
	"github.com/wakefs/wakefs/triggers/dispatch/internal/sched"
	"github.com/wakefs/wakefs/triggers/run"
)

// This file has the waits, which use no attempt. They are only in the leader's memory, so a new
// leader tries at once, and begins each wait anew.

const (
	ClusterRetry = time.Second     // the delay of a call that the cluster could not run
	SpacePoll    = 2 * time.Second // how often a call that waits for space looks at the disks

	// MaxDetail bounds an error that is kept for each event of a call, in bytes.
	MaxDetail = 1 << 10
)

func awaitCluster(reason wait.Reason) Decision {
	return Decision{Action: Wait, Reason: reason, Delay: ClusterRetry}
}

// postpone delays a call as its function has asked, or because one of its files is locked.
func postpone(asked *run.FunctionError, h History) Decision {
	reason := wait.Reason{Cause: wait.Function, Detail: run.ClipTo(asked.Msg, MaxDetail)}
	if asked.Locked != "" {
		reason = wait.Reason{Cause: wait.Lock, Path: asked.Locked}
	}

	d := Decision{Action: Wait, Reason: reason, Delay: asked.RetryAfter, Error: asked.Error()}
	if h.OtherNodeMayRun {
		d.Delay = 0
	}
	return d
}

// awaitServer delays a call that has failed while one of its servers was unreachable or busy.
func awaitServer(failure *run.FunctionError, h History) Decision {
	o := h.Outage
	delay := max(sched.OutageBackoff(o.Waited, h.Took).Round(time.Second), failure.Outage.RetryAfter)
	cause := strings.TrimRight(failure.Msg, "\n") + "\n" + failure.Outage.Cause

	text := fmt.Sprintf("again in %v: %s", delay, cause)
	if o.Tries > 1 {
		text += fmt.Sprintf(" (try %d in %v)", o.Tries, o.Waited.Round(time.Second))
	}

	// Thousands of events may be tried hundreds of times each, which would flush the log. It gets
	// the tries 1, 2, 4, 8 and so on, and those that have another cause than the last.
	isLogged := o.NewCause || bits.OnesCount(uint(o.Tries)) == 1
	return Decision{
		Action: Wait, Reason: wait.Reason{Cause: wait.Server, Detail: run.ClipTo(cause, MaxDetail)},
		Delay: delay, Error: text, CountOnly: !isLogged,
	}
}
