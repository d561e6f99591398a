// Package segment is the log-structured shard store of one chunk server.
//
// Shards are appended to segment files and never modified; FORMAT.md has the layout. The main type
// is Store. Put appends a record and returns when it is durable; concurrent Puts share one
// fdatasync (group commit). Get reads the covering blocks into the caller's buffer with one
// vectored read, and verifies each block's CRC32C.
//
// The index is a Pebble database without a WAL. After a crash, unflushed entries are recovered from
// the tails of the segments. A deleted shard leaves the index immediately, and its space is
// reclaimed by punching a hole or by compaction (reclaim.go). Until then that space counts as free,
// and a Put that needs it waits (space.go).
//
// Invariants:
//   - A record is indexed only once it is durable.
//   - The index records how far it covers each segment, in the same batch as the entries.
//   - A record is freed only once the index that no longer refers to it is durable.
//   - After a failed sync, nothing more is appended to that segment.
//   - Once the disk is found missing or fails a self-test, every call returns KindUnavailable.
//
// Lock order: Store.life, Store.maintMu, index.applyMu, appendLog.mu, Store.spaceMu,
// Store.usableMu, index.mu, Store.ballastMu. The locks of handles and cache slots, Store.testMu and
// Store.mu are leaves.
package segment

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

var errClosed = fs.Errorf("shard store", fs.KindUnavailable, "", "the store is closed")

// Store keeps shards in segments on one disk. All methods may be called concurrently. Those that
// fs.ShardStore also has follow its contract.
type Store struct {
	fsys *formattedDisk // immutable
	opts Options        // immutable
	uuid [16]byte
	lock io.Closer

	handles *handles
	log     *appendLog
	ix      *index

	life    sync.RWMutex // held for reading by every call, for writing by Close
	closing chan struct{}
	failure atomic.Pointer[failure]
	broken  chan struct{} // closed at the first failure

	// doubtful holds the segments whose length at Open was not the one in the index. After a crash
	// they are newer than the index, but in a copy of a disk that was in use they may be older.
	doubtful map[uint32]bool

	found      []suspect   // corrupt records found by Open
	paused     atomic.Bool // a failed write of the index has already waited for indexRetry
	indexFull  atomic.Bool // the latest index flush ran out of space
	loggedFull atomic.Bool // that was logged, and no flush has succeeded since

	damaged  atomic.Bool // the index is corrupt, and must be rebuilt by reopening the store
	serving  atomic.Bool // Open has finished
	released bool        // the index is closed, so the directory can be reopened; valid after Close

	abandoned   chan struct{} // closed by abandonIndex
	abandonOnce sync.Once
	indexFiles  *revocableDisk // immutable
	wakeup      chan struct{}
	done        sync.WaitGroup // the maintenance goroutine
	checked     atomic.Int64   // when the disk's presence was last checked, in Unix ns
	counters    counters

	spaceMu sync.Mutex             // held while the disk is measured
	space   atomic.Pointer[budget] // the latest measurement
	waiters atomic.Int64           // Puts that wait for space
	toCopy  atomic.Int64           // bytes that compaction is about to write
	stalled atomic.Bool            // reclaiming needs more space than there is
	noHoles atomic.Bool            // the file system cannot punch holes

	usableMu sync.Mutex // held while reclaimed bytes move from the index's garbage to space

	ballastMu  sync.Mutex
	hasBallast bool

	maintMu    sync.Mutex            // held while space is reclaimed
	testMu     sync.Mutex            // held during a self-test
	doubted    atomic.Bool           // see testSegment
	unwritable atomic.Pointer[error] // see Unwritable

	mu sync.Mutex
	// Puts in flight; the channel is created by the first waiter and closed at the end
	inflight     map[fs.ShardAddr]chan struct{}
	corrupt      map[fs.ShardAddr]struct{}
	punches      []punch         // bodies of deleted records, to be punched after the next flush
	progress     chan struct{}   // see nextProgress
	flushed      <-chan struct{} // closed when the latest flush has ended
	unsaved      int64           // bytes written since the last flush
	deletedBytes int64           // of the records deleted since the last flush
}

type failure struct{ err error }

type counters struct {
	puts, putBytes, gets, getBytes, deletes atomic.Int64
	syncs, corrupt, compacted, punched      atomic.Int64
}

