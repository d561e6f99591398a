package bucket

import (
	"sync"
	"time"
)

// paceStep is the most sending time that is granted at once. It is also the most that can be saved
// up, which makes up for timers that fire late.
const paceStep = 50 * time.Millisecond

// pacer spreads the bytes of all uploads evenly over time.
type pacer struct {
	rate int64 // bytes per second; immutable

	mu   sync.Mutex
	busy time.Time // the bytes that were granted use up the rate until then
}

// reserve grants n of the bytes that the caller wants to send, after a pause.
func (p *pacer) reserve(want int) (n int, pause time.Duration) {
	most := max(p.rate/int64(time.Second/paceStep), 1)
	granted := min(int64(want), most)
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	if earliest := now.Add(-paceStep); p.busy.Before(earliest) {
		p.busy = earliest
	}
	p.busy = p.busy.Add(time.Duration(granted * int64(time.Second) / p.rate))
	return int(granted), p.busy.Sub(now)
}
