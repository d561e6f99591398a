package worker

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/wakefs/wakefs/fs/sysmem"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/internal/testhost"
	"github.com/wakefs/wakefs/triggers/wake"
)

const hoardScript = `//wake:on arrive /**
package main

import (
	"bytes"

	"github.com/wakefs/wakefs/triggers/wake"
)

func Handle(c *wake.Context, e wake.Event) error {
	all := bytes.Repeat([]byte("x"), 32<<20)
	c.Stat("/")
	return c.WriteFile("/out", all[:1])
}
`

// TestMemoryPressure checks that, when the machine runs low on memory, the younger of two
// invocations is killed without counting as a failure, and that a single one fails.
func TestMemoryPressure(t *testing.T) {
	p := newPool(t)
	var scarce atomic.Bool
	m := &p.monitor.machine
	m.reserve = 64 << 20
	m.free = func() (int64, bool) {
		if scarce.Load() {
			return m.reserve - 1, true
		}
		return 1 << 40, true
	}
	prog := compile(t, hoardScript)
	type end struct {
		out Outcome
		err error
	}
	var ends [2]chan end
	var hosts [2]*blockingHost
	for i := range ends {
		ends[i] = make(chan end, 1)
		hosts[i] = &blockingHost{testhost.New(nil), make(chan struct{}), make(chan struct{})}
		go func() {
			out, err := p.Invoke(t.Context(), prog, wake.Event{Path: "/in"}, 1, prog.Spec.Budget, hosts[i])
			ends[i] <- end{out, err}
		}()
		<-hosts[i].entered // it has allocated its memory
	}
	// calls returns the number of workers that hold the script's memory, and the number killed.
	calls := func() (large, killed int) {
		p.monitor.mu.Lock()
		defer p.monitor.mu.Unlock()
		for w := range p.monitor.active {
			if w.memory >= 32<<20 {
				large++
			}
			if w.p.reason() != nil {
				killed++
			}
		}
		return large, killed
	}
	testkit.Until(t, "the monitor sees the memory of both", func() bool { large, _ := calls(); return large == 2 })
	scarce.Store(true)
	testkit.Until(t, "one invocation is killed", func() bool { _, killed := calls(); return killed >= 1 })
	hosts[1].release <- struct{}{} // Invoke waits for a call in progress
	var start *StartError
	if e := <-ends[1]; !errors.As(e.err, &start) {
		t.Errorf("the younger invocation: %+v", e)
	}
	testkit.Until(t, "the other invocation is killed", func() bool { _, killed := calls(); return killed == 1 })
	hosts[0].release <- struct{}{}
	if e := <-ends[0]; e.err != nil || e.out.Result != Exceeded || e.out.Reason != errNoMemoryLeft.Error() {
		t.Errorf("the remaining invocation: %+v", e)
	}
}

// TestIdleWorkerReleasesMemory checks that an idle worker returns the memory that its calls used.
func TestIdleWorkerReleasesMemory(t *testing.T) {
	if testkit.Race {
		t.Skip("the race detector never releases its own memory")
	}
	p := NewPool(Options{})
	t.Cleanup(func() { p.Close() })
	prog := compile(t, `//wake:on arrive /**
package main

import "github.com/wakefs/wakefs/triggers/wake"

func Handle(c *wake.Context, e wake.Event) error {
	b := make([]byte, 24<<20)
	for i := 0; i < len(b); i += 4096 {
		b[i] = 1
	}
	return nil
}
`)
	out, err := p.Invoke(t.Context(), prog, wake.Event{Type: wake.Arrive, Path: "/a", Name: "a"}, 1, prog.Spec.Budget,
		testhost.New(nil))
	if err != nil || out.Result != Succeeded {
		t.Fatalf("%+v, %v", out, err)
	}
	p.mu.Lock()
	w := p.idle[0]
	p.mu.Unlock()
	before := w.memory()
	if before < 24<<20 {
		t.Fatalf("only %d bytes resident after a call that touched 24 MiB", before)
	}
	// On a busy machine, the worker may get little CPU time.
	testkit.Eventually(t, "the memory is released", func() error {
		if now := w.memory(); now > before-(16<<20) {
			return fmt.Errorf("%d bytes, %d right after the call", now, before)
		}
		return nil
	})
}

// TestMachineMemory checks that the machine's memory is read, and in bytes rather than KiB.
func TestMachineMemory(t *testing.T) {
	if total, free := sysmem.ThisMachine().Measure(); total < 64<<20 || free <= 0 {
		t.Errorf("%d bytes in total, %d available", total, free)
	}
}
