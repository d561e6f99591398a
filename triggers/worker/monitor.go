package worker

import (
	"runtime"
	"sync"
	"time"

	"github.com/wakefs/wakefs/triggers/command"
	"github.com/wakefs/wakefs/triggers/wake"
)

// monitorInterval is how often running workers are polled. An exceeded budget is noticed up to this
// much later.
const monitorInterval = 10 * time.Millisecond

// While all invocations sleep, the monitor rests for as long as none could reach a limit, and at
// most for maxRest. The rest is added to monitorInterval. It saves 60 % of the CPU time that
// a node takes while a script sleeps.
const maxRest = 40 * time.Millisecond

// fillRate is the bytes of new memory that a thread can touch in 1 ms. Workers have no huge pages.
const fillRate = 4 << 20

// monitorIdleTicks is the number of ticks without a running worker after which the monitor's
// goroutine exits.
const monitorIdleTicks = 100

// watched is one running invocation.
type watched struct {
	p          *process
	programs   *programs    // that the worker runs; they count as part of it
	workMemory func() int64 // returns the bytes that its work folder takes
	budget     wake.Budget
	started    time.Time
	cpu        time.Duration // the process's CPU clock at the start
	memory     int64         // in use, in bytes; guarded by monitor.mu
	peak       int64         // the highest value of memory; guarded by monitor.mu
	expected   int64         // the peak for which room was found

	starved   time.Duration // time spent runnable but waiting for a CPU
	polled    time.Time     // when the worker was last polled
	polledCPU time.Duration // its CPU clock at that time
	rest      time.Duration // how long it cannot exceed a budget after that poll; 0 unless it sleeps

	demotedProgram *command.Process // the program that yields to foreground work, or nil
}

// kill kills the worker and its program. Only the first reason is recorded.
func (w *watched) kill(reason error) {
	w.p.kill(reason)
	if p := w.programs.running(); p != nil {
		p.Kill()
	}
}

// monitor kills workers that exceed their CPU, wall-time or memory budget or exhaust the machine's
// memory, and demotes workers during foreground work. Its goroutine runs only while there are
// invocations.
type monitor struct {
	mu       sync.Mutex // only leaf locks are taken under it
	active   map[*watched]struct{}
	timer    *time.Timer // nil unless the goroutine runs
	lastTick time.Time
	rests    bool // the timer is set to more than monitorInterval after lastTick
	priority priority
	demoted  bool // workers currently yield to foreground work
	machine  memory
}

func (m *monitor) add(w *watched) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.active == nil {
		m.active = map[*watched]struct{}{}
	}
	m.active[w] = struct{}{}
	m.priority.apply(w.p, m.demoted)
	if m.timer == nil {
		m.timer, m.lastTick = time.NewTimer(monitorInterval), time.Now()
		go m.loop(m.timer)
	}
	m.endRestLocked()
}

// endRest makes the next poll happen within monitorInterval.
func (m *monitor) endRest() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.endRestLocked()
}

func (m *monitor) endRestLocked() {
	if m.rests {
		m.scheduleLocked(0)
	}
}

func (m *monitor) scheduleLocked(rest time.Duration) {
	m.rests = rest > 0
	m.timer.Reset(time.Until(m.lastTick.Add(monitorInterval + rest)))
}

// safeRestLocked returns how long no invocation can exceed its budget, and all together cannot take
// half of the machine's reserve.
func (m *monitor) safeRestLocked() time.Duration {
	if len(m.active) == 0 || m.demoted || m.priority.boost > 0 {
		return 0
	}

	rest, threads := maxRest, 0
	for w := range m.active {
		rest = min(rest, w.rest)
		threads += w.threads()
	}
	if m.machine.reserve > 0 {
		rest = min(rest, timeToFill(m.machine.reserve/2, min(threads, runtime.NumCPU())))
	}
	return rest
}

