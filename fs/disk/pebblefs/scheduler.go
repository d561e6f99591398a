package pebblefs

import "github.com/cockroachdb/pebble/v2"

// NewScheduler returns a compaction scheduler for one database. It is Pebble's default one without
// the ticker, which would wake an idle process ten times a second for each database.
//
// A compaction waits only while another one runs, whose end starts it. The ticker merely notices
// that the concurrency limit has risen meanwhile, which this scheduler checks after each flush.
func NewScheduler() pebble.CompactionScheduler {
	return scheduler{pebble.NewConcurrencyLimitSchedulerWithNoPeriodicGrantingForTest()}
}

type scheduler struct{ pebble.CompactionScheduler }

// UpdateGetAllowedWithoutPermission implements pebble.CompactionScheduler. It takes a free slot and
// returns it, which starts a waiting compaction. That needs the lock which the caller holds.
func (s scheduler) UpdateGetAllowedWithoutPermission() {
	go func() {
		if free, slot := s.TrySchedule(); free {
			slot.Done()
		}
	}()
}
