package segment

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// A disk's last free bytes are kept from ordinary writes, in three layers. From the bottom:
//
//  1. the index's, so that deletions can be made durable;
//  2. compaction's, one segment, so that any segment can be emptied;
//  3. the maintenance reserve, for Puts under fs.WithReserve.

// claim says how deep into those layers a write may go.
type claim int

const (
	ordinary claim = iota
	maintenance
	compaction
)

func claimOf(ctx context.Context) claim {
	if fs.MayUseReserve(ctx) {
		return maintenance
	}
	return ordinary
}

// MaintenanceReserve returns how many bytes of a disk of the given size only Puts under
// fs.WithReserve may use: 2 %, at most 16 GiB. A small disk reserves two whole stripes instead, or
// a seventh of its size if that is less.
func MaintenanceReserve(size int64) int64 {
	const twoStripes = 2*fs.MaxStripe + 256<<10
	return max(min(size/50, 16<<30), min(size/7, twoStripes))
}

// budget is a disk's space at one moment, and how the store divides it. All fields are bytes.
type budget struct {
	total, free int64
	segment     int64
	index       int64                 // the index's layer
	ballast     int64                 // the size of the ballast file
	floor       [compaction + 1]int64 // what a write must leave free, by claim
}

func newBudget(sp disk.Space, o *Options) *budget {
	total := int64(sp.Total)
	share := max(total/128, min(256<<10, total/32), pageLen)
	segment, index := min(share, 256<<20), min(share, 64<<20)
	b := &budget{total: total, free: int64(sp.Free), segment: segment, index: index, ballast: min(index, 4<<20)}
	if o.SegmentSize != 0 {
		b.segment = o.SegmentSize
	}
	switch {
	case o.Reserve == 0:
		b.floor[compaction] = index / 2
		b.floor[maintenance] = index + segment
		b.floor[ordinary] = index + segment + MaintenanceReserve(total)
	case o.Reserve > 0:
		b.floor = [...]int64{ordinary: o.Reserve, maintenance: o.Reserve / 2, compaction: o.Reserve / 4}
	default:
		b.ballast = 0
	}
	return b
}

// room returns how many bytes a write may take without waiting. It can be negative.
func (b *budget) room(c claim) int64 { return b.free - b.floor[c] }

// tight reports whether ordinary writes are about to wait for space.
func (b *budget) tight() bool { return b.room(ordinary) < min(b.total/64, 1<<30) }

const (
	// pageLen is the usual unit in which file systems allocate, in bytes.
	pageLen = 4 << 10
	// emptyStore is more than the files of a store without shards take, besides the ballast.
	emptyStore = 64 << 10
)

// payload returns how many bytes of large shards fit into n bytes of the disk.
func (b *budget) payload(n int64) uint64 {
	return uint64(max(0, n-n/1024-(n/b.segment+1)*pageLen))
}

// usable returns the space as ordinary writers see it. garbage and spare are the parts of the
// segments that they can still get. Reclaiming garbage rewrites the index, whose old tables are
// deleted in the background, so the room for those is not promised.
func (b *budget) usable(garbage, spare int64) disk.Space {
	capacity := b.payload(b.total - b.floor[ordinary] - b.ballast - emptyStore)
	oldTables := min(garbage/16, b.index)
	return disk.Space{Total: capacity, Free: min(capacity, b.payload(b.room(ordinary)+garbage+spare-oldTables))}
}

// refreshSpace measures the disk, and keeps the result for Stats.
func (s *Store) refreshSpace() (*budget, error) {
	s.spaceMu.Lock()
	defer s.spaceMu.Unlock()
	sp, err := s.fsys.Space()
	if err != nil {
		return nil, err
	}
	return s.setSpaceLocked(sp), nil
}

