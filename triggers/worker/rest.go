package worker

import (
	"os"
	"os/signal"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// While all invocations sleep, the monitor rests instead of polling them. Whatever could exceed a
// budget ends the rest: the end of a wall budget, a write, a change in a program's usage, and a
// worker that uses CPU time, which it needs to take memory. The kernel reports the last.

const (
	// quietTicks is the number of ticks without activity that precede a rest.
	quietTicks = 5
	maxRest    = 500 * time.Millisecond

	// wakingCPU is the CPU time of a worker that counts as activity.
	wakingCPU = 2 * time.Millisecond
	// The kernel checks that at its own ticks, at least every 10 ms, and a worker fills up to 2 MiB
	// in 1 ms. So an invocation that has less than this left is polled.
	restCPUMargin    = wakingCPU + 10*time.Millisecond
	restMemoryMargin = int64(restCPUMargin/time.Millisecond) * 2 << 20

	// cpuSignal is sent by a CPU timer. It is harmless if it arrives when no handler is set.
	cpuSignal = unix.SIGCHLD
)

// stir ends a rest, or postpones the next.
func (m *monitor) stir() {
	select {
	case m.stirred <- struct{}{}:
	default:
	}
}

// restLocked rests if it may, and returns for how long. It releases mu meanwhile.
func (m *monitor) restLocked() time.Duration {
	allowed := m.allowedRestLocked()
	if allowed <= monitorInterval {
		return 0
	}

	if m.signals == nil {
		m.signals = make(chan os.Signal, 1)
		signal.Notify(m.signals, cpuSignal)
	}
	var resting []*watched
	for w := range m.active {
		timer, err := w.p.signalAt(w.polledCPU + wakingCPU)
		if err != nil { // the worker has ended, or the node may have no more timers
			return 0
		}
		defer timer.delete()
		resting = append(resting, w)
	}

	m.mu.Unlock()
	begin := time.Now()
	select {
	case <-time.After(allowed):
	case <-m.signals:
	case <-m.stirred:
		m.stir() // for the next tick to see
	}
	m.mu.Lock()

	rested := min(time.Since(begin), allowed) // beyond that, the node was starved
	for _, w := range resting {
		w.polled = w.polled.Add(rested) // a worker that has just woken up was not starved
	}
	return rested
}

// stopSignalsLocked undoes what restLocked has set up.
func (m *monitor) stopSignalsLocked() {
	if m.signals != nil {
		signal.Stop(m.signals)
		m.signals = nil
	}
}

// allowedRestLocked returns for how long no invocation needs to be polled if none wakes up.
func (m *monitor) allowedRestLocked() time.Duration {
	if len(m.active) == 0 || m.demoted || m.priority.boost > 0 {
		return 0
	}

	allowed, all := maxRest, int64(0)
	for w := range m.active {
		elapsed := time.Since(w.started)
		isCloseToLimit := w.budget.Memory-w.memory < restMemoryMargin || w.budget.CPU-w.usedCPU < restCPUMargin
		if isCloseToLimit || elapsed > w.budget.Wall/2 && w.p.runnable() { // see account
			return 0
		}

		// A wait for a CPU that begins during the rest is not credited, hence the twentieth.
		allowed = min(allowed, w.budget.Wall-elapsed, w.budget.Wall/20)
		all += w.memory
	}

	if m.machine.isWatched(all) {
		return 0
	}
	return allowed
}

// A cpuTimer is a timer of timer_create(2).
type cpuTimer int32

// signalAt makes the kernel send cpuSignal to the node when the worker's CPU clock reaches a value.
func (p *process) signalAt(cpu time.Duration) (timer cpuTimer, err error) {
	var event struct { // struct sigevent, whose zero value means SIGEV_SIGNAL
		_      uint64
		signal int32
		_      [52]byte
	}
	event.signal = int32(cpuSignal)
	_, _, errno := unix.RawSyscall(unix.SYS_TIMER_CREATE,
		uintptr(p.cpuClock()), uintptr(unsafe.Pointer(&event)), uintptr(unsafe.Pointer(&timer)))
	if errno != 0 {
		return 0, errno
	}

	at := unix.ItimerSpec{Value: unix.NsecToTimespec(int64(cpu))}
	_, _, errno = unix.RawSyscall6(unix.SYS_TIMER_SETTIME, uintptr(timer), unix.TIMER_ABSTIME, uintptr(unsafe.Pointer(&at)), 0, 0, 0)
	if errno != 0 {
		timer.delete()
		return 0, errno
	}
	return timer, nil
}

func (t cpuTimer) delete() {
	_, _, _ = unix.RawSyscall(unix.SYS_TIMER_DELETE, uintptr(t), 0, 0) // the timer exists
}
