package sessions

import (
	"maps"
	"sync"
	"time"
)

// After a wrong login, the next must wait for firstDelay. That doubles up to maxDelay, and is
// forgotten after a quiet forgetAfter.
const (
	firstDelay  = time.Second
	maxDelay    = time.Minute
	forgetAfter = 10 * time.Minute
	maxCallers  = 10_000
)

// A Throttle slows down callers who guess. The zero value is ready, and safe for concurrent use.
type Throttle struct {
	mu      sync.Mutex
	callers map[string]penalty
}

type penalty struct {
	since time.Time
	delay time.Duration
}

// Try calls check, unless the caller has failed too recently. Then wait is the time that is left.
// check must not block.
func (t *Throttle) Try(caller string, check func() bool) (ok bool, wait time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.callers) >= maxCallers {
		maps.DeleteFunc(t.callers, func(_ string, p penalty) bool { return time.Since(p.since) > p.delay })
		if _, known := t.callers[caller]; !known && len(t.callers) >= maxCallers {
			return false, firstDelay
		}
	}
	p := t.callers[caller]
	if quiet := time.Since(p.since); quiet < p.delay {
		return false, p.delay - quiet
	} else if quiet > forgetAfter {
		p.delay = 0
	}
	if check() {
		delete(t.callers, caller)
		return true, 0
	}
	if t.callers == nil {
		t.callers = make(map[string]penalty)
	}
	t.callers[caller] = penalty{time.Now(), min(max(2*p.delay, firstDelay), maxDelay)}
	return false, 0
}
