package api

import (
	"sync"
	"time"
)

// repairPace tells how long it will take to make all stripes whole, from how it went since there were most.
type RepairETA struct {
	mu   sync.Mutex
	most uint64 // stripes with missing shards
	at   time.Time
	now  uint64
}

// see notes how many stripes miss shards.
func (r *RepairETA) Observe(missing uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if missing > r.now || missing == 0 {
		r.most, r.at = missing, time.Now()
	}
	r.now = missing
}

// left is the time until none does; 0: nothing is to be done, or nobody can tell.
func (r *RepairETA) left(missing uint64) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	if missing == 0 || missing >= r.most {
		return 0
	}
	return (time.Since(r.at) * time.Duration(missing) / time.Duration(r.most-missing)).Round(time.Second)
}
