package calllog

import (
	"time"

	"github.com/wakefs/wakefs/fs"
)

// A Postponement is what a batch has asked for one event with wake.Context.Postpone.
type Postponement struct {
	Delay  time.Duration `json:"delay_ns,omitempty"`
	Reason string        `json:"reason,omitempty"`
}

// Postponements are those of one call.
type Postponements map[fs.InvocationID]Postponement

// Has reports whether an event is postponed.
func (p Postponements) Has(id fs.InvocationID) bool {
	_, ok := p[id]
	return ok
}

// SetPostponed records the events that a call leaves waiting. The log does not store them.
func SetPostponed(e *Entry, p Postponements) { e.postponed = p }

// Postponed returns what SetPostponed has recorded.
func Postponed(e *Entry) Postponements { return e.postponed }
