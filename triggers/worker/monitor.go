package worker

import (
	"sync"
	"time"

	"github.com/wakefs/wakefs/triggers/command"
	"github.com/wakefs/wakefs/triggers/wake"
)

// monitorInterval is how often running workers are polled. An exceeded budget is noticed up to this
// much later.
const monitorInterval = 10 * time.Millisecond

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
	running  bool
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
	if !m.running {
		m.running = true
		go m.loop()
	}
}

// remove stops watching an invocation and returns its peak memory.
func (m *monitor) remove(w *watched) int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.active, w)
	return w.peak
}

func (m *monitor) loop() {
	tick := time.NewTicker(monitorInterval)
	defer tick.Stop()
	idle, last := 0, time.Now()
	for now := range tick.C {
		m.mu.Lock()
		var ran time.Duration
		for w := range m.active {
			ran += w.poll()
		}
		m.machine.relieve(m.active, now)
		m.demoted = m.priority.decide(now.Sub(last), ran, m.runnableLocked)
		last = now
		for w := range m.active {
			m.priority.apply(w.p, m.demoted)
			m.priority.applyToProgram(w, m.demoted)
		}
		idle++
		if len(m.active) > 0 {
			idle = 0
		}
		if idle > monitorIdleTicks {
			m.running, m.demoted = false, false
			m.mu.Unlock()
			return
		}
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
// passed, or if this poll is so late that the node itself is starved.
func (w *watched) account(cpu time.Duration) (ran time.Duration) {
	now := time.Now()
	since := now.Sub(w.polled)
	ran = cpu - w.polledCPU
	w.polled, w.polledCPU = now, cpu
	if late := since > 5*monitorInterval; ran < since && (late || now.Sub(w.started) > w.budget.Wall/2) && w.p.runnable() {
		w.starved = min(w.starved+since-ran, (maxStarved-1)*w.budget.Wall)
	}
	return ran
}

// poll kills the worker if it has exceeded a budget. It returns the CPU time used since the last
// poll.
func (w *watched) poll() (ran time.Duration) {
	program := w.programs.usage()
	w.memory = w.p.memory() + program.Memory + w.workMemory()
	w.peak = max(w.peak, w.memory)
	cpu, _ := w.p.cpu()
	ran = w.account(cpu)
	switch {
	case w.peak > w.budget.Memory:
		w.kill(&budgetError{Memory, formatSize(w.budget.Memory)})
	case cpu-w.cpu+program.CPU > w.budget.CPU:
		w.kill(&budgetError{CPU, formatDuration(w.budget.CPU)})
	case time.Since(w.started)-min(w.starved+program.Starved, (maxStarved-1)*w.budget.Wall) > w.budget.Wall:
		w.kill(&budgetError{Wall, formatDuration(w.budget.Wall)})
	}
	return ran
}
