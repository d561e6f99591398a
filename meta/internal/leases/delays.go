package leases

import (
	"time"

	"github.com/wakefs/wakefs/fs"
)

// delays records how long changes have waited for a holder to confirm invalidations.
type delays struct {
	total time.Duration
	worst [2]time.Duration // the longest wait in this minute and in the previous one
	began time.Time        // the start of this minute
}

func (w *delays) add(d time.Duration, now time.Time) {
	w.rotate(now)
	w.total += d
	w.worst[0] = max(w.worst[0], d)
}

func (w *delays) rotate(now time.Time) {
	switch past := now.Sub(w.began); {
	case past >= 2*time.Minute:
		w.worst, w.began = [2]time.Duration{}, now
	case past >= time.Minute:
		w.worst, w.began = [2]time.Duration{0, w.worst[0]}, now
	}
}

// Delays returns the longest time that a change has waited for a session in the last one to two
// minutes, and the total of all waits.
func (t *Table) Delays(id fs.SessionID) (worst, all time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	h := t.holders[id]
	if h == nil {
		return 0, 0
	}
	h.delays.rotate(time.Now())
	return max(h.delays.worst[0], h.delays.worst[1]), h.delays.total
}
