package meta

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// TestJumpOfTheClockEndsNothing sets the leader's clock a month ahead, or back.
func TestJumpOfTheClockEndsNothing(t *testing.T) {
	const month = 30 * 24 * time.Hour
	for _, jump := range []time.Duration{month, -month} {
		synctest.Test(t, func(t *testing.T) {
			var offset atomic.Int64
			h := newHistoryNodeWith(t, Options{
				SnapshotEvery: 1000 * time.Hour, KeepDead: 3 * time.Hour, SessionTTL: 30 * time.Second,
				Clock: func() int64 { return time.Now().UnixNano() + offset.Load() },
			})
			run := func(d time.Duration) {
				for range d / time.Second {
					h.placer.Report([]fs.ServerStatus{{ID: 1, Capacity: 1 << 40, Free: 1 << 39}})
					time.Sleep(time.Second)
				}
			}
			silent := openSession(t, h.Node, "silent")
			run(time.Second)
			h.write("scratch")
			h.remove("scratch")
			h.write("deleted")
			run(DefaultMinAge)
			h.remove("deleted")
			run(11 * time.Minute)
			offset.Store(int64(jump))
			run(11 * time.Minute)
			if h.report().Records != 1 {
				t.Errorf("after a jump of %v the trash is empty", jump)
			}
			if h.servers.count(1) > 0 {
				t.Errorf("after a jump of %v a stripe is deleted", jump)
			}
			if _, err := silent.GetAttr(t.Context(), fs.RootIno); err != nil {
				t.Errorf("after a jump of %v: %v", jump, err)
			}
		})
	}
}
