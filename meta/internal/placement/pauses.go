package placement

import (
	"slices"
	"sync"
	"time"
)

// Reports wait while the leader works on a large Tx. That time is no silence of their servers, or a
// busy leader would find that all of its disks have failed.

// minPause is how long the leader's work must take to count as a pause. Shorter work does not add
// up, or a leader under steady load would never notice a silent server.
const minPause = time.Second

// pauses measures the time during which the leader has not listened. Its mutex is a leaf.
type pauses struct {
	mu    sync.Mutex
	open  []time.Time   // the starts of the work under way, oldest first
	total time.Duration // of the pauses up to last
	last  time.Time     // the end of the last pause
}

// Pause is called before work that may keep reports waiting. Its result must be passed to Resume.
func (p *Placer) Pause() (began time.Time) {
	p.pauses.mu.Lock()
	defer p.pauses.mu.Unlock()
	began = time.Now()
	p.pauses.open = append(p.pauses.open, began)
	return began
}

// Resume is called after that work.
func (p *Placer) Resume(began time.Time) {
	s := &p.pauses
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if length := s.uncountedLocked(began, now); length > 0 {
		s.total += length
		s.last = now
	}
	i := slices.IndexFunc(s.open, began.Equal)
	s.open = slices.Delete(s.open, i, i+1)
}

// since returns how long the leader has paused since the total had an earlier value.
func (s *pauses) since(earlier time.Duration, now time.Time) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.open) == 0 {
		return s.total - earlier
	}
	return s.total + s.uncountedLocked(s.open[0], now) - earlier
}

// uncountedLocked returns what the work that has run since began adds to the total.
func (s *pauses) uncountedLocked(began, now time.Time) time.Duration {
	length := now.Sub(began)
	if length < minPause {
		return 0
	}
	return min(length, now.Sub(s.last))
}
