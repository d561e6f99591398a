package mounts

import (
	"errors"
	"os"
	"time"
)

// A mount keeps a released lock only while the file stays open, and no other mount has asked for it
// lately. So this counter is raised in bursts, through one descriptor. The bursts of the mounts
// meet by chance, and at each fault.
var burstCounter = workload{
	name: "bursts", pace: burstPause, holds: true, judge: judgeCounters, excuses: lostLock,
	in: counterProgram, start: startBursts,
}

const (
	burstSteps = 10
	burstPace  = 200 * time.Millisecond
	burstPause = 20 * time.Second
)

func startBursts(w *worker) (step, error) {
	var f *os.File
	return func(r *record) (err error) {
		w.load.pace = burstPace
		if w.steps%burstSteps == 0 {
			w.load.pace = burstPause
		}
		r.File = "counters/bursts"
		if f == nil {
			if f, err = os.OpenFile(w.path(r.File), os.O_RDWR, 0); err != nil {
				return err
			}
		}
		if err = w.countAgain(r, f); err != nil {
			err = errors.Join(err, f.Close())
			f = nil
		}
		return err
	}, nil
}

// countAgain raises the count under a lock that it has released a moment before.
func (w *worker) countAgain(r *record, f *os.File) error {
	for _, lock := range []bool{true, false} {
		if err := lockFirstLine(f, lock); err != nil {
			return os.NewSyscallError("lock", err)
		}
	}
	return w.countIn(r, f, lockFirstLine)
}
