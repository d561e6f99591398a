package wait

import (
	"cmp"
	"fmt"
	"strconv"

	"github.com/wakefs/wakefs/fs"
)

// Text returns the sentence for a person. A file without a Path is called "another file".
func (r Reason) Text() string {
	file := "another file"
	if r.Path != "" {
		file = strconv.Quote(r.Path)
	}

	function := cmp.Or(r.Function, "another function")

	switch r.Cause {
	case Disabled:
		return "it waits until the function is enabled"
	case NoScript:
		return "it waits until the function's script is back"
	case Save:
		return "it waits until the saved script is live or refused"
	case Image:
		return r.withDetail("it waits for its image")

	case Node:
		return "it waits for a node that has its programs"
	case Cluster:
		return r.withDetail("it waits for the cluster")
	case Metadata:
		return r.withDetail("it waits for the metadata")
	case Worker:
		return r.withDetail("it waits for a worker")
	case Space:
		return r.withDetail("it waits for space")
	case Script:
		return "it waits until its script can be loaded"

	case MissingFile:
		return "it waits for " + file + " to arrive"
	case OpenFile:
		return "it waits until " + file + " is closed"
	case UnfinishedFile:
		return r.withDetail("it waits until " + file + " is written again, which is unfinished")
	case UsedFile:
		return "it waits until " + file + " is sent again too, since an earlier call has used that file"
	case CopiedFile:
		return "it waits until the original of " + file + " is deleted, since an earlier call has handled that file"
	case DoubtfulFile:
		return "it waits for a person, since an earlier call may have handled " + file + " already"
	case Stage:
		return "it waits for " + function + ", which has yet to handle " + file
	case FailedStage:
		switch fs.FileState(r.Detail) {
		case fs.FileRejected:
			return "it waits for " + function + ", which has rejected " + file
		case fs.FileSkipped:
			return "it waits until " + file + " is deleted or replaced, which " + function + " made from a part that the delivery no longer has"
		case fs.FileUnknown:
			return "it waits for " + function + ", which lacks the marker or mate for " + file
		case fs.FileMissing:
			return "it waits for " + function + ", whose call for " + file + " was undone"
		}
		return "it waits for " + function + ", which has failed on " + file
	case Lock:
		return file + " is in use on a mount; the call waits until that has closed or unlocked it"

	case Retry:
		return fmt.Sprintf("it waits for attempt %d", r.Number)
	case Settle:
		return "it waits until the file has settled"
	case RateLimit:
		return "it waits for a rate limit"
	case Order:
		return "it waits for an earlier event"
	case Idle:
		return "it waits for an idle node"
	case Batch:
		return "it waits for its batch to fill"
	case Concurrency, SameFiles:
		return "it waits for a running call: " + r.Throttle()
	case Turn:
		return "it waits for its turn"
	}
	return r.Detail
}

func (r Reason) withDetail(text string) string {
	if r.Detail == "" {
		return text
	}
	return text + ": " + r.Detail
}

// Throttle says what keeps a function from having more calls at once. It returns "" for a Reason of
// another kind.
func (r Reason) Throttle() string {
	switch r.Cause {
	case Order:
		return fmt.Sprintf("//wake:order %s lets each wait for the one before", r.Detail)
	case Concurrency:
		remedy := cmp.Or(r.Detail, "//wake:concurrency or `function new --concurrency` sets it")
		return fmt.Sprintf("its concurrency is %d; %s", r.Number, remedy)
	case SameFiles:
		text := "its calls change the same files, so they run one at a time"
		if r.Path != "" {
			text = fmt.Sprintf("its calls change the same file, %q, so they run one at a time", r.Path)
		}
		if r.Detail != "" {
			text += "; " + r.Detail
		}
		return text
	}
	return ""
}
