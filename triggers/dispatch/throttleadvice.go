package dispatch

import (
	"slices"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
	"github.com/wakefs/wakefs/triggers/script"
)

// A throttleNote is what the calls of a function's version have shown about its limits.
type throttleNote struct {
	spec      *script.Spec
	contended string // the file of the latest conflict; empty if none is known
}

// noteThrottle records the version that a call runs, and the file of its conflict, if it had one.
func (d *Dispatcher) noteThrottle(spec *script.Spec, e *funcapi.Entry) {
	file := e.Contended
	if file != "" || d.throttleNoteOf(spec.Name, spec.Version).spec == nil {
		d.throttleNotes.Store(spec.Name, throttleNote{spec, file})
	}
}

// throttleNoteOf returns the note about a version, or zero.
func (d *Dispatcher) throttleNoteOf(trigger, version string) throttleNote {
	if n, ok := d.throttleNotes.Load(trigger); ok && n.(throttleNote).spec.Version == version {
		return n.(throttleNote)
	}
	return throttleNote{}
}

// adviseThrottleLocked adds the file and the remedy to a result of sched.Queue.Throttled.
func (d *Dispatcher) adviseThrottleLocked(trigger string, r wait.Reason) wait.Reason {
	n := d.throttleNoteOf(trigger, d.mu.triggers[trigger].Version)
	switch {
	case n.spec == nil:
	case r.Cause == wait.Concurrency:
		r.Detail = n.spec.Advise("", "--concurrency to change that")
	case r.Cause == wait.SameFiles:
		r.Path = n.contended
		if isInHome(n.spec, n.contended) {
			r.Detail = n.spec.Advise("", "--home temporary, if that file need not last")
		} else if n.contended != "" && !n.spec.OnlyAppends(n.contended) {
			r.Detail = "if they only append to it, " + n.spec.Advise("add //wake:append FILE", "--append FILE")
		}
	}
	return r
}

// isInHome reports whether a file is in the lasting home folder of a function around a command.
func isInHome(spec *script.Spec, file string) bool {
	return slices.ContainsFunc(spec.Params, func(p funcapi.Param) bool {
		return p.Name == "State" && script.Within(file, p.Value+"/.home")
	})
}
