package api

import (
	"sync"
	"time"
)

// RepairETA estimates the remaining repair time from the progress since the number of degraded
// stripes last rose. It serves as well for the bytes that are left to move. It is safe for
// concurrent use.
type RepairETA struct {
	mu      sync.Mutex
	peak    uint64 // stripes with missing shards
	at      time.Time
	current uint64
}

// Observe records the current number of degraded stripes.
func (r *RepairETA) Observe(missing uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if missing > r.current || missing == 0 {
		r.peak, r.at = missing, time.Now()
	}
	r.current = missing
}

// left returns the estimated time until no stripe is degraded, or 0 if none is or there is no
// estimate.
func (r *RepairETA) left(missing uint64) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	if missing == 0 || missing >= r.peak {
		return 0
	}
	return (time.Since(r.at) * time.Duration(missing) / time.Duration(r.peak-missing)).Round(time.Second)
}
