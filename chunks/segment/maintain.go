package segment

import (
	"context"
	"errors"
	"runtime"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/wakefs/wakefs/fs"
)

// Index changes are buffered in memory. The maintenance goroutine writes them to Pebble once there
// are applyAt. At maxPending, callers block.
const (
	applyAt    = 4096
	maxPending = 64 << 10
)

// wake signals the maintenance goroutine to check for work.
func (s *Store) wake() {
	select {
	case s.wakeup <- struct{}{}:
	default:
	}
}

// throttle blocks while too many index changes are buffered.
func (s *Store) throttle(ctx context.Context) error {
	n := s.ix.pending()
	if n >= applyAt {
		s.wake()
	}
	for n >= maxPending {
		select {
		case <-ctx.Done():
			return contextError(ctx.Err())
		case <-s.broken:
			return s.failed()
		case <-time.After(time.Millisecond):
		}
		if s.indexFull.Load() {
			return errIndexFull
		}
		n = s.ix.pending()
	}
	return nil
}

// maintain is the maintenance goroutine. It writes the index, flushes it periodically, and reclaims
// the space of deleted shards. It sleeps while nothing changes. due makes it begin by reclaiming.
func (s *Store) maintain(due bool) {
	defer s.done.Done()
	timer := time.NewTimer(0)
	timer.Stop()
	armed := false
	for {
		select {
		case <-s.closing:
			return
		case <-s.broken:
			return
		case <-timer.C:
			armed, due = false, true
		case <-s.wakeup:
		}
		if !s.maintainOnce(due) {
			continue
		}
		due = false
		if !armed && s.unflushed() {
			timer.Reset(s.opts.FlushInterval)
			armed = true
		}
	}
}

// unflushed reports whether the index has changes that a crash would lose.
func (s *Store) unflushed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.unsaved > 0 || len(s.punches) > 0 || s.deletedBytes > 0 || s.ix.pending() > 0
}

// maintainOnce does the work that is due. It returns false if the store has failed.
func (s *Store) maintainOnce(due bool) bool {
	s.maintMu.Lock()
	defer s.maintMu.Unlock()
	var err error
	switch {
	case due || s.reclaimDue():
		err = s.reclaim()
	case s.ix.pending() >= applyAt:
		err = s.ix.apply()
	}
	s.wakeWriters()
	if err != nil && !errors.Is(err, errStopped) && !errors.Is(err, fs.KindNoSpace) {
		s.indexError(s.diskError(err))
		return false
	}
	return s.failed() == nil
}

// reclaimDue reports whether the index must be flushed and space reclaimed before FlushInterval.
func (s *Store) reclaimDue() bool {
	s.mu.Lock()
	unsaved, deleted := s.unsaved, s.deletedBytes
	s.mu.Unlock()
	if deleted > 0 {
		s.noteSpace() // another store on the same file system may need the space
	}
	nearlyFull := deleted > max(0, s.space.Load().room(ordinary)/4)
	return unsaved >= s.opts.FlushBytes || nearlyFull || s.stalled.Load() || s.urgent() && s.mayFree()
}

// errStopped is an internal signal that the store is closing or has failed.
var errStopped = errors.New("stopped")

// flush makes all index changes so far durable.
func (s *Store) flush() error {
	s.mu.Lock()
	s.unsaved, s.deletedBytes = 0, 0
	earlier := s.flushed
	s.mu.Unlock()
	// Flushes that queue up on a full disk would block all writes to the index.
	if earlier != nil {
		if err := s.awaitFlush(earlier); err != nil {
			return err
		}
	}
	if err := s.ix.apply(); err != nil {
		return err
	}
	done, err := s.ix.db.AsyncFlush()
	if err != nil {
		return err
	}
	s.mu.Lock()
	s.flushed = done
	s.mu.Unlock()
	return s.awaitFlush(done)
}

func (s *Store) awaitFlush(done <-chan struct{}) error {
	tick := time.NewTicker(fullPoll)
	defer tick.Stop()
	s.indexFull.Store(false)
	for {
		select {
		case <-done:
			s.indexFull.Store(false)
			s.loggedFull.Store(false)
			return s.failed() // see indexDisk.SyncDir
		case <-s.broken:
			return s.failed()
		case <-tick.C:
			if s.indexFull.Load() {
				return errIndexFull
			}
		}
	}
}

// fullPoll is how often a flush checks whether the disk is full.
const fullPoll = 20 * time.Millisecond

// errIndexFull means that there is no space to flush the index. Pebble keeps retrying. No data is
// lost, but the next Open has more to replay.
var errIndexFull = fs.Errorf("shard store", fs.KindNoSpace, "", "no space for the index")

// pebbleLogger receives Pebble's log. A fatal error must not exit the process, whose other disks
// may be healthy, so it fails the store and ends only the calling goroutine.
type pebbleLogger struct{ s *Store }

func (l pebbleLogger) Infof(string, ...any) {}

func (l pebbleLogger) Errorf(format string, args ...any) {
	l.s.opts.Logger.Error("index", "err", fs.Errorf("", fs.KindOther, "", format, args...))
}

func (l pebbleLogger) Fatalf(format string, args ...any) {
	l.s.Fail(fs.Errorf("index", fs.KindOther, "", format, args...))
	l.s.abandonIndex()
}

// backgroundError handles Pebble's failed flushes and compactions. Pebble retries those immediately
// and forever, so this adds a delay.
func (s *Store) backgroundError(err error) {
	if pebble.IsCorruptionError(err) {
		return // indexCorrupt handles it, and Pebble does not retry immediately
	}
	if s.selfTest() == nil && s.hopeless(err) {
		s.Fail(err)
	}
	if s.failed() != nil {
		s.abandonIndex()
	}
	if errors.Is(err, fs.KindNoSpace) {
		s.noteIndexFull(err)
	} else {
		s.opts.Logger.Warn("index flush or compaction failed, and will be retried", "err", err)
	}
	if s.paused.Swap(false) { // better there than here, where Pebble holds its lock
		return
	}
	select {
	case <-s.broken:
	case <-time.After(indexRetry):
	}
}

// hopeless reports whether to stop retrying after a background error: the disk is read-only, the
// index's files are gone, or Close is waiting. A lack of space does not hold up Close.
func (s *Store) hopeless(err error) bool {
	permanent := errors.Is(err, fs.KindReadOnly) || errors.Is(err, fs.KindNotFound)
	return permanent || s.stopped() && !errors.Is(err, fs.KindNoSpace)
}

// indexRetry is the pause after a failed write of the index.
const indexRetry = 200 * time.Millisecond

func (s *Store) noteIndexFull(err error) {
	s.indexFull.Store(true)
	if !s.loggedFull.Swap(true) {
		s.opts.Logger.Error("no space for the index; free some disk space", "err", err)
	}
}

// Reclaim flushes the index and reclaims the space of deleted shards now, instead of waiting for
// the maintenance goroutine.
func (s *Store) Reclaim() error {
	if err := s.enter(context.Background()); err != nil {
		return err
	}
	defer s.leave()
	s.maintMu.Lock()
	defer s.maintMu.Unlock()
	return s.reclaim()
}

// abandonIndex terminates the calling Pebble goroutine in the middle of its work. The database
// cannot be closed afterwards.
func (s *Store) abandonIndex() {
	s.abandonOnce.Do(func() { close(s.abandoned) })
	runtime.Goexit()
}
