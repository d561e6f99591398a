package command

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
)

// A program looks for many files that it can do without, so only its own complaint shows which one
// it needs. The node does not check that the machine has that file: the advice would then reveal to
// any script which files exist.

var (
	complaint = regexp.MustCompile(
		`(?i)no such file|not found|not exist|(cannot|can't|could not|unable to|failed to) (open|find|read|load)`)
	machinePath = regexp.MustCompile(`(?:^|[^\w./*-])(/(?:etc|opt|srv|var)(?:/[\w.+@-]*\w)+)`)
)

// Advice returns what to add to the error of a program, if that complains about a path of the
// machine that the sandbox lacks. Otherwise it returns "".
func (p *Policy) Advice(failure string) string {
	// wake.ExitError joins the last lines of standard error in this way.
	for _, line := range slices.Backward(strings.Split(failure, " / ")) {
		if !complaint.MatchString(line) {
			continue
		}
		for _, match := range slices.Backward(machinePath.FindAllStringSubmatch(line, -1)) {
			at := path.Clean(match[1])
			if !slices.ContainsFunc(p.binds(false), func(b bind) bool { return within(at, b.Path) }) {
				return fmt.Sprintf("; programs see only a part of the machine: if that has %.200s, "+
					"start the node with --run-path %.200[1]s", at)
			}
		}
	}
	return ""
}
