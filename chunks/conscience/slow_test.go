package conscience

import (
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/testkit"
)

// A trial lets disks write ten times a second, and a Judge observe them once a second.
type trial struct {
	now     time.Time
	judge   Judge[int]
	meters  []PaceMeter
	changes []int // of each disk's verdict
}

func newTrial(disks int) *trial {
	return &trial{now: time.Unix(1e9, 0), meters: make([]PaceMeter, disks), changes: make([]int, disks)}
}

// run lets time pass. write returns how long a disk's write takes, or 0 if it has none.
func (x *trial) run(length time.Duration, write func(disk int) time.Duration) {
	for range length / time.Second {
		for range 10 {
			x.now = x.now.Add(time.Second / 10)
			for disk := range x.meters {
				if took := write(disk); took > 0 {
					x.meters[disk].Note(x.now, took)
				}
			}
		}
		for disk := range x.meters {
			was := x.slow(disk)
			x.judge.Observe(x.now, disk, x.meters[disk].Pace(x.now))
			if x.slow(disk) != was {
				x.changes[disk]++
			}
		}
	}
}

func (x *trial) slow(disk int) bool { return x.judge.Verdict(disk).Slow }

// taking gives each disk a constant time, in ms.
func taking(ms ...time.Duration) func(int) time.Duration {
	return func(disk int) time.Duration { return ms[disk] * time.Millisecond }
}

func TestWhichDisksAreSlow(t *testing.T) {
	for name, c := range map[string]struct {
		ms   []time.Duration
		slow int // that many, from the first
	}{
		"one of six":                {[]time.Duration{100, 1, 1, 1, 1, 1}, 1},
		"two of six":                {[]time.Duration{100, 50, 1, 1, 1, 1}, 2},
		"all":                       {[]time.Duration{100, 100, 100}, 0},
		"hard disks beside one SSD": {[]time.Duration{40, 40, 1}, 0},
		"slower, but fast enough":   {[]time.Duration{25, 1, 1}, 0},
		"not much slower":           {[]time.Duration{100, 30, 30}, 0},
		"the others are idle":       {[]time.Duration{100, 0, 0}, 0},
	} {
		x := newTrial(len(c.ms))
		for _, length := range []time.Duration{15 * time.Second, time.Hour} {
			x.run(length, taking(c.ms...))
			for disk := range c.ms {
				if x.slow(disk) != (disk < c.slow) || x.changes[disk] > 1 {
					t.Errorf("%s, after %v: disk %d is %+v", name, length, disk, x.judge.Verdict(disk))
				}
			}
		}
	}
}

func TestOldPacesOfPeersDoNotCount(t *testing.T) {
	x := newTrial(3)
	x.run(time.Minute, taking(1, 1, 1))
	x.run(time.Minute, taking(100, 0, 0)) // the others would be slow too
	if x.slow(0) {
		t.Error("the disk is slow")
	}
}

// TestOverloadIsNotSlowness has a machine on which a third of all writes wait for up to 300 ms, and
// any disk stops for up to 20 s.
func TestOverloadIsNotSlowness(t *testing.T) {
	rng, x := testkit.Rand(t), newTrial(3)
	began, ends := make([]time.Time, 3), make([]time.Time, 3)
	x.run(24*time.Hour, func(disk int) (took time.Duration) {
		if x.now.Before(ends[disk]) {
			return 0
		}
		took = ends[disk].Sub(began[disk])

		next := time.Millisecond
		if rng.IntN(100) == 0 {
			next += time.Duration(rng.Int64N(int64(20 * time.Second)))
		} else if rng.IntN(3) == 0 {
			next += time.Duration(rng.Int64N(int64(300 * time.Millisecond)))
		}
		began[disk], ends[disk] = x.now, x.now.Add(next)
		return took
	})
	for disk, changes := range x.changes {
		if changes > 0 {
			t.Errorf("the verdict on disk %d has changed %d times", disk, changes)
		}
	}
}

func TestVerdictsDoNotFlap(t *testing.T) {
	for period, most := range map[time.Duration]int{time.Minute: 1, 5 * time.Minute: 5, 30 * time.Minute: 9} {
		x := newTrial(3)
		for range 6 * time.Hour / period / 2 {
			x.run(period, taking(100, 1, 1))
			x.run(period, taking(1, 1, 1))
		}
		if x.changes[0] == 0 || x.changes[0] > most {
			t.Errorf("slow every other %v: the verdict has changed %d times, want 1 to %d", period, x.changes[0], most)
		}
	}
}

func TestOnlyFastWritesAcquit(t *testing.T) {
	x := newTrial(3)
	x.judge.Adopt(0)
	x.run(time.Hour, taking(0, 1, 1))
	if !x.slow(0) {
		t.Fatal("time alone has acquitted the disk")
	}

	x.run(3*time.Minute, taking(1, 1, 1))
	x.judge.Adopt(0) // its node has not heard yet
	if x.slow(0) {
		t.Error("the disk is still slow")
	}
}
