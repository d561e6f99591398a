package calllog

import (
	"slices"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs/funcapi"
)

const (
	paceCalls = 512             // calls per function whose durations are kept
	rateSlots = 12              // buckets of the call rate
	rateSlot  = 5 * time.Second // length of a bucket
)

// stats holds the statistics of all functions. The zero value is empty. It is safe for concurrent
// use.
type stats struct {
	mu sync.Mutex // leaf
	m  map[string]*functionStats
}

type functionStats struct {
	used   funcapi.Used
	last   string
	lastAt time.Time
	cold   string
	wall   window
	wake   window
	rate   [rateSlots]struct{ slot, calls int64 }
}

// window is a ring of recent durations.
type window struct {
	list []time.Duration // at most paceCalls; the oldest is at next
	next int
}

func (w *window) add(d time.Duration) {
	if len(w.list) < paceCalls {
		w.list = append(w.list, d)
		return
	}
	w.list[w.next] = d
	w.next = (w.next + 1) % paceCalls
}

// quantiles returns the median and the 99th percentile by nearest rank, rounded to 10 µs, or 0 if
// the window is empty.
func (w *window) quantiles() (p50, p99 time.Duration) {
	n := len(w.list)
	if n == 0 {
		return 0, 0
	}
	s := slices.Sorted(slices.Values(w.list))
	at := func(p int) time.Duration { return s[max(0, (n*p+99)/100-1)].Round(10 * time.Microsecond) }
	return at(50), at(99)
}

// note counts a log entry if it describes a call.
func (s *stats) note(e *funcapi.Entry) {
	if e.Invocation == 0 || e.Result == funcapi.ResultDropped {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.m[e.Trigger]
	if f == nil {
		if s.m == nil {
			s.m = make(map[string]*functionStats)
		}
		f = &functionStats{used: funcapi.Used{Calls: make(map[string]uint64)}}
		s.m[e.Trigger] = f
	}
	u := &f.used
	u.Calls[e.Result]++
	u.CPU += e.CPU
	u.Wall += e.Wall
	u.Read += e.Read
	u.Written += e.Written
	u.Ops += e.Ops
	u.ReadNear += e.ReadNear
	u.ReadFar += e.ReadFar
	u.Conflicts += uint64(e.Conflicts)
	f.last, f.lastAt, f.cold = e.Result, e.Time, e.Cold
	f.wall.add(e.Wall)
	if e.Attempt == 1 && !e.Resumed {
		f.wake.add(e.Latency)
		u.Woken++
		u.Wake += e.Latency
	}
	slot := e.Time.UnixNano() / int64(rateSlot)
	r := &f.rate[slot%rateSlots]
	if r.slot != slot {
		r.slot, r.calls = slot, 0
	}
	r.calls++
}

// pace returns a function's statistics. ok is false if it was never called.
func (s *stats) pace(trigger string, now time.Time) (p funcapi.Pace, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.m[trigger]
	if f == nil {
		return p, false
	}
	p = funcapi.Pace{Calls: len(f.wall.list), Used: f.used, Last: f.last, LastAt: f.lastAt, Cold: f.cold}
	p.Used.Calls = make(map[string]uint64, len(f.used.Calls))
	for result, n := range f.used.Calls {
		p.Used.Calls[result] = n
	}
	p.P50, p.P99 = f.wall.quantiles()
	p.Wake50, p.Wake99 = f.wake.quantiles()
	slot, calls := now.UnixNano()/int64(rateSlot), int64(0)
	for _, r := range f.rate {
		if r.slot > slot-rateSlots && r.slot <= slot {
			calls += r.calls
		}
	}
	// The current bucket is incomplete.
	span := (rateSlots-1)*rateSlot + time.Duration(now.UnixNano()%int64(rateSlot))
	p.Rate = float64(calls) / span.Seconds()
	return p, true
}

// forget drops the statistics of a removed function.
func (s *stats) forget(trigger string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.m, trigger)
}
