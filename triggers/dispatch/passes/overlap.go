package passes

import (
	"context"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// Passes of one function may overlap. A file then gets one event, from the first that reaches it.

// A span is a part of a pass: its files after one path, and up to another.
type span struct {
	Plan
	Started  int64  `json:"started"` // identifies the pass
	From, To []byte // To is nil for the end
}

func (s *span) has(t *fs.Trigger, e *Entry) bool {
	inside := precedes(string(s.From), e.Path) && (s.To == nil || !precedes(string(s.To), e.Path))
	return inside && e.Attr.Btime <= s.Newest && s.selects(t, e)
}

// rest returns what a pass has yet to reach.
func (r *record) rest() span {
	s := span{Plan: r.Plan, Started: r.Started, From: r.At}
	if len(r.At) == 0 {
		s.From = []byte(r.After)
	}
	return s
}

// share tells a pass what another has just queued. It remembers only the latest few others, so a
// file may get a second event, and never none.
func (r *record) share(queued span) {
	i := slices.IndexFunc(r.Shared, func(s span) bool { return s.Started == queued.Started })
	r.Shared = slices.Clone(r.Shared)
	if i >= 0 {
		r.Shared[i].To = queued.To
		return
	}
	r.Shared = append(r.Shared[max(0, len(r.Shared)-maxPasses):], queued)
}

// Ahead returns a test for the files that a function's passes have yet to reach.
func (f *Feeder) Ahead(ctx context.Context, t *fs.Trigger) (isAhead func(*Entry) bool, err error) {
	var spans []span
	err = f.change(ctx, t.Name, func(fn *function) error {
		for i := range fn.records {
			if !fn.records[i].Walked {
				spans = append(spans, fn.records[i].rest())
			}
		}
		return nil
	})
	return func(e *Entry) bool { return anyHas(spans, t, e) }, err
}

func anyHas(spans []span, t *fs.Trigger, e *Entry) bool {
	return slices.ContainsFunc(spans, func(s span) bool { return s.has(t, e) })
}
