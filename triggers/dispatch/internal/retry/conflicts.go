package retry

import (
	"time"

	"github.com/wakefs/wakefs/triggers/run"
)

// Calls that change the same file conflict: one commits, and the others are repeated. With many at
// once, the last would use up its attempts that way. So a call that keeps losing first runs as the
// only one of its function, and now and then as the only one of all.

const (
	// A long run is expensive to repeat, so only maxLongConflicts are.
	maxLongConflicts = 3
	// A failure that may be a conflict is repeated only so often, to spare a server that refuses.
	maxSuspectedConflicts = 3
	// To prevent starvation, after every exclusiveEvery conflicts no other call starts during the
	// next exclusiveRuns runs. The first of those can still conflict with a call that started
	// earlier. Other functions lose at most a fifth of their time, even to one that never succeeds.
	exclusiveEvery, exclusiveRuns = 10, 2
	maxExclusive                  = 2 * time.Second // longest run for which other calls are blocked

	longestPause = 20 * time.Millisecond // before a repetition; it grows by 1 ms with each conflict
)

func mayRepeat(end run.CallEnd, h History) bool {
	conflicted := end.Kind == run.EndConflict || end.Kind == run.EndSuspected && h.Suspected <= maxSuspectedConflicts
	return conflicted && h.Repeats < run.MaxConflicts && h.LongRuns <= maxLongConflicts
}

func repeat(h History) Decision {
	conflicts := h.Repeats + 1
	return Decision{
		Action:    Repeat,
		Delay:     min(time.Duration(conflicts)*time.Millisecond, longestPause),
		Alone:     h.LongRuns >= 2 || conflicts >= run.MaxConflicts/2,
		Exclusive: needsExclusive(conflicts, h.Took),
	}
}

// needsExclusive reports whether the next run of a call should block new calls, given its conflicts
// so far and the duration of its last run.
func needsExclusive(conflicts int, took time.Duration) bool {
	return conflicts >= exclusiveEvery && conflicts%exclusiveEvery < exclusiveRuns && took <= maxExclusive
}
