// Package wal stores the raft log in segment files. It implements raft.LogStore with one write and
// one fsync per StoreLogs, however many entries it has; a bolt transaction takes two fsyncs. The
// term and vote are kept elsewhere, in the stable store. Write and Sync are the two halves of
// StoreLogs, for callers that overlap the fsync with other work. Writes of several megabytes go in
// steps (large.go).
//
// Log is the main type; record.go and segment.go describe the format. Entries are consecutive, and
// every entry read from disk is verified against its checksum. Open truncates torn writes at the
// end of the log, which no completed fsync covered. Corruption anywhere else is reported as
// KindCorrupt and never truncated, because raft may have relied on those entries.
//
// Lock order: Log.write, Log.syncing, Log.mu.
//
// Invariants: segments are ordered by both number and index. Only the last one is written to, and
// only it may be empty.
package wal

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// Options configures a Log. Zero fields select the defaults.
type Options struct {
	// Segment is the size in bytes at which a new segment is started. The default is 16 MiB.
	Segment int64
	// Prepare is how many bytes of a segment are pre-zeroed at a time. The default is 1 MiB.
	Prepare int64
	// Spares is how many obsolete segment files are kept for recycling. The default is 2.
	Spares int
	// Progress, if set, is told whenever a part of a large write has reached the disk.
	Progress interface{ Advance() }
}

// Log implements raft.LogStore. It is safe for concurrent use.
type Log struct {
	fsys disk.FS
	o    Options

	// write serializes changes to the log.
	write  sync.Mutex
	spares []string // guarded by write
	buf    []byte   // guarded by write
	// guarded by write: segments with lower numbers are neither appended to nor recycled
	retired uint64

	syncing sync.Mutex // serializes fsyncs of entries

	mu      sync.RWMutex
	segs    []*segment // guarded by mu
	first   uint64     // guarded by mu: index of the first entry, or 0
	durable uint64     // guarded by mu: index of the last synced entry
	next    uint64     // guarded by mu: number of the next segment
	// guarded by mu: entry i is at i % cachedEntries, unless it is large
	cache [cachedEntries]raft.Log
	// guarded by mu: set after a failed write or fsync; blocks all writes
	failed error
}

// The most recent entries are cached in memory, because raft soon reads them back to replicate and
// to apply them.
const (
	cachedEntries = 32
	maxCachedSize = 64 << 10 // bytes
)

const spareSuffix = ".spare"