// Counters are totals since the store was opened.
type Counters struct {
	Puts, PutBytes int64 // stored shards and their bytes
	Gets, GetBytes int64 // reads and their bytes
	Deletes        int64
	Syncs          int64 // fdatasyncs of segments
	Corrupt        int64 // shards found corrupt
	Compacted      int64 // bytes reclaimed by compaction
	Punched        int64 // bytes reclaimed by punching holes
}

// Stats describe a store.
type Stats struct {
	Counters
	Shards    int64 // live shards
	LiveBytes int64 // bytes of their records
	Segments  int   // segment files
	Corrupt   int   // shards known to be corrupt
	// Space is what ordinary Puts can write on the empty disk, and now. It excludes the reserves,
	// and Free includes the dead records that a Put would wait for.
	Space disk.Space
}

// UUID returns the server's UUID, which was generated when the disk was formatted.
func (s *Store) UUID() string { return formatUUID(s.uuid) }

// Failed returns the reason why the store has stopped serving, or nil.
func (s *Store) Failed() error { return s.failed() }

// IndexDamaged reports whether the store failed because its index is corrupt. Reopening it with
// NewIndex repairs that.
func (s *Store) IndexDamaged() bool { return s.damaged.Load() }

// Released reports, after Close, whether the store has completely stopped using the directory.
func (s *Store) Released() bool { return s.released }

func (s *Store) failed() error {
	if f := s.failure.Load(); f != nil {
		return f.err
	}
	return nil
}

// Broken returns a channel that is closed when the store fails.
func (s *Store) Broken() <-chan struct{} { return s.broken }

// Fail marks the store as permanently failed. It does not wait for the disk.
func (s *Store) Fail(err error) {
	f := &failure{fs.E("shard store", fs.KindUnavailable, "", err)}
	if s.failure.CompareAndSwap(nil, f) {
		s.opts.Logger.Error("chunk server failed", "uuid", s.UUID(), "err", err)
		close(s.broken)
	}
}

// enter begins a call. If it succeeds, the caller must call leave.
func (s *Store) enter(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return contextError(err)
	}
	if !s.life.TryRLock() { // Close has begun, and may be waiting for a hung disk
		return errClosed
	}
	select {
	case <-s.closing:
		s.life.RUnlock()
		return errClosed
	default:
	}
	if err := s.failed(); err != nil {
		s.life.RUnlock()
		return err
	}
	return nil
}

func (s *Store) leave() { s.life.RUnlock() }

// checkInterval is how long reads may assume that the disk is still present.
const checkInterval = int64(500 * time.Millisecond)

// checkPresent checks, at most once per checkInterval, that the disk has not vanished while its
// files are open.
func (s *Store) checkPresent() error {
	now := time.Now().UnixNano()
	last := s.checked.Load()
	if now-last < checkInterval || !s.checked.CompareAndSwap(last, now) {
		return nil
	}
	if err := s.fsys.Check(); err != nil {
		s.Fail(err)
		return s.failed()
	}
	return nil
}

// diskError classifies an I/O error. It fails the store unless the disk still works.
func (s *Store) diskError(err error) error {
	if f := s.failed(); f != nil {
		return f
	}
	if err == errClosed {
		return err
	}
	if errors.Is(err, fs.KindNoSpace) {
		s.noteRefusal(err)
		return err
	}
	if failure := s.selfTest(); failure != nil {
		return failure
	}
	if errors.Is(err, fs.KindReadOnly) { // a file system remounts itself read-only after an error
		s.Fail(err)
		return s.failed()
	}
	s.doubted.Store(true)
	return err
}

// indexError fails the store, which cannot serve anything without its index.
func (s *Store) indexError(err error) error {
	s.Fail(errors.Join(errors.New("the index cannot be used"), err))
	return s.failed()
}

func (s *Store) random64() (uint64, error) {
	var b [8]byte
	if _, err := io.ReadFull(s.opts.Random, b[:]); err != nil {
		return 0, err
	}
	return binary.LittleEndian.Uint64(b[:]), nil
}

// contextError wraps a context's error as KindCanceled or KindTimeout.
func contextError(err error) error { return fs.E("shard store", fs.KindOf(err), "", err) }

func notFound(op string, a fs.ShardAddr) error { return fs.E(op, fs.KindNotFound, a.String(), nil) }