func timeToFill(bytes int64, threads int) time.Duration {
	return time.Duration(bytes/fillRate) * time.Millisecond / time.Duration(threads)
}

// remove stops watching an invocation and returns its peak memory.
func (m *monitor) remove(w *watched) int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.active, w)
	return w.peak
}

func (m *monitor) loop(timer *time.Timer) {
	idle, rest := 0, time.Duration(0)
	for now := range timer.C {
		m.mu.Lock()
		var ran time.Duration
		for w := range m.active {
			ran += w.poll(rest)
		}
		m.machine.relieve(m.active, now)
		m.demoted = m.priority.decide(now.Sub(m.lastTick), ran, m.runnableLocked)
		m.lastTick = now
		for w := range m.active {
			m.priority.apply(w.p, m.demoted)
			m.priority.applyToProgram(w, m.demoted)
		}
		idle++
		if len(m.active) > 0 {
			idle = 0
		}
		if idle > monitorIdleTicks {
			m.timer, m.demoted = nil, false
			m.mu.Unlock()
			return
		}
		rest = m.safeRestLocked()
		m.scheduleLocked(rest)
		m.mu.Unlock()
	}
}

// runnableLocked reports whether any invocation is runnable.
func (m *monitor) runnableLocked() bool {
	for w := range m.active {
		if w.p.runnable() || w.programs.usage().Starving {
			return true
		}
	}
	return false
}

// maxStarved limits the elapsed time of an invocation that is starved of CPU, as a multiple of its
// wall budget.
const maxStarved = 10

// account returns the CPU time used since the last poll. It adds the rest of that period to
// w.starved if the worker is runnable. That is checked only after half of the wall budget has
// passed, or if this poll is so late that the node itself is starved. The monitor's own rest does
// not count as starvation.
func (w *watched) account(cpu, rested time.Duration) (ran time.Duration, isStarved bool) {
	now := time.Now()
	since := now.Sub(w.polled) - rested
	ran = cpu - w.polledCPU
	w.polled, w.polledCPU = now, cpu
	isLate := since > 5*monitorInterval
	isStarved = ran < since && (isLate || now.Sub(w.started) > w.budget.Wall/2) && w.p.runnable()
	if isStarved {
		w.starved = min(w.starved+since-ran, (maxStarved-1)*w.budget.Wall)
	}
	return ran, isStarved
}

// threads returns how many of the worker's threads can run at once.
func (w *watched) threads() int {
	if w.p.pipes != nil { // a compiled function can raise GOMAXPROCS
		return runtime.NumCPU()
	}
	return 1
}

// poll kills the worker if it has exceeded a budget. It returns the CPU time used since the last
// poll.
func (w *watched) poll(rested time.Duration) time.Duration {
	program, lastMemory := w.programs.usage(), w.memory
	w.memory = w.p.memory() + program.Memory + w.workMemory()
	w.peak = max(w.peak, w.memory)
	cpu, _ := w.p.cpu()
	ran, isStarved := w.account(cpu, rested)

	cpuLeft := w.budget.CPU - (cpu - w.cpu + program.CPU)
	wallLeft := w.budget.Wall - time.Since(w.started) + min(w.starved+program.Starved, (maxStarved-1)*w.budget.Wall)
	w.rest = 0
	switch {
	case w.peak > w.budget.Memory:
		w.kill(&budgetError{Memory, formatSize(w.budget.Memory)})
	case cpuLeft < 0:
		w.kill(&budgetError{CPU, formatDuration(w.budget.CPU)})
	case wallLeft < 0:
		w.kill(&budgetError{Wall, formatDuration(w.budget.Wall)})
	case ran == 0 && !isStarved && w.memory == lastMemory:
		threads := w.threads()
		// Half of the wall time is kept, in which a worker that wakes up can be found starving.
		w.rest = min(timeToFill(w.budget.Memory-w.memory, threads), cpuLeft/time.Duration(threads), wallLeft/2)
	}
	return ran
}
