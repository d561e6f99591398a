package wal

import (
	"errors"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// DeleteRange implements raft.LogStore. The range must be a prefix of the log (covered by a raft
// snapshot), a suffix (replaced by a new leader's entries), or all of it. For a prefix, only whole
// segments are removed. The other entries in the range read as deleted until the log is reopened,
// and then reappear, which is harmless.
func (l *Log) DeleteRange(min, max uint64) error {
	l.write.Lock()
	defer l.write.Unlock()
	if err := l.failure(); err != nil {
		return err
	}
	if err := l.Sync(); err != nil { // with nothing left to sync, no concurrent Sync uses the files
		return err
	}
	first, _ := l.FirstIndex()
	last, _ := l.LastIndex()
	if first == 0 || max < first || min > last || min > max {
		return nil
	}
	var err error
	switch {
	case min <= first:
		err = l.deleteBefore(max + 1)
	case max >= last:
		err = l.deleteFrom(min)
	default:
		return fs.Errorf("delete log", fs.KindInvalid, "",
			"entries %d to %d are not at either end of the log, which has %d to %d", min, max, first, last)
	}
	if err != nil {
		return l.fail(err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.durable = l.lastLocked()
	return nil
}

// deleteBefore drops the entries before index. It advances l.first before it removes files, because
// readers may request any entry from first to last at any time.
func (l *Log) deleteBefore(index uint64) error {
	l.mu.Lock()
	l.first = index
	if index > l.segs[len(l.segs)-1].last() {
		l.first = 0
	}
	l.mu.Unlock()
	for len(l.segs) > 0 && l.segs[0].last() < index { // only writers change segs
		if err := l.drop(l.segs[0]); err != nil {
			return err
		}
	}
	return nil
}

// deleteFrom drops the entries from index on, last segment first. A crash can then leave extra
// entries at the end, but no gap.
func (l *Log) deleteFrom(index uint64) error {
	for {
		s := l.segs[len(l.segs)-1]
		if s.first < index {
			l.mu.Lock() // readers must not see offsets past the end of the file
			s.cut(index)
			l.durable = l.lastLocked()
			l.mu.Unlock()
			return l.tryTrim()
		}
		if err := l.drop(s); err != nil {
			return err
		}
	}
}

// drop durably removes a segment. It keeps the file as a spare for recycling if the limits allow.
func (l *Log) drop(s *segment) error {
	l.mu.Lock()
	l.segs = slices.DeleteFunc(l.segs, func(x *segment) bool { return x == s })
	l.mu.Unlock()
	if err := s.f.Close(); err != nil {
		return err
	}
	var err error
	recycles := s.number >= l.retired && len(l.spares) < l.o.Spares && s.zeroed <= l.o.Segment+l.o.Prepare
	if recycles {
		spare := s.name + spareSuffix
		if err = l.fsys.Rename(s.name, spare); err == nil {
			l.spares = append(l.spares, spare)
		}
	}
	if !recycles || errors.Is(err, fs.KindNoSpace) {
		err = l.fsys.Remove(s.name)
	}
	return errors.Join(err, l.fsys.SyncDir("."))
}

// DropSpares removes the files kept for recycling, to free their space.
func (l *Log) DropSpares() error {
	l.write.Lock()
	defer l.write.Unlock()
	return l.dropSparesLocked()
}

func (l *Log) dropSparesLocked() error {
	for len(l.spares) > 0 {
		n := len(l.spares) - 1
		if err := l.fsys.Remove(l.spares[n]); err != nil {
			return err
		}
		l.spares = l.spares[:n]
	}
	return l.fsys.SyncDir(".")
}