// Put stores a shard durably. On a full disk it waits while deleted shards have space to reclaim.
func (s *Store) Put(ctx context.Context, addr fs.ShardAddr, owner fs.Owner, data []byte) error {
	if len(data) > fs.MaxStripe {
		return fs.Errorf("put shard", fs.KindInvalid, addr.String(), "%d bytes, at most %d", len(data), fs.MaxStripe)
	}
	if err := s.enter(ctx); err != nil {
		return err
	}
	defer s.leave()
	if err := s.begin(ctx, addr); err != nil {
		return err
	}
	defer s.end(addr)
	_, had, err := s.ix.get(addr)
	if err != nil {
		return s.indexError(err)
	}
	if had {
		if err := s.checkDuplicate(addr, data); !errors.Is(err, fs.KindCorrupt) {
			return err
		}
	}
	return s.put(ctx, addr, owner, data, had)
}

// checkDuplicate returns nil if the stored shard is intact and equals data, and KindExists if it
// differs.
func (s *Store) checkDuplicate(addr fs.ShardAddr, data []byte) error {
	e, err := s.access("put shard", addr, request{whole: true})
	if err != nil {
		return err
	}
	if int(e.length) == len(data) {
		stored := make([]byte, len(data))
		if _, err := s.access("put shard", addr, request{dst: stored}); err != nil || bytes.Equal(stored, data) {
			return err
		}
	}
	return fs.Errorf("put shard", fs.KindExists, addr.String(),
		"the shard already exists with different data, written at %v",
		time.Unix(0, e.written).UTC().Format(time.RFC3339))
}

func (s *Store) put(ctx context.Context, addr fs.ShardAddr, owner fs.Owner, data []byte, replace bool) error {
	if err := s.throttle(ctx); err != nil {
		return err
	}
	w := writers.Get()
	defer w.release()
	w.prepare(addr, data)
	h := header{kind: recordShard, addr: addr, length: uint32(len(data)), owner: owner, written: s.opts.Now()}
	t, off, err := s.appendWhenRoom(ctx, w, &h)
	if err != nil {
		return err
	}
	e := entry{seg: t.id, off: off, length: h.length, owner: owner, written: h.written}
	if replace {
		_, _, err = s.ix.replace(addr, e)
	} else {
		s.ix.add(addr, e)
	}
	s.log.indexed(t, off)
	if err != nil {
		return s.indexError(err)
	}
	s.counters.puts.Add(1)
	s.counters.putBytes.Add(int64(len(data)))
	s.saved(addr, recordLen(h.length))
	return nil
}

// begin waits until no other Put of addr is in flight, and claims the address.
func (s *Store) begin(ctx context.Context, addr fs.ShardAddr) error {
	for {
		s.mu.Lock()
		other, racing := s.inflight[addr]
		if !racing {
			s.inflight[addr] = nil
			s.mu.Unlock()
			return nil
		}
		if other == nil {
			other = make(chan struct{})
			s.inflight[addr] = other
		}
		s.mu.Unlock()
		select {
		case <-other:
		case <-ctx.Done():
			return contextError(ctx.Err())
		}
	}
}

func (s *Store) end(addr fs.ShardAddr) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if waited := s.inflight[addr]; waited != nil {
		close(waited)
	}
	delete(s.inflight, addr)
}

// saved accounts for a new record, and wakes the maintenance goroutine to schedule or start a
// flush.
func (s *Store) saved(addr fs.ShardAddr, n int64) {
	s.mu.Lock()
	was := s.unsaved
	s.unsaved += n
	delete(s.corrupt, addr)
	due := was == 0 || (was < s.opts.FlushBytes && s.unsaved >= s.opts.FlushBytes)
	s.mu.Unlock()
	if due {
		s.wake()
	}
}

// Get reads a part of a shard into dst.
func (s *Store) Get(ctx context.Context, addr fs.ShardAddr, off int, dst []byte) error {
	if err := s.enter(ctx); err != nil {
		return err
	}
	defer s.leave()
	if err := s.checkPresent(); err != nil {
		return err
	}
	_, err := s.access("get shard", addr, request{off: off, dst: dst})
	if err != nil {
		return err
	}
	s.counters.gets.Add(1)
	s.counters.getBytes.Add(int64(len(dst)))
	return nil
}

// Verify reads a whole shard and checks its header and checksums.
func (s *Store) Verify(ctx context.Context, addr fs.ShardAddr) (fs.ShardInfo, error) {
	if err := s.enter(ctx); err != nil {
		return fs.ShardInfo{}, err
	}
	defer s.leave()
	if err := s.checkPresent(); err != nil {
		return fs.ShardInfo{}, err
	}
	e, err := s.access("verify shard", addr, request{whole: true})
	return e.info(addr), err
}
