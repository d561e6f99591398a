package command

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/command/internal/sandboxinit"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// A program looks for many files that it can do without, so only its own complaint shows which one
// it needs. The node does not check that the machine has that file: the advice would then reveal to
// any script which files exist.

var (
	complaint = regexp.MustCompile(
		`(?i)no such file|not found|not exist|(cannot|can't|could not|unable to|failed to) (open|find|read|load)`)
	noModule  = regexp.MustCompile(`No module named|there is no package called|Cannot find module|Can't locate \S+ in @INC`)
	noNetwork = regexp.MustCompile(
		`(?i)could not resolve host|failure in name resolution|name or service not known|network is unreachable|` +
			`address family not supported|couldn't connect to server|urlopen error`)
	machinePath = regexp.MustCompile(`(?:^|[^\w./*-])(/(?:etc|opt|srv|var)(?:/[\w.+@-]*\w)+)`)
)

// Advice returns what to add to the error of a program, if that complains about a path of the
// machine, a module or the network, which the sandbox lacks. Otherwise it returns "". The
// advice for a command line names only the flags of `wakefs function new`.
func (p *Policy) Advice(failure string, spec *Spec) string {
	isTyped := spec.Terminal != nil
	if spec.Image != "" {
		return adviseInImage(failure)
	}

	// wake.ExitError joins the last lines of standard error in this way.
	for _, line := range slices.Backward(strings.Split(failure, " / ")) {
		switch {
		case noModule.MatchString(line):
			return moduleAdvice(isTyped)
		case noNetwork.MatchString(line):
			return networkAdvice(isTyped)
		}
		if !complaint.MatchString(line) {
			continue
		}
		if !isTyped && strings.Contains(line, wake.FilesDir+"/") {
			return "; beside its script, a program has only the files that //wake:files declares, and those " +
				"in the folder Cmd.State, which may be hidden or binary"
		}
		for _, match := range slices.Backward(machinePath.FindAllStringSubmatch(line, -1)) {
			at := path.Clean(match[1])
			if !slices.ContainsFunc(p.binds(false), func(b sandboxinit.Bind) bool { return script.Within(at, b.Path) }) {
				return fmt.Sprintf("; programs see only a part of the machine: if that has %.200s, %s", at, pathAdvice(at, isTyped))
			}
		}
	}
	return ""
}
