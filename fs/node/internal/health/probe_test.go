package health

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// A hanging probe runs once, every caller returns in time, and the next probe starts afresh.
func TestHangingProbeRunsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q probe
		answer := make(chan error)
		var asked atomic.Int32
		ask := func() error {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			return q.run(ctx, func() error { asked.Add(1); return <-answer }, "silence")
		}
		begin := time.Now()
		for range 3 {
			if err := ask(); err == nil || !strings.HasPrefix(err.Error(), "silence (asked ") {
				t.Errorf("a question that hangs: %v", err)
			}
		}
		if took := time.Since(begin); asked.Load() != 1 || took != 3*timeout {
			t.Errorf("asked %d times, in %v", asked.Load(), took)
		}
		answer <- nil
		synctest.Wait()
		go func() { answer <- errors.New("broken") }()
		if err := ask(); err == nil || err.Error() != "broken" || asked.Load() != 2 {
			t.Errorf("asked again: %v, %d times", err, asked.Load())
		}
	})
}