// setSpaceLocked keeps a measurement, and wakes the maintenance goroutine if space has become
// tight. The caller holds spaceMu.
func (s *Store) setSpaceLocked(sp disk.Space) *budget {
	b := newBudget(sp, &s.opts)
	old := s.space.Swap(b)
	if old != nil && !old.tight() && b.tight() {
		s.wake()
	}
	return b
}

// noteSpace is refreshSpace after space was taken or freed.
func (s *Store) noteSpace() {
	_, _ = s.refreshSpace() // the next write or probe reports the error
}

// noteReclaimed is noteSpace after dead records were freed, which uncount takes out of the index's
// garbage. usableSpace sees both changes or neither, or it would count those bytes twice.
func (s *Store) noteReclaimed(uncount func()) {
	s.spaceMu.Lock()
	defer s.spaceMu.Unlock()
	sp, err := s.fsys.Space()

	s.usableMu.Lock()
	defer s.usableMu.Unlock()
	if err == nil { // the next write or probe reports an error
		s.setSpaceLocked(sp)
	}
	uncount()
}

// usableSpace returns the space as ordinary writers see it, without measuring the disk.
func (s *Store) usableSpace() disk.Space {
	s.usableMu.Lock()
	defer s.usableMu.Unlock()
	garbage, spare := s.reclaimable(), s.log.spare.Load()
	return s.space.Load().usable(garbage, spare)
}

// spaceFor returns KindNoSpace unless a write may take n more bytes.
func (s *Store) spaceFor(n int64, c claim) error {
	b, err := s.refreshSpace()
	if err != nil {
		return err
	}
	promised := c != compaction && int64(b.payload(b.room(compaction)-n)) < s.toCopy.Load()
	if b.room(c) < n || promised {
		return fs.Errorf("shard store", fs.KindNoSpace, "", "%d bytes free, of which %d are the reserve", b.free, b.floor[c])
	}
	return nil
}

// reclaimable returns how many bytes of dead records a writer gets by waiting.
func (s *Store) reclaimable() int64 {
	if s.stalled.Load() {
		return 0
	}
	return s.ix.garbage()
}

// mayFree reports whether waiting for the maintenance goroutine can free any space.
func (s *Store) mayFree() bool {
	s.mu.Lock()
	queued := len(s.punches) > 0
	s.mu.Unlock()
	return queued && !s.stalled.Load() || s.reclaimable() > 0
}

// freed returns a number that grows whenever space has been reclaimed.
func (s *Store) freed() int64 { return s.counters.punched.Load() + s.counters.compacted.Load() }

// appendWhenRoom is appendLog.append, except that it waits while the disk is full and has dead
// records to reclaim.
func (s *Store) appendWhenRoom(ctx context.Context, w *writer, h *header) (*tail, int64, error) {
	for waited := false; ; waited = true {
		before := s.freed()
		t, off, err := s.log.append(ctx, w, h)
		if fs.KindOf(err) != fs.KindNoSpace {
			return t, off, err
		}
		if !waited {
			s.waiters.Add(1)
			defer s.waiters.Add(-1)
		}
		// In this order, because space counts as freed before it stops counting as reclaimable.
		progress, more := s.nextProgress(), s.mayFree()
		if s.freed() != before {
			continue
		}
		if !more {
			return nil, 0, err
		}
		s.wake()
		select {
		case <-progress:
		case <-ctx.Done():
			return nil, 0, contextError(ctx.Err())
		case <-s.closing:
			return nil, 0, errClosed
		case <-s.broken:
			return nil, 0, s.failed()
		}
	}
}

// nextProgress returns a channel that the next call of wakeWriters closes.
func (s *Store) nextProgress() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.progress == nil {
		s.progress = make(chan struct{})
	}
	return s.progress
}

// wakeWriters makes the Puts that wait for space try again.
func (s *Store) wakeWriters() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.progress != nil {
		close(s.progress)
		s.progress = nil
	}
}

// urgent reports whether space must be reclaimed at any cost.
func (s *Store) urgent() bool { return s.waiters.Load() > 0 || s.space.Load().tight() || s.refuses() }
