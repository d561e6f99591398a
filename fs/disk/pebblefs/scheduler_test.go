package pebblefs

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// backlog is a database that always has a compaction waiting.
type backlog struct {
	limit, asked, started atomic.Int32
	mu                    sync.Mutex // stands for the database's lock
}

func (b *backlog) GetAllowedWithoutPermission() int {
	b.asked.Add(1)
	return int(b.limit.Load())
}

func (b *backlog) GetWaitingCompaction() (bool, pebble.WaitingCompaction) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return true, pebble.WaitingCompaction{}
}

func (b *backlog) Schedule(pebble.CompactionGrantHandle) bool {
	b.started.Add(1)
	return true
}

func TestSchedulerStartsCompactionsWithoutPolling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db, s := &backlog{}, NewScheduler()
		s.Register(1, db)
		time.Sleep(time.Hour)
		if n := db.asked.Load(); n != 0 {
			t.Fatalf("an idle database was polled %d times", n)
		}
		flush := func(limit int32) {
			db.mu.Lock()
			defer db.mu.Unlock()
			db.limit.Store(limit)
			s.UpdateGetAllowedWithoutPermission()
		}
		want := func(started int32, after string) {
			t.Helper()
			synctest.Wait()
			if got := db.started.Load(); got != started {
				t.Fatalf("after %s, %d compactions have started, want %d", after, got, started)
			}
		}
		db.limit.Store(1)
		free, first := s.TrySchedule()
		if !free {
			t.Fatal("the first compaction must wait")
		}
		flush(1)
		want(0, "a flush at the limit")
		first.Done()
		want(1, "the end of the first")
		flush(2)
		want(2, "a flush that raises the limit")
		s.Unregister()
		flush(3)
		want(2, "closing")
	})
}
