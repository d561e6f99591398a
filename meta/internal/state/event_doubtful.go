package state

import (
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Some programs give their temporary files names that devices give to real ones. An event of such a
// name (fs.Match.Doubtful) settles for a while, and is withdrawn if the name goes meanwhile.

// doubtfulDelay is how long such a name must stay.
const doubtfulDelay = int64(10 * time.Second)

// doubts reports whether each rule that selects an event doubts its name. A rename from a name that
// a rule selects is beyond doubt.
func (w *subscriber) doubts(typ fs.EventType, path, oldPath string) bool {
	doubted := false
	for i := range w.on {
		p := &w.on[i]
		if p.types&typ == 0 || !anyMatches(p.globs, path) {
			continue
		}
		if !anyMatches(p.doubtful, path) {
			return false
		}
		doubted = true
	}
	return doubted && (typ != fs.EventRename || !w.matches(typ, oldPath))
}

// settleTime returns how long an event waits for its file to be quiet, in ns.
func (ev *txEvents) settleTime(w *subscriber, e *event) int64 {
	mayWait := w.hasDoubts && w.settle < doubtfulDelay && e.n.IsRegular()
	if mayWait && w.doubts(e.typ, e.path, e.oldPath) && ev.revised() {
		return doubtfulDelay
	}
	return w.settle
}

// withdrawDoubtful deletes the settling event of a doubtful name that an event takes away. It
// reports whether that event is a removal of which the trigger then need not know.
func (ev *txEvents) withdrawDoubtful(w *subscriber, e *event) (moot bool, err error) {
	left := e.formerName()
	if left == "" || !slices.ContainsFunc(w.on, func(p pattern) bool { return anyMatches(p.doubtful, left) }) {
		return false, nil
	}

	old, err := ev.queue.settlingAt(w.name, left)
	if err != nil || old == nil {
		return false, err
	}
	inDoubt := old.Event.Type != fs.EventRemove && w.doubts(old.Event.Type, left, old.Event.OldPath)
	if !inDoubt || old.RetryAt <= ev.tx.Time || !ev.revised() {
		return false, nil
	}

	s, err := ev.queue.stat(w.name)
	if err != nil || s == nil {
		return false, err
	}
	isNew := ev.tx.Time-e.n.Btime < doubtfulDelay
	return e.typ == fs.EventRemove && isNew && w.doubts(e.typ, left, ""), orElse(ev.queue.noteEnd(old, s), ev.queue.withdraw(old, s))
}