// Open opens the log in the root of fsys, creating it if needed. It returns KindCorrupt for a
// corrupt log, and KindInvalid for one in a newer format.
func Open(fsys disk.FS, o Options) (*Log, error) {
	if o.Segment == 0 {
		o.Segment = 16 << 20
	}
	if o.Prepare == 0 {
		o.Prepare = 1 << 20
	}
	if o.Spares == 0 {
		o.Spares = 2
	}
	l := &Log{fsys: fsys, o: o, next: 1}
	if err := l.open(); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

func (l *Log) open() error {
	list, err := l.fsys.ReadDir(".")
	if err != nil {
		return err
	}
	var names []string
	for _, e := range list {
		switch {
		case strings.HasSuffix(e.Name, ".wal"):
			names = append(names, e.Name)
		case strings.HasSuffix(e.Name, spareSuffix):
			number, err := spareNumber(l.fsys, e.Name)
			if err != nil {
				return err
			}
			l.spares = append(l.spares, e.Name)
			l.next = max(l.next, number+1)
		}
	}
	for i, name := range names {
		if err := l.openSegment(name, i == len(names)-1); err != nil {
			return err
		}
	}
	if len(l.segs) > 0 && len(l.segs[0].offsets) > 0 {
		l.first = l.segs[0].first
	}
	return l.Sync() // a killed process may have left entries that are only in the page cache
}

// openSegment opens a segment and adds it to the log. The newest one may end in a torn write.
func (l *Log) openSegment(name string, newest bool) error {
	s, tail, err := openSegment(l.fsys, name)
	if errors.Is(err, errNoHeader) && newest { // a crash interrupted its creation
		if err := l.fsys.Remove(name); err != nil {
			return err
		}
		return l.fsys.SyncDir(".")
	}
	if errors.Is(err, errNoHeader) {
		return fs.E("open log", fs.KindCorrupt, name, err)
	}
	if err != nil {
		return err
	}
	l.segs = append(l.segs, s)
	l.next = max(l.next, s.number+1)
	if n := len(l.segs); n > 1 && l.segs[n-2].last()+1 != s.first {
		return fs.Errorf("open log", fs.KindCorrupt, name,
			"the segment starts at entry %d, but the previous one ends at %d", s.first, l.segs[n-2].last())
	}
	if tail == tailCorrupt {
		return fs.Errorf("open log", fs.KindCorrupt, name,
			"entry %d is corrupt, but later entries are intact", s.first+uint64(len(s.offsets)))
	}
	if !newest {
		return nil // missing entries show up as a gap before the next segment
	}
	s.untrimmed = tail == tailTorn
	return l.tryTrim()
}

// Close syncs any unsynced entries and closes the files.
func (l *Log) Close() error {
	l.write.Lock()
	defer l.write.Unlock()
	var err error
	if l.failure() == nil {
		err = l.Sync()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.segs {
		err = errors.Join(err, s.f.Close())
	}
	l.segs = nil
	l.failed = errors.New("the log is closed")
	return err
}

// IsMonotonic implements raft.MonotonicLogStore: there are no gaps.
func (l *Log) IsMonotonic() bool { return true }

// FirstIndex implements raft.LogStore.
func (l *Log) FirstIndex() (uint64, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.first, nil
}

// LastIndex implements raft.LogStore.
func (l *Log) LastIndex() (uint64, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.lastLocked(), nil
}

// IsEmpty reports whether the log has no entries, and so no files. It waits for a change that is
// under way.
func (l *Log) IsEmpty() bool {
	l.write.Lock()
	defer l.write.Unlock()
	last, _ := l.LastIndex()
	return last == 0
}

func (l *Log) lastLocked() uint64 {
	if l.first == 0 {
		return 0
	}
	return l.segs[len(l.segs)-1].last()
}

// GetLog implements raft.LogStore. The caller must not modify the entry's byte slices.
func (l *Log) GetLog(index uint64, log *raft.Log) error {
	l.mu.RLock()
	defer l.mu.RUnlock()
	s, err := l.segmentOfLocked(index)
	if err != nil {
		return err
	}
	if e := &l.cache[index%cachedEntries]; e.Index == index {
		*log = *e
		return nil
	}
	return s.read(index, log)
}

// segmentOfLocked returns the segment that has an entry, or raft.ErrLogNotFound.
func (l *Log) segmentOfLocked(index uint64) (*segment, error) {
	if l.first == 0 || index < l.first || index > l.lastLocked() {
		return nil, raft.ErrLogNotFound
	}
	i := len(l.segs) - 1
	for l.segs[i].first > index {
		i--
	}
	return l.segs[i], nil
}

// span returns the offsets at which the record of an entry begins and ends.
func (s *segment) span(index uint64) (off, end int64) {
	end = s.end
	if n := index - s.first + 1; n < uint64(len(s.offsets)) {
		end = int64(s.offsets[n])
	}
	return int64(s.offsets[index-s.first]), end
}

func (s *segment) readAt(b []byte, off int64) error {
	if err := s.f.ReadV([][]byte{b}, off); err != nil {
		return fs.E("read log", fs.KindOther, s.name, err)
	}
	return nil
}

func (s *segment) corrupt(index uint64) error {
	return fs.Errorf("read log", fs.KindCorrupt, s.name, "entry %d fails its checksum", index)
}

func (s *segment) read(index uint64, log *raft.Log) error {
	off, end := s.span(index)
	b := make([]byte, end-off)
	if err := s.readAt(b, off); err != nil {
		return err
	}
	h, ok := recordAt(b, 0, crcSeed(s.number))
	if !ok || h.index != index {
		return s.corrupt(index)
	}
	h.fill(b[recordHeaderSize:][:h.dataLen+h.extLen], log)
	return nil
}

// StoreLog implements raft.LogStore.
func (l *Log) StoreLog(log *raft.Log) error { return l.StoreLogs([]*raft.Log{log}) }

// StoreLogs implements raft.LogStore. The entries must directly follow the last one, and must not
// be modified afterwards. They are appended all or none, and are durable when StoreLogs returns.
// After KindNoSpace, the log works again once there is space. After a failed write or fsync, it
// rejects writes until it is reopened.
func (l *Log) StoreLogs(logs []*raft.Log) error {
	if err := l.Write(logs); err != nil {
		return err
	}
	return l.Sync()
}

// Write is StoreLogs without the fsync. The entries can be read at once, but a power failure can
// lose them until Sync returns.
func (l *Log) Write(logs []*raft.Log) error {
	if len(logs) == 0 {
		return nil
	}
	l.write.Lock()
	defer l.write.Unlock()
	if err := l.failure(); err != nil {
		return err
	}
	last, _ := l.LastIndex()
	for i, e := range logs {
		if want := logs[0].Index + uint64(i); e.Index != want || last != 0 && logs[0].Index != last+1 {
			return fs.Errorf("store log", fs.KindInvalid, "", "entry %d does not follow %d", e.Index, last+uint64(i))
		}
	}
	return l.append(logs)
}

// Sync makes all previously written entries durable. It does no I/O if they already are.
func (l *Log) Sync() error {
	l.syncing.Lock()
	defer l.syncing.Unlock()
	l.mu.RLock()
	last, done, failed := l.lastLocked(), l.durable, l.failed
	var s *segment
	if n := len(l.segs); n > 0 {
		s = l.segs[n-1]
	}
	l.mu.RUnlock()
	if last == done {
		return nil
	}
	if failed != nil {
		return notWritable(failed)
	}
	if err := s.f.Sync(); err != nil {
		return l.fail(err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.durable = last
	return nil
}

// Durable returns the index of the last entry that will survive a power failure, or 0.
func (l *Log) Durable() uint64 {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.durable
}

// fail makes the log unwritable. Its error is never KindNoSpace, since space would not help.
func (l *Log) fail(err error) error {
	if errors.Is(err, fs.KindNoSpace) {
		err = errors.New(err.Error())
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failed = err
	return err
}

// trim durably removes what follows the last record in its file. Even that can take space, so it
// may return KindNoSpace. The caller holds l.write.
func (l *Log) trim() error {
	if len(l.segs) == 0 || !l.segs[len(l.segs)-1].untrimmed {
		return nil
	}
	s := l.segs[len(l.segs)-1]
	err := s.f.Truncate(s.end)
	if errors.Is(err, fs.KindNoSpace) {
		return err
	}
	if err != nil {
		return l.fail(err)
	}
	if err := l.syncFile(s); err != nil {
		return err
	}
	s.zeroed = s.end
	s.untrimmed = false
	return nil
}

// syncFile syncs a segment in the middle of a change. An error makes the log unwritable.
func (l *Log) syncFile(s *segment) error {
	l.syncing.Lock() // a concurrent Sync must not miss an error that this one consumes
	defer l.syncing.Unlock()
	if err := s.f.Sync(); err != nil {
		return l.fail(err)
	}
	return nil
}

// tryTrim is trim, except that on a full disk it leaves the work to the next append.
func (l *Log) tryTrim() error {
	if err := l.trim(); !errors.Is(err, fs.KindNoSpace) {
		return err
	}
	return nil
}

// failure returns the error that made the log unwritable, or nil.
func (l *Log) failure() error {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if l.failed == nil {
		return nil
	}
	return notWritable(l.failed)
}

func notWritable(why error) error {
	return fmt.Errorf("the log is not writable after an earlier error: %w", why)
}

func (l *Log) append(logs []*raft.Log) error {
	size := int64(0)
	starts := make([]int64, len(logs))
	for i, e := range logs {
		if len(e.Data) > MaxRecord || len(e.Extensions) > MaxRecord {
			return fs.Errorf("store log", fs.KindTooBig, "", "entry of %d bytes", len(e.Data))
		}
		h := header{dataLen: uint32(len(e.Data)), extLen: uint32(len(e.Extensions))}
		starts[i] = size
		size += h.size()
	}
	if err := l.trim(); err != nil {
		return err
	}
	s, err := l.segmentFor(logs[0].Index, size)
	if err != nil {
		return err
	}
	last, _ := l.LastIndex()
	synced := l.Durable() == last // see segment.classifyTail
	write := l.writeInSteps
	if size <= syncStep {
		write = l.writeAtOnce
		if err := s.prezero(size, l.o.Prepare); err != nil {
			return err
		}
	}
	err = write(s, logs, synced)
	if errors.Is(err, fs.KindNoSpace) { // on btrfs and ZFS, overwriting the zeros takes new space
		s.untrimmed = true
		return cmp.Or(l.tryTrim(), err)
	}
	if err != nil {
		return l.fail(err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, start := range starts {
		s.offsets = append(s.offsets, uint32(s.end+start))
	}
	s.end += size
	for _, e := range logs {
		kept := &l.cache[e.Index%cachedEntries]
		*kept = *e
		if len(e.Data)+len(e.Extensions) > maxCachedSize {
			*kept = raft.Log{}
		}
	}
	if l.first == 0 {
		l.first, l.durable = logs[0].Index, logs[0].Index-1
	}
	return nil
}

// writeAtOnce writes records at the end of a segment. synced says that earlier ones are durable.
func (l *Log) writeAtOnce(s *segment, logs []*raft.Log, synced bool) error {
	sum := crcSeed(s.number)
	l.buf = l.buf[:0]
	for i, e := range logs {
		l.buf = appendRecord(l.buf, sum, e, i == 0 && synced)
	}
	_, err := s.f.WriteAt(l.buf, s.end)
	return err
}

// segmentFor returns the segment for a write of size bytes that starts at index first. It starts a
// new segment if the last one is full.
func (l *Log) segmentFor(first uint64, size int64) (*segment, error) {
	l.mu.RLock()
	var s *segment
	if n := len(l.segs); n > 0 {
		s = l.segs[n-1]
	}
	number := l.next
	l.mu.RUnlock()
	if s != nil && s.number >= l.retired && len(s.offsets) > 0 && s.end+size <= l.o.Segment {
		return s, nil
	}
	if err := l.Sync(); err != nil { // a later segment must not become durable before this one
		return nil, err
	}
	if s != nil && len(s.offsets) == 0 { // its header may name an index that was never stored
		if err := l.drop(s); err != nil {
			return nil, err
		}
	}
	spare := ""
	if n := len(l.spares); n > 0 {
		spare, l.spares = l.spares[n-1], l.spares[:n-1]
	}
	s, err := createSegment(l.fsys, spare, number, first)
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.segs = append(l.segs, s)
	l.next++
	return s, nil
}
