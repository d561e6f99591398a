package raftlog

import (
	"errors"
	"fmt"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/wal"
)

// logStore is the log as raft sees it. Any write error stops the node, unless the disk is full or
// an entry too large. Entries that other members still need are retained.
type logStore struct {
	*wal.Log
	l *Log
}

// StoreLog implements raft.LogStore.
func (s logStore) StoreLog(log *raft.Log) error { return s.StoreLogs([]*raft.Log{log}) }

// StoreLogs implements raft.LogStore. It skips the entries that were written directly.
func (s logStore) StoreLogs(logs []*raft.Log) error {
	l := s.l
	logs, err := l.direct.adopt(logs)
	if err != nil {
		go l.host.Fail(err)
	}
	if err != nil || len(logs) == 0 {
		return err
	}
	changed := false
	for _, e := range logs {
		if e.Type != raft.LogConfiguration {
			continue
		}
		if err := l.members.storing(e.Index, raft.DecodeConfiguration(e.Data)); err != nil {
			l.members.truncated(e.Index)
			return err
		}
		changed = true
	}
	async := l.canSyncAsync(logs)
	if err := l.writeForRaft(logs, !async); err != nil {
		l.members.truncated(logs[0].Index)
		if !errors.Is(err, fs.KindNoSpace) && !errors.Is(err, fs.KindTooBig) {
			go l.host.Fail(fmt.Errorf("cannot write the raft log: %w", err))
		}
		return err
	}
	if changed {
		l.resumeDirectWrites()
	}
	if async {
		l.done.Go(func() { _ = l.sync(logs[len(logs)-1].Index) }) // an error stops the node
	}
	return nil
}

// GetLog implements raft.LogStore. On the leader it hides the first entry and Config.LocalOnly
// entries once a snapshot covers them, so that raft sends the snapshot instead. The outcome of a Tx
// depends on the release that executes it, and a log may be from any earlier release.
//
// For a command above maxUnstubbed, it returns a stub.
func (s logStore) GetLog(index uint64, log *raft.Log) error {
	size, err := s.Peek(index, maxUnstubbed, log)
	if err != nil {
		return err
	}
	if index <= s.l.snaps.LastIndex() {
		txs := log.Type == raft.LogCommand && s.l.cfg.LocalOnly(log.Data)
		if r := s.l.transport.raft.Load(); (txs || index == 1) && r != nil && r.State() == raft.Leader {
			return raft.ErrLogNotFound
		}
	}

	switch {
	case size <= maxUnstubbed:
	case log.Type == raft.LogCommand:
		makeStub(log, size)
	default:
		return s.Log.GetLog(index, log)
	}
	return nil
}

// writeForRaft is write, but waits for space if the entries replace others. After an error there,
// raft v1.7.3 would go on believing that it has the deleted entries, and reject all later ones.
func (l *Log) writeForRaft(logs []*raft.Log, wait bool) error {
	if !l.replacing.Swap(false) {
		return l.write(logs, wait)
	}
	return l.whenThereIsSpace(func() error { return l.write(logs, wait) })
}

// write appends entries to the log. With wait, it also syncs them.
func (l *Log) write(logs []*raft.Log, wait bool) error {
	l.watchdog.begin()
	defer l.watchdog.end()
	// An error would end the term, and reads with it.
	err := l.withBallast(func() error { return l.wal.Write(logs) })
	l.noteWrite(err)
	if err == nil && wait {
		l.cfg.BeforeSync()
		err = l.watchdog.timeSync(l.wal.Sync)
	}
	if err != nil {
		return err
	}
	l.tail.add(logs[0].Index, sizeOf(logs))
	return nil
}

// DeleteRange implements raft.LogStore. Raft keeps only one entry behind a snapshot, so the range
// is shortened to retain those that lagging members need.
func (s logStore) DeleteRange(first, last uint64) error {
	end, err := s.Log.LastIndex()
	if err != nil {
		return err
	}
	if last < end { // compaction, not truncation
		last = min(last, s.l.lastUnneeded(), s.l.beforeRetention(end))
		if last < first {
			return nil
		}
	} else {
		s.l.members.truncated(first)
		s.l.replacing.Store(first > s.l.snaps.LastIndex()) // otherwise a raft snapshot replaces them
	}
	return s.Log.DeleteRange(first, last)
}

// beforeRetention returns the index before the last Config.Retention entries of a log that ends at
// end, or before fewer if they exceed what is retained for any member. Those entries may be larger
// than the reserve, so a disk that is short of space keeps only a few bytes of them. It also keeps
// what a member needs that is not far behind, since a raft snapshot may not fit on that member's
// disk.
func (l *Log) beforeRetention(end uint64) uint64 {
	keep := end + 1 - min(l.cfg.Retention, end)
	if !l.lowSpace.Load() {
		return max(keep, l.tail.from(maxRetainFactor*l.cfg.RetainBytes)) - 1
	}
	keep = max(keep, l.tail.from(l.spaceStep))
	if need := l.transport.firstNeeded(); need > max(l.tail.from(l.cfg.RetainBytes/2), 1) {
		keep = min(keep, need-1) // raft also reads the entry before the first one that it sends
	}
	return keep - 1
}

// lastUnneeded returns the index of the last entry that need not be retained for other members.
func (l *Log) lastUnneeded() uint64 {
	const all = ^uint64(0)
	if l.members.soleMember.Load() || l.lowSpace.Load() {
		return all
	}
	keep := l.tail.from(l.cfg.RetainBytes)
	if need := l.transport.firstNeeded(); need > 0 {
		keep = min(keep, max(need, l.tail.from(maxRetainFactor*l.cfg.RetainBytes)))
	}
	if keep == 0 {
		return 0
	}
	return keep - 1
}

// maxRetainFactor limits the log retained for a reachable member, as a multiple of
// Config.RetainBytes.
const maxRetainFactor = 16

// logTail maps a number of bytes at the end of the log to an index.
type logTail struct {
	grain int64 // bytes between two marks

	mu    sync.Mutex
	total int64 // bytes written since the log was opened
	marks []tailMark
}

// tailMark records how many bytes were written before an entry.
type tailMark struct {
	index  uint64
	before int64
}

// tailMarks is the number of marks per Config.RetainBytes.
const tailMarks = 16

func (t *logTail) add(index uint64, bytes int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if n := len(t.marks); n == 0 || t.total-t.marks[n-1].before >= t.grain {
		t.marks = append(t.marks, tailMark{index, t.total})
		if n > 2*tailMarks*maxRetainFactor {
			t.marks = append([]tailMark(nil), t.marks[n/2:]...)
		}
	}
	t.total += int64(bytes)
}

// from returns the index at which the last bytes of the log begin, or 0 if it is shorter.
func (t *logTail) from(bytes int64) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := len(t.marks) - 1; i >= 0; i-- {
		if t.total-t.marks[i].before >= bytes {
			return t.marks[i].index
		}
	}
	return 0
}
