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
		result := make(chan error)
		var runs atomic.Int32
		ask := func() error {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			return q.run(ctx, func() error { runs.Add(1); return <-result }, "silence")
		}
		begin := time.Now()
		for range 3 {
			if err := ask(); err == nil || !strings.HasPrefix(err.Error(), "silence (no response for ") {
				t.Errorf("a hanging probe returned %v", err)
			}
		}
		if took := time.Since(begin); runs.Load() != 1 || took != 3*timeout {
			t.Errorf("the probe ran %d times in %v", runs.Load(), took)
		}
		result <- nil
		synctest.Wait()
		go func() { result <- errors.New("broken") }()
		if err := ask(); err == nil || err.Error() != "broken" || runs.Load() != 2 {
			t.Errorf("the second probe returned %v after %d runs", err, runs.Load())
		}
	})
}
