package chunks

import (
	"math"
	"slices"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Weights of a new sample, and half-lives of a figure while no sample comes: an idle
// server has no queue, and is forgiven its errors in time.
const (
	latencyWeight = 0.1
	queueWeight   = 0.05
	errorWeight   = 0.02

	queueHalfLife = 2 * time.Second
	errorHalfLife = 30 * time.Second
	slowHalfLife  = 20 * time.Second // of a latency: a slow server that is left alone is tried again
)

// figures are the smoothed figures of a server. The zero value is ready.
type figures struct {
	mu      sync.Mutex
	last    time.Time   // of the latest sample
	latency float64     // seconds
	queue   float64     // requests
	errors  float64     // 0..1
	waiting int         // requests under way
	writes  []time.Time // when each write under way began, the oldest first
}

func (f *figures) begin(now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.decayLocked(now)
	f.queue += queueWeight * (float64(f.waiting) - f.queue)
	f.waiting++
}

func (f *figures) end(now time.Time, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.decayLocked(now)
	f.waiting--
	bad := 0.0
	if err != nil && countsAsError(err) {
		bad = 1
	}
	f.errors += errorWeight * (bad - f.errors)
}

// countsAsError tells the server's errors from the callers'.
func countsAsError(err error) bool {
	switch fs.KindOf(err) {
	case fs.KindUnavailable, fs.KindCorrupt, fs.KindOther:
		return true
	}
	return false
}

// writing notes that a write begins.
func (f *figures) writing(now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.writes = append(f.writes, now)
}

// wrote notes the end of a write that began at start. One that took very much longer than usual counts for more.
func (f *figures) wrote(start, now time.Time, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if i := slices.IndexFunc(f.writes, start.Equal); i >= 0 {
		f.writes = slices.Delete(f.writes, i, i+1)
	}
	if err != nil {
		return
	}
	took, weight := now.Sub(start).Seconds(), latencyWeight
	if f.latency == 0 || took > 10*f.latency && took > slowWrite {
		weight = 1
	}
	f.latency += weight * (took - f.latency)
}

// slowWrite is how long a write may take that is no news, seconds.
const slowWrite = 0.25

// decayLocked forgets with the time since the latest sample.
func (f *figures) decayLocked(now time.Time) {
	idle := now.Sub(f.last)
	f.last = now
	if idle <= 0 || f.waiting > 0 {
		return
	}
	f.queue *= math.Exp2(-idle.Seconds() / queueHalfLife.Seconds())
	f.errors *= math.Exp2(-idle.Seconds() / errorHalfLife.Seconds())
	if f.latency > slowWrite/10 {
		f.latency *= math.Exp2(-idle.Seconds() / slowHalfLife.Seconds())
	}
}

func (f *figures) now(now time.Time) (latency, queue, errors float64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.decayLocked(now)
	latency = f.latency
	if len(f.writes) > 0 { // one that does not end counts before it does
		latency = max(latency, now.Sub(f.writes[0]).Seconds())
	}
	return latency, f.queue, f.errors
}
