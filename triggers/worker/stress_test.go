//go:build stress

package worker

import (
	"os/exec"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/wakefs/wakefs/triggers/internal/testhost"
	"github.com/wakefs/wakefs/triggers/wake"
)

// TestStarved checks that time spent waiting for a CPU does not count against the wall budget.
func TestStarved(t *testing.T) {
	p := NewPool(Options{})
	t.Cleanup(func() { p.Close() })
	prog := compile(t, `//wake:on arrive /**
package main

import (
	"crypto/sha256"

	"github.com/wakefs/wakefs/triggers/wake"
)

func Handle(c *wake.Context, e wake.Event) error {
	b := make([]byte, 1<<20)
	for i := 0; i < 100; i++ {
		b[0] = sha256.Sum256(b)[0]
	}
	return nil
}
`)
	budget := prog.Spec.Budget
	invoke := func() Outcome {
		out, err := p.Invoke(t.Context(), prog, wake.Event{Type: wake.Arrive, Path: "/a", Name: "a"}, 1, budget,
			testhost.New(nil))
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	invoke() // warm up
	budget.Wall = 20*time.Millisecond + 2*invoke().Wall
	for range 4 * runtime.NumCPU() {
		hog := exec.Command("sh", "-c", "while :; do :; done")
		// Give it its own session, like the worker, because the scheduler may divide CPU time by
		// session.
		hog.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}
		if err := hog.Start(); err != nil {
			t.Fatal(err)
		}
		defer func() {
			hog.Process.Kill()
			hog.Wait()
		}()
	}
	out := invoke()
	switch {
	case out.Result == Succeeded && out.Wall <= budget.Wall:
		t.Fatalf("the call was not starved: it took %v", out.Wall)
	case out.Result != Succeeded && out.Wall < maxStarved*budget.Wall/2:
		t.Errorf("with a wall budget of %v: %+v", budget.Wall, out)
	}
	t.Logf("%v with a wall budget of %v after %v", out.Result, budget.Wall, out.Wall)
}
