package worker

import (
	"os"
	"os/exec"
	"os/signal"
	"testing"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

// TestCPUTimer checks that the kernel reports a process that wakes up and uses CPU time. The test
// is not parallel, because any child that ends sends the same signal.
func TestCPUTimer(t *testing.T) {
	cmd := exec.Command("sh", "-c", "read line; while :; do :; done")
	input, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer cmd.Wait()
	defer cmd.Process.Kill()

	signals := make(chan os.Signal, 1)
	signal.Notify(signals, cpuSignal)
	defer signal.Stop(signals)

	const at = 100 * time.Millisecond
	p := &process{proc: cmd.Process}
	timer, err := p.signalAt(at)
	if err != nil {
		t.Fatal(err)
	}
	defer timer.delete()

	input.Close()
	for used := time.Duration(0); used < at; used, _ = p.cpu() {
		<-signals // without one, the test's timeout ends this
	}
}

// TestAllowedRest checks that the monitor goes on polling a call that is close to a limit.
func TestAllowedRest(t *testing.T) {
	budget := wake.Budget{CPU: time.Second, Wall: time.Hour, Memory: 1 << 30}
	for name, c := range map[string]struct {
		call watched
		want time.Duration
	}{
		"far from its limits":        {watched{}, maxRest},
		"close to its memory budget": {watched{memory: budget.Memory - 1<<20}, 0},
		"close to its CPU budget":    {watched{usedCPU: budget.CPU - time.Millisecond}, 0},
		"large on this machine":      {watched{memory: 200 << 20}, 0},
		"at the end of its time":     {watched{started: time.Now().Add(-budget.Wall)}, 0},
	} {
		w := &c.call
		w.p, w.budget = &process{proc: &os.Process{Pid: -1}}, budget
		if w.started.IsZero() {
			w.started = time.Now()
		}

		m := monitor{active: map[*watched]struct{}{w: {}}, machine: memory{reserve: 256 << 20}}
		if got := max(0, m.allowedRestLocked()); got != c.want {
			t.Errorf("a call %s allows a rest of %v, want %v", name, got, c.want)
		}
	}
}
