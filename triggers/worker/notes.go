package worker

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/triggers/command"
	"github.com/wakefs/wakefs/triggers/worker/internal/protocol"
)

// maxNotes limits the notes of one invocation, which may run a program for each of many files.
const maxNotes = 10

// notes say where the sandbox of an invocation's programs has made a difference. They follow its
// output, however long that is.
type notes struct {
	lines []string
	more  int

	// expected is what programs have lost in the /tmp to which the function has sent them.
	expected command.Discarded
	// sought is the path of the current call, if a file at or below it is among those.
	sought string
	// misled is set once the function has looked for such a file, or a program has failed because
	// of its sandbox. The function might go on, with a wrong result.
	misled error
	// lacksProgram is set if a command line has started a program that this node lacks.
	lacksProgram bool
	cold         command.ColdCause
}

// installWait is how long such a call waits before it runs again, unless another node takes it.
const installWait = time.Minute

// add takes the notes of a program that has ended.
func (n *notes) add(spec *command.Spec, p *command.Process) {
	for _, note := range p.Notes() {
		line := fmt.Sprintf("wakefs: %s %s\n", path.Base(spec.Args[0]), note)
		switch {
		case slices.Contains(n.lines, line):
		case len(n.lines) < maxNotes:
			n.lines = append(n.lines, line)
		default:
			n.more++
		}
	}
	n.cold = cmp.Or(n.cold, p.Cold())
	if lost := p.Discarded(); lost.Count > 0 && spec.NamesTmp() {
		n.expected = lost
	}
}

// seePath is told each path of a call, and seeResult then how the call has ended.
func (n *notes) seePath(p string) {
	if n.expected.Below(p) {
		n.sought = p
	}
}

func (n *notes) seeResult(o protocol.Op, err error) {
	sought := n.sought
	n.sought = ""
	if sought == "" {
		return
	}

	reads := o == protocol.OpStat || o == protocol.OpOpen || o == protocol.OpReadWhole || o == protocol.OpRename
	if o == protocol.OpReadDir || reads && errors.Is(err, fs.ErrNotExist) {
		n.misled = fmt.Errorf("the function looked in %q for what a program wrote, but each program has a /tmp "+
			"of its own, which ends with it; use c.TempDir() in place of \"/tmp\"", sought)
	}
}

// apply adds the notes to an outcome. A function that was misled fails, since its result is wrong.
func (n *notes) apply(o *Outcome) {
	if len(n.lines) > 0 && o.Output != "" && !strings.HasSuffix(o.Output, "\n") {
		o.Output += "\n"
	}
	o.Output += strings.Join(n.lines, "")
	if n.more > 0 {
		o.Output += fmt.Sprintf("wakefs: and %d more notes\n", n.more)
	}

	o.Unfit, o.Cold = n.misled != nil, n.cold
	switch {
	case n.misled == nil && n.lacksProgram && o.Result == Failed:
		o.Unfit, o.Permanent, o.RetryAfter = true, false, installWait
	case n.misled == nil:
	case o.Result == Succeeded:
		o.Result, o.Reason, o.Permanent = Failed, n.misled.Error(), true
	case o.Result == Failed && strings.HasSuffix(o.Reason, n.misled.Error()):
		o.Permanent = true
	case o.Result == Failed:
		o.Reason += "\n" + n.misled.Error()
	}
}
