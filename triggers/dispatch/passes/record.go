package passes

import (
	"encoding/json"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
)

// A Plan is a Selection whose files have been counted.
type Plan struct {
	Selection
	Total uint64 `json:"total"`
	// Newest is the latest time of birth among those files, in ns. The pass leaves out younger
	// ones, which may be the function's results, or have events of their own. The bound is no
	// reading of a clock, so a wrong clock cannot hide a file that was counted.
	Newest int64 `json:"newest"`
	// Due is the scheduled time of the pass in ns, or 0. It counts as waiting since then.
	Due int64 `json:"-"`
}

// Count adds an entry of a walk to the plan, and reports whether the pass is for it.
func (p *Plan) Count(e *Entry) bool {
	if !e.Selected || e.Hidden {
		return false
	}

	p.Total++
	p.Newest = max(p.Newest, e.Attr.Btime)
	return true
}

// A record is the stored state of a pass.
type record struct {
	Plan
	ID      uint64 `json:"id"`               // see fs.Event.Pass
	Started int64  `json:"started"`          // ns
	At      []byte `json:"at"`               // the last path that it has seen
	Reached uint64 `json:"reached"`          // its files up to there
	Walked  bool   `json:"walked"`           // it has seen all names, and ends with its last event
	Shared  []span `json:"shared,omitempty"` // what other passes have queued since it began
	// First is its first invocation, or 0. A file that a later one has handled needs no event.
	First fs.InvocationID `json:"first,omitempty"`
}

// noteName names the note with a function's records.
func noteName(function string) string { return "passes/" + function }

func encode(list []record) ([]byte, error) {
	if len(list) == 0 {
		return nil, nil
	}
	return json.Marshal(list)
}

func decode(function string, note []byte) (list []record, err error) {
	if len(note) == 0 {
		return nil, nil
	}
	if err := json.Unmarshal(note, &list); err != nil {
		return nil, fs.Errorf("read passes", fs.KindCorrupt, function, "%w", err)
	}
	return list, nil
}

// progress describes a pass of which the events for some files are still waiting.
func (r *record) progress(waiting uint64) funcapi.PassProgress {
	p := funcapi.PassProgress{
		Over: r.Over, Scheduled: r.Scheduled, Started: time.Unix(0, r.Started), Walking: !r.Walked,
		Total: max(r.Total, r.Reached), Done: r.Reached - min(r.Reached, waiting),
	}
	if r.Walked {
		p.Total = r.Reached
	}
	p.Unqueued = p.Total - r.Reached
	return p
}

// estimate sets Left.
func estimate(p *funcapi.PassProgress, now time.Time) {
	if elapsed := now.Sub(p.Started); p.Done > 0 && elapsed > 0 {
		p.Left = elapsed.Seconds() / float64(p.Done) * float64(p.Total-p.Done)
	}
}
