package dispatch

import (
	"time"

	"github.com/wakefs/wakefs/fs/funcapi/wait"
)

// waitFor returns a function's wait with that cause, or zero.
func (s *stage) waitFor(function string, cause wait.Cause) wait.Wait {
	return wait.Find(s.d.Waits(function), cause)
}

// outage returns the server's failure for which a function waits.
func (s *stage) outage(function string) (cause string, since time.Time) {
	w := s.waitFor(function, wait.Outage)
	return w.Detail, w.Since
}

// longestWait returns the oldest wait of one of a function's events.
func (s *stage) longestWait(function string) (reason string, waited time.Duration) {
	for _, w := range s.d.Waits(function) {
		if !w.Since.IsZero() && w.Cause != wait.Outage {
			return w.Text(), time.Since(w.Since)
		}
	}
	return "", 0
}

// throttleText returns what leaves workers idle while a function's events wait.
func (s *stage) throttleText(function string) string {
	for _, w := range s.d.Waits(function) {
		if text := w.Throttle(); text != "" {
			return text
		}
	}
	return ""
}
