package worker

import (
	"time"

	"github.com/wakefs/wakefs/triggers/command"
)

// A Result says how an invocation ended.
type Result uint8

// The values of Result.
const (
	Succeeded Result = iota + 1 // the handler returned nil
	Failed                      // it returned an error
	Panicked                    // it panicked; Reason is the panic's value
	Exceeded                    // it exceeded a budget and was killed; Outcome.Budget names that
	// its worker died: concurrent map writes, a panic in a goroutine, a forbidden system call
	Crashed
	Broken // the script could not be loaded
)

var resultNames = [...]string{"", "succeeded", "failed", "panicked", "exceeded", "crashed", "broken"}

func (r Result) String() string {
	if int(r) < len(resultNames) && r > 0 {
		return resultNames[r]
	}
	return "unknown"
}

// Outcome describes a finished invocation. Its effects are valid only if Result is Succeeded.
type Outcome struct {
	Result Result
	Reason string // the handler's error or why it was killed, for display; "" on success
	// Budget is the one that it has exceeded. It is empty with any other Result, and if the whole
	// machine has run out of memory.
	Budget Resource
	// Permanent says that a retry would fail too: the handler returned wake.Permanent, or exceeded
	// its read, write or ops budget.
	Permanent bool
	// Unfit says that the function lacks something for its sandbox, so its file is not at fault.
	// With RetryAfter, it is the node that lacks a program.
	Unfit bool
	// RetryAfter is the delay that the handler asked for with wake.RetryAfter; 0 if it did not.
	RetryAfter time.Duration

	CPU     time.Duration // used by the worker during the invocation, including loading the script
	Wall    time.Duration
	Memory  int64 // peak bytes beyond a blank worker's; at least the budget if that was exceeded
	Read    int64 // bytes of file data
	Written int64 // bytes of file data
	Ops     int64 // file system calls

	Cold command.ColdCause // of its programs, or ""

	Output    string // what it printed and logged, and the worker's crash output; UTF-8
	Truncated bool   // Output was cut short
}

// Failed reports whether the invocation did not succeed.
func (o *Outcome) Failed() bool { return o.Result != Succeeded }

// output collects text up to a limit.
type output struct {
	text  []byte
	limit int
	cut   bool
	tee   func([]byte) // if not nil, receives all text, also that beyond the limit
}

func (o *output) add(text []byte) {
	if o.tee != nil {
		o.tee(text)
	}
	if room := o.limit - len(o.text); len(text) > room {
		text, o.cut = text[:room], true
	}
	o.text = append(o.text, text...)
}

const cutNote = "\n… (output truncated)\n"
