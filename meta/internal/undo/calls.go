package undo

import (
	"math"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// Call is an invocation that has an undo record.
type Call struct {
	ID     fs.InvocationID
	Time   int64 // ns
	Undone bool
}

// maxExamined bounds the records that CallFor reads in each direction.
const maxExamined = 50_000

// CallFor returns a call of a function for the file at a path, or nil. No index leads there, but a
// call usually follows the file's last change, so the search goes outward from that. nil proves
// nothing: a call that has changed no file has no record.
func CallFor(r kv.Reader, trigger, path string) (found *Call, err error) {
	edited, err := lastEdit(r, path)
	if err != nil {
		return nil, err
	}

	left := maxExamined
	examine := func(h *state.Hold) (more bool) {
		for i := 0; i < len(h.Calls) && h.Trigger == trigger; i++ {
			if c := &h.Calls[i]; c.Event.Path == path {
				found = &Call{ID: c.ID, Time: h.Time, Undone: h.UndoneBy != 0}
			}
		}
		left--
		return found == nil && left > 0
	}
	if err := state.EachHold(r, edited, math.MaxUint64, false, examine); err != nil || found != nil {
		return found, err
	}

	left = maxExamined
	err = state.EachHold(r, 0, edited, true, examine)
	return found, err
}

// lastEdit returns the Tx that has last changed the file at a path, or the highest number if there
// is no such file.
func lastEdit(r kv.Reader, path string) (fs.TxNum, error) {
	a, err := state.Resolve(r, path)
	if err != nil {
		return math.MaxUint64, unlessMissing(err)
	}
	p, err := state.GetProvenance(r, a.Ino)
	return p.Edited, err
}
