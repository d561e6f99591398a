// Package wait says why an event is not running, as a value. text.go has all the sentences.
//
// The scheduler and the rules for an event choose the Reason, the dispatcher ranks the reasons that
// apply, and the admin API passes them on. The package has no state.
package wait

import (
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// A Cause is what an event waits for, without using up an attempt. The values appear in JSON.
type Cause string

// The causes that hold all events of a function.
const (
	Disabled Cause = "disabled"
	NoScript Cause = "no-script"
	Grant    Cause = "grant"  // no node can run it; Detail says why, and what to do
	Outage   Cause = "outage" // sums up its waits for a Server; Detail names the server
	Save     Cause = "save"   // the deployment of a saved script
	Image    Cause = "image"  // which a node is unpacking; Detail says how far that is
)

// The causes that a call has met. Detail is the error.
const (
	Function Cause = "function" // it has returned wake.RetryAfter
	Server   Cause = "server"   // which is unreachable or busy
	Node     Cause = "node"     // with its programs and a free slot
	Cluster  Cause = "cluster"  // its node or the leader was lost
	Metadata Cause = "metadata"
	Worker   Cause = "worker"
	Script   Cause = "script" // which cannot be loaded
	Space    Cause = "space"  // on a disk that has refused its results
)

// The causes that have a Path.
const (
	MissingFile    Cause = "missing-file"
	OpenFile       Cause = "open-file"
	UnfinishedFile Cause = "unfinished-file" // Detail says how its writer has broken off
	UsedFile       Cause = "used-file"       // a part of a pair, whose other part has been sent again
	CopiedFile     Cause = "copied-file"     // a copy of a handled file, which may be moving
	DoubtfulFile   Cause = "doubtful-file"   // it may have been handled; only a person can tell
	Lock           Cause = "lock"            // on a mount, of a file that a program wants to write
)

// The causes that have a Function, and the Path of its event. If that event waits for a third
// function, they name the last event of the chain.
const (
	Stage       Cause = "stage"        // the event is queued or running
	FailedStage Cause = "failed-stage" // the event needs a person; Detail is its fs.FileState
)

// The causes that follow from the queue and from the function's directives.
const (
	Retry       Cause = "retry" // Number is the next attempt
	Settle      Cause = "settle"
	RateLimit   Cause = "rate-limit"
	Order       Cause = "order" // Detail is the argument of //wake:order
	Idle        Cause = "idle"
	Batch       Cause = "batch"
	Concurrency Cause = "concurrency" // Number is the limit
	SameFiles   Cause = "same-files"  // its calls have conflicted, over Path if that is known
	Turn        Cause = "turn"
)

// OfCluster reports whether the cluster could not run the call. Detail may then name nodes.
func (c Cause) OfCluster() bool {
	return c == Node || c == Cluster || c == Metadata || c == Worker || c == Script || c == Space
}

// OfFile reports whether a file has yet to arrive or to become whole.
func (c Cause) OfFile() bool {
	return c == MissingFile || c == OpenFile || c == UnfinishedFile || c.OfRepetition()
}

// OfRepetition reports whether a call could repeat the effects of an earlier one. A person can ask
// for the call all the same.
func (c Cause) OfRepetition() bool { return c == UsedFile || c == CopiedFile || c == DoubtfulFile }

// OfStage reports whether another function has yet to finish its work.
func (c Cause) OfStage() bool { return c == Stage || c == FailedStage }

// A Reason is a Cause with its particulars. The zero value means that nothing waits.
type Reason struct {
	Cause  Cause  `json:"cause"`
	Path   string `json:"path,omitempty"`
	Own    bool   `json:"own,omitempty"`    // Path is the event's own file
	Detail string `json:"detail,omitempty"` // free text, which may have control characters
	Number int    `json:"number,omitempty"`

	Function string `json:"function,omitempty"`
}

// ForStage returns the Reason of an event that waits for another function's.
func ForStage(e *fs.OpenEvent) Reason {
	if e.State == fs.FileWaiting {
		return Reason{Cause: Stage, Function: e.Trigger, Path: e.Path}
	}
	return Reason{Cause: FailedStage, Function: e.Trigger, Path: e.Path, Detail: string(e.State)}
}

// ForMetadata returns the Reason of an event that could not be judged or updated.
func ForMetadata(err error) Reason { return Reason{Cause: Metadata, Detail: err.Error()} }

// A Wait is a Reason with its times, by the leader's clock. They are zero unless they are known.
type Wait struct {
	Reason
	Since time.Time `json:"since,omitzero"`
	Until time.Time `json:"until,omitzero"`
}

// Find returns the first Wait with one of the causes, or zero.
func Find(list []Wait, causes ...Cause) Wait {
	for _, w := range list {
		if slices.Contains(causes, w.Cause) {
			return w
		}
	}
	return Wait{}
}
