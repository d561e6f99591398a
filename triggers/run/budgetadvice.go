package run

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/worker"
)

// ExplainBudget adds advice to the failure of a function that has exceeded a budget. capped names
// the budgets that its script cannot raise.
func ExplainBudget(err error, s *script.Spec, capped []string) {
	if failure, ok := errors.AsType[*FunctionError](err); ok {
		failure.Msg += BudgetAdvice(failure.Budget, s, capped)
	}
}

// BudgetAdvice returns lines to add to the reason of a failure, with the setting that raises the
// exceeded budget, and the usual cause. It returns "" if no budget was exceeded.
func BudgetAdvice(name worker.Resource, s *script.Spec, capped []string) string {
	value, cause := raisedBudget(name, s), usualCause(name, s)
	switch {
	case cause == "":
		return ""
	case slices.Contains(capped, string(name)):
		return "\nthat is the most for any user but root; an operator can raise it with --owner-budget\nusual cause: " + cause
	case value == "":
		return "\nthat is the most that a script can ask for; divide the work among several calls\nusual cause: " + cause
	}

	raised := string(name) + "=" + value
	advice := s.Advise("write //wake:budget "+raised, "--budget "+raised)
	return fmt.Sprintf("\nto allow more, %s\nusual cause: %s", advice, cause)
}

// commandCauses has the results of usualCause for a function around a command line.
var commandCauses = map[worker.Resource]string{
	worker.CPU:     "a large file, or a command that does not end; all of its processes and threads count",
	worker.Wall:    "a large file, or a command that waits for a slow server, or sleeps",
	worker.Memory:  "a large file; the files in /tmp count too, unless --budget scratch=10GiB puts those on disk",
	worker.Ops:     "the command visits every file of a large folder",
	worker.Scratch: "there are large files in the command's /tmp",
}

// usualCause returns why functions usually exceed a budget, or "" if there is no such budget.
func usualCause(name worker.Resource, s *script.Spec) string {
	runsPrograms := s.RunsPrograms()
	switch {
	case s.Image != nil && name == worker.Memory:
		return "a large file; what it writes outside its volumes counts too, unless --budget scratch=10GiB puts that on disk"
	case s.Image != nil && name == worker.Scratch:
		return "it writes large files outside its volumes"
	case s.FromCommand && commandCauses[name] != "":
		return commandCauses[name]
	case name == worker.CPU && s.Compiled:
		return "a large file, or a loop that does not end; its programs count too, with all their threads"
	case name == worker.CPU && runsPrograms:
		return "its programs count too, with all their threads; the script's own loops are interpreted, and so " +
			"are slow, unless you " + script.UseCompiled
	case name == worker.CPU:
		return "the script's own loops are interpreted, and so are slow; for the speed of Go, " + script.UseCompiled
	case name == worker.Wall:
		return "it waits for a slow server or program, or sleeps; to wait for long, return wake.RetryAfter"
	case name == worker.Memory && runsPrograms && s.Scratch == 0:
		return "its programs count too, and so do the files in /tmp and c.TempDir(), unless //wake:budget scratch=10GiB puts those on disk"
	case name == worker.Memory && runsPrograms:
		return "its programs count too, and so does their output, if the script collects it"
	case name == worker.Memory:
		return "it holds a whole file or a decoded image; c.Open and c.EachLine read a file in pieces"
	case name == worker.Read:
		return "a large file, or one that is read several times; what it receives from the network counts too"
	case name == worker.Write:
		return "a large result; what it sends over the network counts too"
	case name == worker.Ops:
		return "it visits every file of a large folder; each call of c.Stat, c.Open and the like counts"
	case name == worker.Scratch:
		return "there are large files in c.TempDir(), or in a program's /tmp"
	}
	return ""
}

// raiseBy is the least factor by which the advice raises a budget. How much a call would have
// needed is unknown, since it was killed.
const raiseBy = 4

// raisedBudget returns a larger value for a budget, as a directive has it, or "" if there is none.
func raisedBudget(name worker.Resource, s *script.Spec) string {
	b, usual := &s.Budget, script.DefaultBudget()
	switch name {
	case worker.CPU:
		return raisedDuration(b.CPU)
	case worker.Wall:
		return raisedDuration(b.Wall)
	case worker.Memory:
		return raisedSize(b.Memory, 1<<40)
	case worker.Read:
		return raisedSize(b.Read, 1<<60)
	case worker.Write:
		return raisedSize(b.Write, 1<<60)
	case worker.Scratch:
		return raisedSize(s.Scratch, 1<<60)
	case worker.Ops:
		return fmt.Sprint(max(10*b.Ops, usual.Ops))
	}
	return ""
}

func raisedDuration(d time.Duration) string {
	const longest = 24 * time.Hour
	want := min(raiseBy*d, longest)
	switch {
	case d >= longest:
		return ""
	case want > time.Hour:
		return fmt.Sprintf("%dh", (want+time.Hour-1)/time.Hour)
	case want > 30*time.Second:
		return fmt.Sprintf("%dm", (want+time.Minute-1)/time.Minute)
	}
	return fmt.Sprintf("%ds", (want+time.Second-1)/time.Second)
}

func raisedSize(bytes, largest int64) string {
	const mib, gib = 1 << 20, 1 << 30
	if bytes >= largest {
		return ""
	}

	want := min(raiseBy*bytes, largest)
	if want >= gib {
		return fmt.Sprintf("%dGiB", (want+gib-1)/gib)
	}
	return fmt.Sprintf("%dMiB", max(1, (want+mib-1)/mib))
}
