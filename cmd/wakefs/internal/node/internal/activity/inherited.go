package activity

import (
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs/funcapi"
)

// MaxCalls is how many of the newest calls Inherit considers. A calllog.Log has as many in memory.
const MaxCalls = 2000

// NewestFirst orders calls by their ends.
func NewestFirst(a, b funcapi.Entry) int { return end(&b).Compare(end(&a)) }

func end(e *funcapi.Entry) time.Time { return e.Time.Add(e.Wall) }

// Inherit counts and keeps the calls of former leaders: those in journals that are not in own, this
// node's log. journals is complete from the time since on.
func (r *Record) Inherit(journals, own []funcapi.Entry, since time.Time) {
	// An event that is retried begins with attempt 1 again, but hardly in the same millisecond. The
	// key leaves out what depends on the time zone.
	type key struct {
		function    string
		invocation  uint64
		millisecond int64
	}
	keyOf := func(e *funcapi.Entry) key {
		return key{e.Trigger, e.Invocation, e.Time.UnixMilli() % 60_000}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	all := slices.Concat(own, r.inherited)
	known := make(map[key]bool, len(all))
	for i := range all {
		known[keyOf(&all[i])] = true
	}
	for i := range journals {
		if !known[keyOf(&journals[i])] {
			all = append(all, journals[i])
		}
	}
	slices.SortStableFunc(all, NewestFirst)
	if len(all) > MaxCalls { // older ones may have been counted, and left the log's memory since
		all = all[:MaxCalls]
		if oldest := end(&all[MaxCalls-1]); oldest.After(since) {
			since = oldest
		}
	}
	r.completeSince = since
	for _, e := range slices.Backward(all) {
		if !known[keyOf(&e)] {
			r.addLocked(&e, true)
			r.inherited = append(r.inherited, e)
		}
	}
	slices.SortStableFunc(r.inherited, NewestFirst)
	r.inherited = r.inherited[:min(len(r.inherited), MaxCalls)]
}

// Inherited returns up to n matching calls of former leaders, newest first.
func (r *Record) Inherited(n int, match func(*funcapi.Entry) bool) (calls []funcapi.Entry) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range r.inherited {
		if len(calls) < n && match(&r.inherited[i]) {
			calls = append(calls, r.inherited[i])
		}
	}
	return calls
}

// Partial reports whether the hour up to now may lack calls of former leaders.
func (r *Record) Partial(now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return now.Sub(r.completeSince) < time.Hour
}
