package api

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// A call can fail sooner than a script can start `function wait`, so the time of the failure must
// not decide the exit code. A wait therefore reports each dead letter that no wait had reported
// when it began, as fsync reports an error of an earlier write. Only the leader's memory has what
// was reported, so a new leader reports a letter once more.

// reportedLetters holds the dead letters that a wait has reported, in one entry for each.
type reportedLetters struct {
	mu      sync.Mutex
	reports uint64                                // counts the calls of report
	by      map[string]map[fs.InvocationID]uint64 // the first report of a letter, by function
}

// now returns the argument of report for a wait that begins.
func (r *reportedLetters) now() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.reports
}

// report takes all dead letters of a function, and returns those that were not reported before a
// wait began.
func (r *reportedLetters) report(function string, letters []fs.InvocationID, began uint64) (news []fs.InvocationID) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.reports++
	kept := make(map[fs.InvocationID]uint64, len(letters))
	for _, id := range letters {
		first, known := r.by[function][id]
		if !known {
			first = r.reports
		}
		kept[id] = first
		if first > began {
			news = append(news, id)
		}
	}

	if r.by == nil {
		r.by = make(map[string]map[fs.InvocationID]uint64)
	}
	r.by[function] = kept
	if len(kept) == 0 {
		delete(r.by, function)
	}
	return news
}

// keepOnly forgets the functions that are gone.
func (r *reportedLetters) keepOnly(functions []fs.Trigger) {
	r.mu.Lock()
	defer r.mu.Unlock()

	maps.DeleteFunc(r.by, func(name string, _ map[fs.InvocationID]uint64) bool {
		return !slices.ContainsFunc(functions, func(t fs.Trigger) bool { return t.Name == name })
	})
}

// retried must be called before a retry, since a letter that fails again has the same ID.
func (r *reportedLetters) retried(function string, ids ...fs.InvocationID) {
	r.mu.Lock()
	defer r.mu.Unlock()

	for _, id := range ids {
		delete(r.by[function], id)
	}
}

// addFailures adds the dead letters of a function that a wait has to report.
func (h *triggerHandlers) addFailures(ctx context.Context, end *admin.WaitEnd, t *fs.Trigger, began uint64) error {
	var letters []fs.InvocationID
	for after, more := fs.InvocationID(0), t.Stats.Dead > 0; more; {
		chunk, err := h.session.DeadLetters(ctx, t.Name, after, queueChunk)
		if err != nil {
			return err
		}
		for i := range chunk {
			after = chunk[i].ID
			letters = append(letters, after)
		}
		more = len(chunk) == queueChunk
	}

	for _, id := range h.reported.report(t.Name, letters, began) {
		end.Failed++
		if len(end.Files) == admin.MaxWaitEndFiles {
			continue
		}
		letter, err := h.session.Invocation(ctx, id)
		if err == nil {
			end.Files = append(end.Files, describeOutcome(fs.OutcomeOfEvent(&letter), nil))
		} else if fs.KindOf(err) != fs.KindNotFound { // it has just been dropped
			return err
		}
	}
	return nil
}
