package leases

import (
	"time"

	"github.com/wakefs/wakefs/fs"
)

// delays is how long changes have waited for a session to let go of what it kept.
type delays struct {
	total time.Duration
	worst [2]time.Duration // in this minute and the one before
	began time.Time        // when this minute did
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

// Delays tells how long a change has waited for a session at most in the last minute or two, and all together.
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
