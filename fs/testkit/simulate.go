package testkit

import (
	"bytes"
	"cmp"
	"flag"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// simulatedEnv names the test that a process was started for by Simulate.
const simulatedEnv = "WAKEFS_TEST_SIMULATED"

// Simulate runs f under testing/synctest, where the clock advances only while all goroutines
// wait. Timeouts, leases and elections then do not depend on the speed of the machine.
//
// f runs in a process of its own, because package wire pools channels and a channel must not
// cross the border of a synctest bubble. A test calls Simulate once, and does nothing else but
// call t.Parallel.
//
// The clock also stands still while a goroutine waits for a mutex. If the holder of that mutex
// waits for a timer, the test hangs, and fails at a timeout with the stacks of all goroutines.
// A long run sets that timeout with WAKEFS_SIMULATION_TIMEOUT.
func Simulate(t *testing.T, f func(t *testing.T)) {
	t.Helper()
	if os.Getenv(simulatedEnv) == t.Name() {
		synctest.Test(t, func(t *testing.T) {
			// The clock stops when the test ends. Goroutines that still wait for a timeout must
			// end before that, or synctest reports them as leaked.
			t.Cleanup(func() { time.Sleep(Patience) })
			f(t)
		})
		return
	}
	pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"
	timeout := Patience
	if Race { // the detector makes a simulation ten times slower
		timeout *= 4
	}
	limit := cmp.Or(os.Getenv("WAKEFS_SIMULATION_TIMEOUT"), timeout.String())
	args := []string{"-test.v", "-test.run=" + pattern, "-test.timeout=" + limit}
	if dir := flag.Lookup("test.gocoverdir").Value.String(); dir != "" {
		args = append(args, "-test.gocoverdir="+dir)
	}
	cmd := exec.CommandContext(t.Context(), "/proc/self/exe", args...)
	cmd.Env = append(os.Environ(), simulatedEnv+"="+t.Name())
	out, err := cmd.CombinedOutput()
	t.Logf("%s", out)
	if err != nil {
		t.Fatalf("the simulation failed: %v", err)
	}
	if !bytes.Contains(out, []byte("--- PASS: "+t.Name()+" ")) {
		t.Fatal("the simulation was skipped")
	}
}
