package run

import (
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/run/gate"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/worker"
)

// suggestNeeds returns a line for the error of a failed call that has missed a mate of its file, or
// "". Programs look for many optional files, so the error must name the mate.
func suggestNeeds(spec *script.Spec, call []fs.Invocation, pass *gate.Pass, reads []fs.Pre, out *worker.Outcome) string {
	if pass == nil || len(call) != 1 || out.RetryAfter != 0 || len(pass.Judged) == 0 {
		return ""
	}

	e := &call[0].Event
	entry := slices.IndexFunc(pass.Judged, func(p fs.Pre) bool { return p.Child == e.Ino })
	if entry < 0 {
		return ""
	}

	probe := script.Spec{Rules: spec.Rules, Needs: []string{"{stem}"}}
	stem := path.Base(probe.NeedsOf(e.Path)[0])
	for _, read := range reads {
		missedBeside := read.Kind == fs.PreEntry && read.Ino == pass.Judged[entry].Ino && read.Child == 0
		ending, isMate := strings.CutPrefix(read.Name, stem)
		if missedBeside && isMate && strings.Contains(out.Reason+out.Output, read.Name) {
			need := strconv.Quote("{stem}" + ending)
			advice := spec.Advise("give `function new` --needs "+need+", or add //wake:needs "+need, "--needs "+need)
			return fmt.Sprintf("\n%q was missing; to wait for it, %s", read.Name, advice)
		}
	}
	return ""
}
