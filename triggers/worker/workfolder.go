package worker

import (
	"github.com/wakefs/wakefs/triggers/internal/workspace"
)

// workFolder accounts for the work folder of an invocation.
type workFolder struct {
	space  *workspace.Space
	memory func() int64 // bytes
	over   error        // the error of an invocation that has filled the space
}

// newWorkFolder gives the host of an invocation the space that its budget allows. scratch is the
// node's directory for that, or empty.
func (s *server) newWorkFolder(scratch string) workFolder {
	w := workFolder{
		space: workspace.New("", s.budget.Memory), memory: func() int64 { return 0 },
		over: &budgetError{Memory, formatSize(s.budget.Memory)},
	}
	if s.spec.Scratch > 0 && scratch != "" {
		w.space = workspace.New(scratch, s.spec.Scratch)
		w.over = &budgetError{Scratch, formatSize(s.spec.Scratch)}
	}

	if s.host != nil { // Pool.Load has none
		w.memory = s.host.UseWorkSpace(w.space)
	}
	return w
}

// check returns a *budgetError once a write has not fitted.
func (w *workFolder) check() error {
	if w.space != nil && w.space.Exceeded() {
		return w.over
	}
	return nil
}
