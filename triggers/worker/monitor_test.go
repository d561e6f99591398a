package worker

import (
	"errors"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/triggers/command"
	"github.com/wakefs/wakefs/triggers/wake"
)

// noSuchPid is above the kernel's highest process ID.
const noSuchPid = 1 << 23

// watchSleeper adds a call that uses no CPU time to a new monitor. The monitor's goroutine ends
// with the test.
func watchSleeper(t *testing.T, budget wake.Budget, memory func() int64) (*monitor, *watched) {
	m := new(monitor)
	w := &watched{
		p: &process{proc: &os.Process{Pid: noSuchPid}}, programs: new(programs), workMemory: memory,
		budget: budget, started: time.Now(), polled: time.Now(),
	}
	m.add(w)
	t.Cleanup(func() {
		m.remove(w)
		time.Sleep(2 * monitorIdleTicks * monitorInterval)
	})
	return m, w
}

// wantStopped checks that a call which exceeds a budget now is stopped within monitorInterval.
func wantStopped(t *testing.T, w *watched, resource Resource) {
	t.Helper()
	if err := w.p.reason(); err != nil {
		t.Fatalf("the call was stopped early: %v", err)
	}
	time.Sleep(monitorInterval + time.Millisecond)
	if over, ok := errors.AsType[*budgetError](w.p.reason()); !ok || over.resource != resource {
		t.Errorf("the call is over its %s budget, and the reason for stopping it is %v", resource, w.p.reason())
	}
}

func TestMonitorRestsWhileCallsSleep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var polls atomic.Int64
		budget := wake.Budget{CPU: time.Second, Wall: time.Minute, Memory: 128 << 20}
		_, w := watchSleeper(t, budget, func() int64 {
			polls.Add(1)
			return 0
		})
		time.Sleep(10 * time.Second)
		if n := polls.Load(); n > 250 {
			t.Errorf("%d polls in 10 s", n)
		}
		time.Sleep(budget.Wall - 10*time.Second)
		wantStopped(t, w, Wall)
	})
}

// TestRestLoosensNoBudget lets a call wake up at each moment of a rest.
func TestRestLoosensNoBudget(t *testing.T) {
	for _, limit := range []int64{8 << 20, 128 << 20, 1 << 30} {
		budget := wake.Budget{CPU: time.Second, Wall: time.Minute, Memory: limit}
		for delay := time.Second; delay < time.Second+monitorInterval+maxRest; delay += time.Millisecond {
			synctest.Test(t, func(t *testing.T) {
				woken := time.Now().Add(delay)
				_, w := watchSleeper(t, budget, func() int64 { return max(0, time.Since(woken).Milliseconds()) * fillRate })
				time.Sleep(delay + timeToFill(limit, 1))
				wantStopped(t, w, Memory)
			})

			synctest.Test(t, func(t *testing.T) {
				m, w := watchSleeper(t, budget, func() int64 { return 0 })
				time.Sleep(delay)
				w.programs.mu.Lock()
				w.programs.past = command.Usage{CPU: 2 * budget.CPU}
				w.programs.mu.Unlock()
				m.endRest()
				time.Sleep(monitorInterval + time.Millisecond)
				if w.p.reason() == nil {
					t.Error("a call whose program is over its CPU budget is not stopped")
				}
			})
		}
	}
}
