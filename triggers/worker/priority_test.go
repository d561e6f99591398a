package worker

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/internal/testhost"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

// TestPriority checks that workers run under SCHED_IDLE and stay off one CPU during foreground
// work, and have normal priority otherwise.
func TestPriority(t *testing.T) {
	if c, ok := affinityMasks(); !ok {
		t.Skipf("needs two CPUs, has %d", c.all.Count())
	}
	var busy atomic.Bool
	p := NewPool(Options{Foreground: busy.Load})
	t.Cleanup(func() { p.Close() })
	prog := compile(t, copyScript)
	host := waketest.NewHost(map[string]string{"/in/a": "hello"}, nil)
	if !p.monitor.priority.canRestore {
		t.Skip("needs permission to switch threads from SCHED_IDLE back to SCHED_NORMAL")
	}
	// run invokes the script. It returns the number of CPUs that each thread of the worker may use,
	// and whether all threads have the expected policy.
	run := func() (counts []int, good bool) {
		good = true
		out, err := p.Invoke(t.Context(), prog, wake.Event{Type: wake.Arrive, Path: "/in/a", Name: "a"}, 1,
			prog.Spec.Budget, testhost.Of(host))
		if err != nil || out.Result != Succeeded {
			t.Fatalf("%+v, %v", out, err)
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		pid := p.idle[0].proc.Pid
		tasks, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
		if err != nil {
			t.Fatal(err)
		}
		for _, task := range tasks {
			var tid int
			fmt.Sscan(task.Name(), &tid)
			var set unix.CPUSet
			if err := unix.SchedGetaffinity(tid, &set); err != nil {
				t.Fatal(err)
			}
			counts = append(counts, set.Count())
			stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", tid))
			if err != nil {
				t.Fatal(err)
			}
			// fields[0] is the end of field 2, so fields[39] is the policy
			fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')'):]))
			want := strconv.Itoa(unix.SCHED_NORMAL)
			if busy.Load() {
				want = strconv.Itoa(unix.SCHED_IDLE)
			}
			good = good && fields[39] == want
		}
		return counts, good
	}
	all := p.monitor.priority.cpus.all.Count()
	for _, b := range []bool{false, true, false} {
		busy.Store(b)
		want := all
		if b {
			want--
		}
		testkit.Eventually(t, fmt.Sprintf("the worker's threads while foreground work is %v", b), func() error {
			counts, good := run()
			for _, n := range counts {
				good = good && n == want
			}
			if !good {
				return fmt.Errorf("they may run on %v CPUs of %d, want %d", counts, all, want)
			}
			return nil
		})
	}
}

// TestStarvingWorkersAreBoosted checks that foreground work has priority, but that starving workers
// return to normal priority for a while.
func TestStarvingWorkersAreBoosted(t *testing.T) {
	foreground := true
	c := priority{foreground: func() bool { return foreground }}
	const tick = monitorInterval
	decide := func(ran time.Duration, starving bool) bool {
		return c.decide(tick, ran, func() bool { return starving })
	}
	const window = int(starveAfter / tick)
	for i := range 5 * window { // occasional waits are not starvation
		if !decide(tick/5, true) || !decide(0, i%2 == 0) {
			t.Fatalf("workers that get enough CPU time are not demoted at tick %d", i)
		}
	}
	demoted := 0
	for range 10 * (window + boostTicks) {
		if decide(0, true) {
			demoted++
		}
	}
	if share := float64(demoted) / float64(10*(window+boostTicks)); share < 0.25 || share > 0.4 {
		t.Errorf("starving workers are demoted %.2f of the time, want 0.25 to 0.4", share)
	}
	foreground = false
	if decide(0, true) || decide(tick, false) {
		t.Error("workers are demoted without foreground work")
	}
}
