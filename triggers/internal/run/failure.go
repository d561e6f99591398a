package run

import (
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/script"
)

// An event of a function with //wake:failures stays in the queue when it has failed for good, with
// ForGood before its error. Its next call is the call for the failure. That is an ordinary one, so
// it passes the gate, runs on any node, outlasts the leader, and commits once. A retry by a person
// resets the attempts, and so begins anew.

// ForGood begins the error of an invocation that waits for the call for its failure.
const ForGood = fs.FailedForGood

// FailureOf returns why an invocation has failed for good, or "" if its next call is an attempt.
func FailureOf(spec *script.Spec, inv *fs.Invocation) string {
	reason, found := strings.CutPrefix(inv.Error, ForGood)
	if !found || !spec.Failures || inv.Attempt == 0 {
		return ""
	}
	return reason
}

// Failure serves wake.Context.Failure.
func (l *LiveHost) Failure() string { return l.failure }
