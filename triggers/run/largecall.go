package run

import (
	"fmt"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/script"
)

// memoryRetry is how long a call is postponed if larger ones have taken the leader's memory.
const memoryRetry = 5 * time.Second

// splitAdvice follows the reason for which a call is too large.
const splitAdvice = "all changes of a call are one transaction, so split the work into several calls: " +
	"write a small file for each part, such as 10,000 files, into a folder that wakes a function"

// endOfRefusal returns the end of a run whose transaction the leader has ended, and false if the
// leader has not. That overrides whatever the function has made of the errors that it saw.
func (f *facts) endOfRefusal() (CallEnd, bool) {
	switch fs.KindOf(f.txErr) {
	case fs.KindWouldBlock:
		return Failed(&FunctionError{Msg: "a larger call is using the leader's memory", RetryAfter: memoryRetry}), true
	case fs.KindUnavailable:
		return Failover(f.txErr), true
	}
	return f.endOfOversize(f.txErr)
}

// endOfOversize returns the end of a run whose Tx was refused because of its size, and false if err
// has another cause.
func (f *facts) endOfOversize(err error) (CallEnd, bool) {
	switch kind := fs.KindOf(err); {
	case kind == fs.KindBudget:
		text := fmt.Sprintf("it is too large: %v\n%s", causeOf(err), splitAdvice)
		return Failed(&FunctionError{Msg: text, Permanent: true}), true
	case kind == fs.KindTooBig && f.remote:
		return tooLargeToSend(f.spec, err), true
	}
	return CallEnd{}, false
}

// causeOf returns the text of a refusal without its operation and kind.
func causeOf(err error) error {
	for {
		e, ok := err.(*fs.Error)
		if !ok || e.Err == nil {
			return err
		}
		err = e.Err
	}
}

// tooLargeToSend returns the end of a run whose Tx does not fit into a message to the leader.
// The leader has no such limit, so it runs the call itself unless that needs programs or TCP.
func tooLargeToSend(spec *script.Spec, cause error) CallEnd {
	err := fmt.Errorf("it read or changed too many files to be committed from another node than the leader; "+
		"split the work into several calls: %w", cause)
	if spec.RunsPrograms() || len(spec.TCP) > 0 {
		return Failed(&FunctionError{Msg: err.Error(), Permanent: true})
	}
	return unfit(err)
}
