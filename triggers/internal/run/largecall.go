package run

import (
	"fmt"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/internal/host"
	"github.com/wakefs/wakefs/triggers/script"
)

// memoryRetry is how long a call is postponed if larger ones have taken the leader's memory.
const memoryRetry = 5 * time.Second

// splitAdvice follows the reason for which a call is too large.
const splitAdvice = "all changes of a call are one transaction, so split the work into several calls: " +
	"write a small file for each part, such as 10,000 files, into a folder that wakes a function"

// sizeFailure returns the error of a call whose Tx was refused because of its size, or nil if err
// has another cause.
func sizeFailure(h *host.Host, spec *script.Spec, err error) error {
	view, _ := h.View().(*monitoredView)
	remote := view != nil && view.remote
	switch kind := fs.KindOf(err); {
	case kind == fs.KindBudget:
		return &FunctionError{Msg: fmt.Sprintf("it is too large: %v\n%s", causeOf(err), splitAdvice), Permanent: true}
	case kind == fs.KindTooBig && remote:
		return tooLargeToSend(spec, err)
	}
	return nil
}

// refusal returns the error of a call whose transaction the leader has ended, or nil. It overrides
// whatever the function has made of the errors that it saw. h.Tx must have been called.
func refusal(h *host.Host, spec *script.Spec) error {
	view, ok := h.View().(fs.BoundedSpeculation)
	if !ok {
		return nil
	}

	err := view.TxErr()
	switch fs.KindOf(err) {
	case fs.KindWouldBlock:
		return &FunctionError{Msg: "a larger call is using the leader's memory", RetryAfter: memoryRetry}
	case fs.KindUnavailable:
		return &FailoverError{Err: err}
	}
	return sizeFailure(h, spec, err)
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

// tooLargeToSend returns the error of a call whose Tx does not fit into a message to the leader.
// The leader has no such limit, so it runs the call itself unless that needs programs or TCP.
func tooLargeToSend(spec *script.Spec, cause error) error {
	err := fmt.Errorf("it read or changed too many files to be committed from another node than the leader; "+
		"split the work into several calls: %w", cause)
	if len(spec.Run) > 0 || len(spec.TCP) > 0 {
		return &FunctionError{Msg: err.Error(), Permanent: true}
	}
	return &FailoverError{Err: err, Unfit: true}
}
