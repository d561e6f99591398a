package chunks

import (
	"math"
	"slices"
	"sync"
	"time"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/fs"
)

// The weights of a new sample in the moving averages, and their half-lives while the server is
// idle. An idle server has no queue, and its old errors fade.
const (
	latencyWeight = 0.1
	queueWeight   = 0.05
	errorWeight   = 0.02

	queueHalfLife = 2 * time.Second
	errorHalfLife = 30 * time.Second
	// for latency, so that a slow server that gets no requests is eventually tried again
	slowHalfLife = 20 * time.Second
)

// loadStats holds exponentially weighted moving averages of a server's load and health. The zero
// value is ready to use.
type loadStats struct {
	mu       sync.Mutex
	last     time.Time   // time of the latest sample
	used     time.Time   // when the latest request began
	latency  float64     // seconds
	queue    float64     // requests
	errors   float64     // 0..1
	inFlight int         // requests in flight
	writes   []time.Time // start times of the writes in flight, oldest first
	pace     conscience.PaceMeter
	readPace conscience.PaceMeter
}

func (f *loadStats) begin(now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.decayLocked(now)
	f.queue += queueWeight * (float64(f.inFlight) - f.queue)
	f.inFlight++
	f.used = now
}

// activity returns the number of requests in flight, and when the latest one began.
func (f *loadStats) activity() (inFlight int, used time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.inFlight, f.used
}

func (f *loadStats) end(now time.Time, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.decayLocked(now)
	f.inFlight--
	bad := 0.0
	if err != nil && countsAsError(err) {
		bad = 1
	}
	f.errors += errorWeight * (bad - f.errors)
}

// countsAsError reports whether err is the server's fault rather than the caller's.
func countsAsError(err error) bool {
	switch fs.KindOf(err) {
	case fs.KindUnavailable, fs.KindCorrupt, fs.KindOther:
		return true
	}
	return false
}

// beginWrite records the start of a write.
func (f *loadStats) beginWrite(now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.writes = append(f.writes, now)
}

// endWrite records the end of a write that began at start. A write that was far slower than usual
// replaces the average.
func (f *loadStats) endWrite(start, now time.Time, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if i := slices.IndexFunc(f.writes, start.Equal); i >= 0 {
		f.writes = slices.Delete(f.writes, i, i+1)
	}
	if err != nil {
		return
	}
	f.pace.Note(now, now.Sub(start))
	took, weight := now.Sub(start).Seconds(), latencyWeight
	if f.latency == 0 || took > 10*f.latency && took > slowWrite {
		weight = 1
	}
	f.latency += weight * (took - f.latency)
}

// slowWrite is the duration above which a write can count as an outlier, in seconds.
const slowWrite = 0.25

// decayLocked decays the averages by the idle time since the latest sample.
func (f *loadStats) decayLocked(now time.Time) {
	idle := now.Sub(f.last)
	f.last = now
	if idle <= 0 || f.inFlight > 0 {
		return
	}
	f.queue *= math.Exp2(-idle.Seconds() / queueHalfLife.Seconds())
	f.errors *= math.Exp2(-idle.Seconds() / errorHalfLife.Seconds())
	if f.latency > slowWrite/10 {
		f.latency *= math.Exp2(-idle.Seconds() / slowHalfLife.Seconds())
	}
}

func (f *loadStats) snapshot(now time.Time) (latency, queue, errors float64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.decayLocked(now)
	latency = f.latency
	if len(f.writes) > 0 { // a hanging write counts before it completes
		latency = max(latency, now.Sub(f.writes[0]).Seconds())
	}
	return latency, f.queue, f.errors
}

// noteTrial records a write that was made only to measure the disk.
func (f *loadStats) noteTrial(now time.Time, took time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.pace.Note(now, took)
}

func (f *loadStats) noteReadTrial(now time.Time, took time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.readPace.Note(now, took)
}

// recentPaces returns the paces of writes and of reads, in seconds.
func (f *loadStats) recentPaces(now time.Time) (write, read float64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.pace.Pace(now).Seconds(), f.readPace.Pace(now).Seconds()
}
