package run

import (
	"errors"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/run/egress"
)

// This file words what a person reads about a run. The advice on budgets is in budgetadvice.go, and
// that on mates in needshint.go.

// redact removes secrets from the texts in which a function can put one. It runs once, before
// classify builds errors from them.
func (f *facts) redact(v egress.Redactor) {
	f.outcome.Reason, f.outcome.Output = v.Redact(f.outcome.Reason), v.Redact(f.outcome.Output)
	if f.misuse != nil {
		f.misuse = errors.New(v.Redact(f.misuse.Error()))
	}
	if f.obstacle != nil {
		f.obstacle.Path = v.Redact(f.obstacle.Path)
	}
	if f.outage != nil {
		f.outage.Cause = ClipTo(v.Redact(f.outage.Cause), maxURL)
	}
}

// overlookedRefusal returns a line for the log if a function has succeeded although its host has
// refused something. One of its programs may have ignored the error.
func (a *attempt) overlookedRefusal() string {
	refusal := a.host.Refusal()
	if refusal == nil || a.facts.outcome.Failed() || !a.prog.Spec.RunsPrograms() {
		return ""
	}
	return "wakefs: " + refusal.Error() + "\n"
}

// appendLines adds whole lines to a function's output, which may end within a line.
func appendLines(output, lines string) string {
	if lines != "" && output != "" && !strings.HasSuffix(output, "\n") {
		output += "\n"
	}
	return output + lines
}

// advice returns the lines to add to the reason of a failure, without secrets. They have what the
// function could not see: why it was denied a file or a connection, and how to wait for a mate.
func (a *attempt) advice(reads []fs.Pre) string {
	out := a.facts.verdict()
	own := len(out.Reason)

	if refusal := a.host.Refusal(); refusal != nil {
		out.Reason += "\n" + refusal.Error()
	}
	out.Reason += explainConnections(a.host.Connections(), out.Reason)
	out.Reason += suggestNeeds(a.prog.Spec, a.call, a.pass, reads, &out)
	return a.host.Redactor().Redact(out.Reason[own:])
}

// explainConnections returns a line to add to the reason of a failure, about the last connection
// that failed. A program sees only that its connection was reset.
func explainConnections(connections []egress.Connection, reason string) string {
	for _, c := range slices.Backward(connections) {
		if strings.Contains(reason, "tcp: "+c.Address) {
			break
		}
		if c.Error != "" {
			return "\ntcp: " + c.Address + ": " + c.Error
		}
	}
	return ""
}
