package worker

import (
	"context"
	"time"
)

// A call starts only when the machine has room for what its function has recently used, beside what
// the running calls will still take. Budgets cannot tell that: they are often many times the use. A
// call that would run alone always starts, since waiting could not help it.

const (
	// firstPeak is what the first calls of a version are expected to use, in bytes.
	firstPeak = 32 << 20
	// maxPeaks limits the versions whose peaks are remembered.
	maxPeaks = 1024
	// roomInterval is how often a call that waits for memory looks again.
	roomInterval = 20 * time.Millisecond
)

// awaitRoom waits until a call of a version may start. Unless it fails, the caller must then call
// monitor.leave.
func (p *Pool) awaitRoom(ctx context.Context, w *watched, version string) error {
	for {
		admitted, short := p.monitor.admit(w, version)
		if short {
			p.dropIdle()
			p.launcher.Load().Kept.Shrink()
		}
		if admitted {
			return nil
		}

		select {
		case <-time.After(roomInterval):
		case <-ctx.Done():
			p.monitor.leave(w, version, 0)
			return ctx.Err()
		}
	}
}

// dropIdle stops the idle workers, which keep the memory of their last calls.
func (p *Pool) dropIdle() {
	p.mu.Lock()
	idle := p.idle
	p.idle = nil
	p.mu.Unlock()

	for _, w := range idle {
		w.discard()
	}
}

// admit reports whether a call may start now, and whether memory is short. One large call is next
// at a time, so that smaller ones cannot overtake it for ever.
func (m *monitor) admit(w *watched, version string) (admitted, short bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	machine := &m.machine
	w.expected = machine.expect(version, w.budget.Memory)

	if large := w.expected >= machine.reserve/8; large { // as in relieve
		if machine.next != nil && machine.next != w {
			return false, false
		}
		short = !machine.fits(w.expected)
		if short && len(machine.admitted) > 0 {
			machine.next = w
			return false, true
		}
	}

	if machine.next == w {
		machine.next = nil
	}
	machine.admitted[w] = struct{}{}
	return true, short
}

// leave ends a call, or its wait. peak is 0 if it says nothing about the next call.
func (m *monitor) leave(w *watched, version string, peak int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.machine.next == w {
		m.machine.next = nil
	}
	delete(m.machine.admitted, w)
	if peak > 0 {
		m.machine.learn(version, peak)
	}
}

// expect returns the bytes that a call of a version will probably use.
func (m *memory) expect(version string, budget int64) int64 {
	if peak, known := m.peaks[version]; known {
		return peak
	}
	return min(firstPeak, budget)
}

// learn records the peak of a call. An outlier is forgotten over some tens of calls.
func (m *memory) learn(version string, peak int64) {
	last, known := m.peaks[version]
	if m.peaks == nil || !known && len(m.peaks) >= maxPeaks {
		m.peaks = map[string]int64{}
	}
	m.peaks[version] = max(peak, last-last/16)
}

// fits reports whether the machine keeps its reserve if one more call takes some bytes.
func (m *memory) fits(bytes int64) bool {
	for w := range m.admitted {
		bytes += max(0, w.expected-w.memory)
	}
	free, known := m.free()
	return !known || free-bytes >= m.reserve
}
