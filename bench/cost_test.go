package main

import (
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// Each sleep in the kernel is a context switch, on whichever thread.
func TestUsageCountsAllThreads(t *testing.T) {
	const sleeps = 200
	u, err := processes{os.Getpid()}.during(func() error {
		return parallel(t.Context(), 20, 2*sleeps, func(int) error {
			if err := unix.Nanosleep(&unix.Timespec{Nsec: 2e6}, nil); err != unix.EINTR {
				return err
			}
			return nil
		})
	})
	must(t, err)
	if u.switches < sleeps || u.cpu <= 0 || u.elapsed <= 0 {
		t.Errorf("usage is %+v, want at least %d switches and some time", u, sleeps)
	}
}

func TestCostWorkloads(t *testing.T) {
	var r report
	works := []costWork{processes.idle, processes.creates, processes.reads, processes.untar}
	for _, work := range works {
		samples, err := work(processes{os.Getpid()}, t.Context(), t.TempDir(), &tinySizes)
		must(t, err)
		r.add(true, samples)
	}
	if len(r.results) != 7 {
		t.Errorf("%d metrics, want 7", len(r.results))
	}
}
