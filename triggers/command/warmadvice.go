package command

import (
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/wakefs/wakefs/triggers/command/internal/sandboxinit"
	"github.com/wakefs/wakefs/triggers/command/terminal"
)

// minSuggested is the shortest start for which a trial suggests a warm one.
const minSuggested = 100 * time.Millisecond

// suggestWarm returns a note if, in a trial, a script has taken most of its time to get to its
// input.
func (v *view) suggestWarm(j *sandboxinit.Job) string {
	isScript := strings.HasPrefix(path.Base(j.File), "python") && terminal.ScriptIndex(j.Args) > 0
	if v.typed == nil || v.typed.realHome == "" || v.typed.wantsWarm || !isScript || v.guards.Exposed().IsZero() {
		return ""
	}

	start, whole := v.guards.Exposed().Sub(v.started), time.Since(v.started)
	if start < max(minSuggested, whole/2) {
		return ""
	}
	return fmt.Sprintf("took %s of %s before it read its input; to import numpy, pandas and the like only once, %s --warm",
		start.Round(time.Millisecond), whole.Round(time.Millisecond), repeatNew)
}
