package worker

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

// TestCourtesy: while there is foreground work, workers are scheduled as idle and leave one CPU alone; at other times they are like
// any process.
func TestCourtesy(t *testing.T) {
	if c, ok := lookAtCPUs(); !ok {
		t.Skipf("needs two CPUs, has %d", c.all.Count())
	}
	var busy atomic.Bool
	p := NewPool(Options{Foreground: busy.Load})
	t.Cleanup(func() { p.Close() })
	prog := compile(t, copyScript)
	host := waketest.NewHost(map[string]string{"/in/a": "hello"}, nil)
	if !p.monitor.courtesy.scheduled {
		t.Skip("needs the right to make idle threads ordinary again")
	}
	// run runs something and returns on how many CPUs each thread of the worker may run, and whether they are scheduled as they should be.
	run := func() (counts []int, good bool) {
		good = true
		out, err := p.Invoke(t.Context(), prog, wake.Event{Type: wake.Arrive, Path: "/in/a", Name: "a"}, 1, prog.Spec.Budget, host)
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
			fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')'):])) // the first is the third
			want := strconv.Itoa(unix.SCHED_NORMAL)
			if busy.Load() {
				want = strconv.Itoa(unix.SCHED_IDLE)
			}
			good = good && fields[39] == want
		}
		return counts, good
	}
	all := p.monitor.courtesy.cpus.all.Count()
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

// TestCourtesyIsFair: foreground work goes first, but workers that starve behind it get an ordinary share for a while.
func TestCourtesyIsFair(t *testing.T) {
	foreground := true
	c := courtesy{foreground: func() bool { return foreground }}
	const tick = monitorInterval
	look := func(ran time.Duration, starving bool) bool {
		return c.decide(tick, ran, func() bool { return starving })
	}
	const window = int(starveAfter / tick)
	for i := range 5 * window { // now and then others are first, which is as it should be
		if !look(tick/5, true) || !look(0, i%2 == 0) {
			t.Fatalf("workers that get their part are not behind foreground work at look %d", i)
		}
	}
	behind := 0
	for range 10 * (window + fairLooks) {
		if look(0, true) {
			behind++
		}
	}
	if share := float64(behind) / float64(10*(window+fairLooks)); share < 0.25 || share > 0.4 {
		t.Errorf("workers that starve are behind %.2f of the time", share)
	}
	foreground = false
	if look(0, true) || look(tick, false) {
		t.Error("workers are behind nothing")
	}
}

// TestDescriptors: a worker does not inherit what the node has open without the mark to close it.
func TestDescriptors(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root to see what a worker has open")
	}
	name := filepath.Join(t.TempDir(), "open in the node")
	fd, err := unix.Open(name, unix.O_RDWR|unix.O_CREAT, 0o600) // without O_CLOEXEC
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fd)
	p := NewPool(Options{})
	t.Cleanup(func() { p.Close() })
	w, err := p.newBlank()
	if err != nil {
		t.Fatal(err)
	}
	defer w.discard()
	dir := fmt.Sprintf("/proc/%d/fd", w.proc.Pid)
	list, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range list {
		if to, _ := os.Readlink(filepath.Join(dir, e.Name())); strings.Contains(to, filepath.Base(name)) {
			t.Errorf("a worker has %s open", to)
		}
	}
}

// TestRest: a worker that has nothing to do gives back what its calls needed.
func TestRest(t *testing.T) {
	if testkit.Race {
		t.Skip("the race detector never gives back its own memory; the same test command runs this without it")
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
	out, err := p.Invoke(t.Context(), prog, wake.Event{Type: wake.Arrive, Path: "/a", Name: "a"}, 1, prog.Spec.Budget, waketest.NewHost(nil, nil))
	if err != nil || out.Result != Succeeded {
		t.Fatalf("%+v, %v", out, err)
	}
	p.mu.Lock()
	w := p.idle[0]
	p.mu.Unlock()
	before := w.memory()
	if before < 24<<20 {
		t.Fatalf("%d bytes after a call that needed more", before)
	}
	// A worker gets the time that nobody else wants: on a busy machine that can be little.
	testkit.Eventually(t, "the memory is given back", func() error {
		if now := w.memory(); now > before-(16<<20) {
			return fmt.Errorf("%d bytes, %d right after the call", now, before)
		}
		return nil
	})
}
