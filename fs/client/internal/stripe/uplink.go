package stripe

import (
	"sync"
	"time"
)

// A relay saves a third of the writer's link, which gains up to 48 % when that link is the limit.
// But the data crosses the network twice. That takes about 15 % more CPU time in all, and costs as
// much of the rate where no link is full. So a writer sends the parity itself while its link is
// seen to be faster than 1 Gbit/s.
const (
	fastUplink    = 135e6    // bytes per second
	minUplinkLoad = 32 << 20 // bytes; less says nothing about the rate
	uplinkPeriod  = time.Minute
)

// uplink measures the rate of a writer's large stripes. It counts only writes that lie within its
// period, so the result is never more than the link carries.
type uplink struct {
	mu      sync.Mutex
	period  time.Time     // when the measurement began
	bytes   int           // of completed writes
	busy    time.Duration // for how long writes were running, up to counted
	counted time.Time
	running int
	fast    bool
}

// begin starts a write. The caller must pass the bytes that it has sent to end.
func (u *uplink) begin() (fast bool, end func(sent int)) {
	u.mu.Lock()
	defer u.mu.Unlock()
	began := u.countLocked()
	if began.Sub(u.period) > uplinkPeriod {
		u.period = began
		u.bytes = 0
		u.busy = 0
	}
	u.running++
	return u.fast, func(sent int) {
		u.mu.Lock()
		defer u.mu.Unlock()
		u.countLocked()
		u.running--
		if !began.Before(u.period) {
			u.bytes += sent
		}
		if u.bytes >= minUplinkLoad {
			u.fast = float64(u.bytes) > fastUplink*u.busy.Seconds()
		}
	}
}

// countLocked brings busy up to the present, and returns that.
func (u *uplink) countLocked() time.Time {
	now := time.Now()
	if u.running > 0 {
		u.busy += now.Sub(u.counted)
	}
	u.counted = now
	return now
}
