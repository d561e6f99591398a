//go:build stress

package worker

import (
	"os/exec"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

// TestStarved: a call that others keep from running for longer than its wall budget is not to
// blame.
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
		out, err := p.Invoke(t.Context(), prog, wake.Event{Type: wake.Arrive, Path: "/a", Name: "a"}, 1, budget, waketest.NewHost(nil, nil))
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	invoke() // what it needs is warm
	budget.Wall = 20*time.Millisecond + 2*invoke().Wall
	for range 4 * runtime.NumCPU() {
		hog := exec.Command("sh", "-c", "while :; do :; done")
		// A session of its own, like the worker: the scheduler may share time out by session.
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
		t.Fatalf("nothing kept the call from running: it took %v", out.Wall)
	case out.Result != Succeeded && out.Wall < maxStarved*budget.Wall/2:
		t.Errorf("of %v: %+v", budget.Wall, out)
	}
	t.Logf("%v of %v after %v", out.Result, budget.Wall, out.Wall)
}
