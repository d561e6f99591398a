package main

import (
	"errors"
	"os"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// processes holds the IDs of the processes whose usage is added up.
type processes []int

// usage is what some threads have used.
type usage struct {
	switches float64 // context switches, voluntary or not
	cpu      float64 // seconds on a CPU
	elapsed  float64 // seconds in which they did
}

// perOperation returns the context switches for each of n operations, and their rate.
func (u usage) perOperation(n int, each, perSecond metric) []sample {
	return []sample{{each, u.switches / float64(n)}, {perSecond, rate(n, u.elapsed)}}
}

// during returns what the processes use while f runs. Threads that end meanwhile are left out.
func (p processes) during(f func() error) (total usage, err error) {
	before, err := p.threads()
	if err != nil {
		return total, err
	}
	if total.elapsed, err = timed(f); err != nil {
		return total, err
	}
	after, err := p.threads()
	for id, u := range after {
		total.switches += u.switches - before[id].switches
		total.cpu += u.cpu - before[id].cpu
	}
	return total, err
}

// threads returns what each thread has used so far, by its ID. The scheduler's statistics count
// nanoseconds, whereas the ticks in /proc/PID/stat are too coarse for an idle process.
func (p processes) threads() (map[int]usage, error) {
	all := map[int]usage{}
	for _, pid := range p {
		threads, err := procfs.AllThreads(pid)
		if err != nil {
			return nil, err
		}
		for _, t := range threads {
			st, err := t.Schedstat()
			ended := errors.Is(err, os.ErrNotExist) || errors.Is(err, unix.ESRCH)
			if ended && t.PID != pid {
				continue
			}
			if err != nil {
				return nil, err
			}
			all[t.PID] = usage{
				switches: float64(st.RunTimeslices),
				cpu:      float64(st.RunningNanoseconds) / 1e9,
			}
		}
	}
	return all, nil
}
