package mounts

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// A counter is a file with lines of lineSize bytes. The first has the count. The update that raises
// it to n also signs line n, so a late or repeated update leaves a trace that no later one covers.
const lineSize = 16

func countLine(n int64) []byte { return fmt.Appendf(nil, "%0*d\n", lineSize-1, n) }

var (
	flockCounter = counter("flock", func(f *os.File, lock bool) error {
		if lock {
			return unix.Flock(int(f.Fd()), unix.LOCK_EX)
		}
		return unix.Flock(int(f.Fd()), unix.LOCK_UN)
	})
	fcntlCounter = counter("fcntl", lockFirstLine)
	// lockProbe asks whether the lock of fcntlCounter is free.
	lockProbe = workload{
		name: "F_GETLK", pace: 2 * time.Second, judge: judgeProbes, excuses: lostLock,
		start: func(w *worker) (step, error) { return w.probe, nil },
	}
)

// A locker takes or releases an exclusive lock.
type locker func(f *os.File, lock bool) error

// lockFirstLine takes a lock that belongs to the descriptor, or the probe's close would release it.
// SQLite has the kind that belongs to the process.
func lockFirstLine(f *os.File, lock bool) error {
	request := unix.Flock_t{Type: unix.F_UNLCK, Len: lineSize}
	if lock {
		request.Type = unix.F_WRLCK
	}
	return unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLKW, &request)
}

func counter(name string, set locker) workload {
	return workload{
		name: name, pace: 4 * time.Second, holds: true, judge: judgeCounters, excuses: lostLock,
		in: counterProgram,
		start: func(w *worker) (step, error) {
			return func(r *record) error { return w.count(r, set) }, nil
		},
	}
}

func (a *Agent) createCounters() error {
	for _, file := range []string{"counters/flock", "counters/fcntl", "counters/bursts"} {
		if err := os.WriteFile(a.path(file), countLine(0), 0o644); err != nil {
			return err
		}
	}
	return nil
}

func (w *worker) count(r *record, set locker) error {
	r.File = "counters/" + w.load.name
	f, err := os.OpenFile(w.path(r.File), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	return errors.Join(w.countIn(r, f, set), f.Close())
}

func (w *worker) countIn(r *record, f *os.File, set locker) error {
	if err := set(f, true); err != nil {
		return os.NewSyscallError("lock", err)
	}
	r.Locked = Now()
	err := w.increment(r, f)
	r.Unlocked = Now()
	return errors.Join(err, os.NewSyscallError("unlock", set(f, false)))
}

func (w *worker) increment(r *record, f *os.File) error {
	digits := make([]byte, lineSize-1)
	if _, err := f.ReadAt(digits, 0); err != nil {
		return err
	}
	count, err := strconv.ParseInt(string(digits), 10, 64)
	if err != nil {
		return err
	}
	r.Offset = (count + 1) * lineSize
	r.Data = r.token() + "\n"
	if _, err := f.WriteAt([]byte(r.Data), r.Offset); err != nil {
		return err
	}
	w.hold()
	if _, err := f.WriteAt(countLine(count+1), 0); err != nil {
		return err
	}
	if w.random.IntN(2) == 0 {
		return nil // the unlock publishes the writes
	}
	return f.Sync()
}

func (w *worker) probe(r *record) error {
	r.File = "counters/fcntl"
	f, err := os.Open(w.path(r.File))
	if err != nil {
		return err
	}
	lock := unix.Flock_t{Type: unix.F_RDLCK, Len: 1}
	err = unix.FcntlFlock(f.Fd(), unix.F_OFD_GETLK, &lock)
	r.Refused = err == nil && lock.Type != unix.F_UNLCK
	return errors.Join(err, f.Close())
}

// lostLock excuses EIO on a mount that has been silent for long enough to lose its locks.
func lostLock(t *trial, r record) bool {
	cutOff := t.struck(r) && t.afterLongSilence(r)
	return strings.Contains(r.Error, unix.EIO.Error()) && (cutOff || t.starved(r))
}

// starved reports whether a slow machine may have silenced an operation's mount, without a fault.
func (t *trial) starved(r record) bool { return !t.Timed && r.took() >= minSilence }

func judgeCounters(t *trial, records []record) {
	judgeOverlaps(t, records)
	for file, updates := range acknowledgedByFile(records) {
		content := t.content(file)
		count := part(content, 0, lineSize)
		for _, r := range updates {
			if got := part(content, r.Offset, lineSize); got != r.Data {
				t.broken("acknowledged updates stay", "the line of %v has %q", r, got)
			}
			if count < string(countLine(r.Offset/lineSize)) {
				t.broken("acknowledged updates stay", "%v counted to %d, but the count is %q", r, r.Offset/lineSize, count)
			}
		}
	}
}

// judgeOverlaps looks for programs that held a lock at the same time. The loser may have been the
// second to learn of its grant, so the silence is counted from the earlier request.
func judgeOverlaps(t *trial, records []record) {
	for i, first := range records {
		for _, second := range records[i+1:] {
			if second.Began > first.Unlocked {
				break
			}
			from := max(first.Locked, second.Locked)
			overlap := first.File == second.File && from < min(first.Unlocked, second.Unlocked)
			if overlap && from.since(first.Began) < minSilence {
				t.broken("holders overlap only after 30 s", "%v and %v both held the lock at %v", first, second, from)
			}
		}
	}
}

func judgeProbes(t *trial, records []record) {
	for _, probe := range records {
		if probe.Refused || !probe.acknowledged() {
			continue
		}
		for _, holder := range t.records[fcntlCounter.name] {
			held := holder.Locked < probe.Began && probe.Ended < holder.Unlocked
			if held && probe.Ended.since(holder.Began) < minSilence {
				t.broken("a held lock is not reported as free", "%v missed the lock of %v", probe, holder)
			}
		}
	}
}
