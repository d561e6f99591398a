package janitor

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// TestWorkers checks the concurrency for each stripe size and under foreground load, and that a
// job's error is returned.
func TestWorkers(t *testing.T) { synctest.Test(t, simulateWorkers) }

func simulateWorkers(t *testing.T) {
	for name, c := range map[string]struct {
		bytes uint32
		busy  bool
		most  int32
	}{
		"small": {100, false, maxWorkers}, "half a stripe": {fs.MaxStripe / 2, false, 2},
		"large": {fs.MaxStripe, false, 1}, "small, mount busy": {100, true, 1},
	} {
		w := newWorkers(t.Context(), func() bool { return c.busy })
		var now, done atomic.Int32
		var mu sync.Mutex
		var most int32
		for range 3 * maxWorkers {
			if err := w.start(c.bytes, func() error {
				mu.Lock()
				most = max(most, now.Add(1))
				mu.Unlock()
				time.Sleep(time.Millisecond)
				now.Add(-1)
				done.Add(1)
				return nil
			}); err != nil {
				t.Fatal(err)
			}
		}
		if err := w.wait(); err != nil || done.Load() != 3*maxWorkers || most != c.most {
			t.Errorf("%s: %d done, up to %d at a time, want %d; %v", name, done.Load(), most, c.most, err)
		}
		w = newWorkers(t.Context(), func() bool { return c.busy })
		failed := errors.New("failed")
		if err := w.start(c.bytes, func() error { return failed }); err != nil && err != failed {
			t.Error(err)
		}
		if err := w.wait(); err != failed {
			t.Errorf("%s: %v", name, err)
		}
	}
}
