package run

import (
	"cmp"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/script"
)

// When an event of a function with //wake:failures has used up its attempts, it stays in the queue
// with fs.StageGivenUp. Its next call is the call for the failure. That is an ordinary call, so it
// passes the gate, runs on any node, outlasts the leader, and commits once. A retry by a person
// resets the attempts, and so begins anew.

// FailureOf returns why an invocation was given up, or "" if its next call is an attempt.
func FailureOf(spec *script.Spec, inv *fs.Invocation) string {
	if !spec.Failures || !inv.GivenUp() {
		return ""
	}
	return cmp.Or(strings.TrimPrefix(inv.Error, fs.StageGivenUp.ErrorPrefix()), "its error has no text")
}

// Failure serves wake.Context.Failure.
func (l *LiveHost) Failure() string { return l.failure }
