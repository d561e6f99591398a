package worker

import (
	"fmt"
	"os"
	"runtime"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// Workers normally have the scheduling priority of any process, but they yield to foreground work:
// requests of users. While there is some, workers are demoted: their CPU affinity excludes one
// CPU, and their threads run under SCHED_IDLE. A nice value would not be enough. The kernel lets a
// running thread finish its time slice, about 3 ms, before a thread that wakes up preempts it, and
// a request that crosses four threads would wait four times. SCHED_IDLE threads are preempted at
// once. They also get almost no CPU time next to busy threads, so starving workers return to normal
// priority for a while. The kernel also gives such threads the idle class for their own disk I/O.

// Workers are starving if they were runnable but got less than a tenth of one CPU during
// starveAfter. Over a shorter period, one or two mount requests could cause that. They then run at
// normal priority for boostTicks monitor ticks, which is two thirds of the time overall.
const (
	starveAfter = 100 * time.Millisecond
	boostTicks  = 20
)

// priority decides whether workers are demoted. Its fields are guarded by monitor.mu.
type priority struct {
	foreground func() bool // nil if there is never foreground work
	cpus       cpus
	spare      bool // there is a CPU to reserve
	canRestore bool // we may switch threads to SCHED_IDLE and back
	boost      int  // ticks left at normal priority, whatever the foreground work
	// How long workers have been demoted since the last starvation check, and their CPU time in
	// that period.
	waited, ran time.Duration
}

func (c *priority) init(foreground func() bool) {
	c.cpus, c.spare = affinityMasks()
	c.foreground, c.canRestore = foreground, canRestorePolicy()
}

// decide reports whether workers should be demoted. The monitor calls it on every tick, with the
// time since the last tick and the CPU time that workers used in it. starving reports whether a
// worker is runnable.
func (c *priority) decide(since, ran time.Duration, starving func() bool) (demoted bool) {
	if c.foreground == nil || !c.foreground() {
		c.boost, c.waited, c.ran = 0, 0, 0
		return false
	}
	if c.boost > 0 {
		c.boost--
		return c.boost == 0
	}
	c.waited, c.ran = c.waited+since, c.ran+ran
	if c.waited >= starveAfter {
		if c.ran < c.waited/10 && starving() {
			c.boost = boostTicks
		}
		c.waited, c.ran = 0, 0
	}
	return c.boost == 0
}

// apply demotes a worker, or restores its normal priority.
func (c *priority) apply(p *process, demoted bool) {
	if p.demoted == demoted {
		return
	}
	set := &c.cpus.all
	if demoted && c.spare {
		set = &c.cpus.demoted
	}
	eachThread(p.proc.Pid, func(tid int) {
		_ = unix.SchedSetaffinity(tid, set)
		c.setPolicy(tid, demoted)
	})
	p.demoted = demoted
}

// applyToProgram does the same for the program that a worker runs. What that starts later inherits
// the setting. It keeps all CPUs: it usually starts just after a request to the mount, and would
// size its thread pool for good by the CPUs that it has then.
func (c *priority) applyToProgram(w *watched, demoted bool) {
	p := w.programs.running()
	if p == nil || (w.demotedProgram == p) == demoted {
		return
	}
	p.EachThread(func(tid int) { c.setPolicy(tid, demoted) })
	w.demotedProgram = nil
	if demoted {
		w.demotedProgram = p
	}
}

// setPolicy switches a thread to SCHED_IDLE or back, if both are possible. It may have exited.
func (c *priority) setPolicy(tid int, demoted bool) {
	switch {
	case !c.canRestore:
	case demoted:
		_ = schedule(tid, unix.SCHED_IDLE)
	default:
		_ = schedule(tid, unix.SCHED_NORMAL)
	}
}

// schedule sets the scheduling policy of a thread, or of the calling thread if tid is 0. The thread
// keeps its nice value.
func schedule(tid int, policy uint32) error {
	attr, err := unix.SchedGetAttr(tid, 0)
	if err != nil {
		return err
	}
	return unix.SchedSetAttr(tid, &unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: policy, Nice: attr.Nice}, 0)
}

// canRestorePolicy reports whether this process may switch a thread from SCHED_IDLE back to
// SCHED_NORMAL. Users other than root usually may not.
func canRestorePolicy() bool {
	ok := make(chan bool)
	go func() {
		runtime.LockOSThread() // never unlocked, so that a thread stuck in SCHED_IDLE exits
		ok <- schedule(0, unix.SCHED_IDLE) == nil && schedule(0, unix.SCHED_NORMAL) == nil
	}()
	return <-ok
}

// cpus holds two affinity masks: all CPUs of this process, and those left to demoted workers.
type cpus struct{ all, demoted unix.CPUSet }

// affinityMasks returns the masks, and reports false if this process has fewer than two CPUs.
func affinityMasks() (c cpus, ok bool) {
	if unix.SchedGetaffinity(0, &c.all) != nil || c.all.Count() < 2 {
		return c, false
	}
	c.demoted = c.all
	for i := 0; ; i++ {
		if c.all.IsSet(i) {
			c.demoted.Clear(i)
			return c, true
		}
	}
}

// eachThread calls f for each thread of a process. It may miss a thread that is being created,
// which inherits its creator's settings, and it does nothing if the process has exited. Only the
// latency of other work depends on it.
func eachThread(pid int, f func(tid int)) {
	tasks, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	if err != nil {
		return
	}
	for _, t := range tasks {
		if tid, err := strconv.Atoi(t.Name()); err == nil {
			f(tid)
		}
	}
}
