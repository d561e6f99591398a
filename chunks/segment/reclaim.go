package segment

import (
	"errors"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// The space of dead records is reclaimed in three ways, the cheapest first: a segment without live
// records is removed, holes are punched for large records (punch.go), and the live records of a
// segment are copied elsewhere (compact.go).

// garbage returns the bytes of the segment's dead records that are still allocated.
func (st *segStat) garbage() int64 { return max(0, st.used-st.live-st.pending-st.holes) }

// empty reports whether the segment has no live records, and will get none.
func (st *segStat) empty() bool { return !st.open && st.pending == 0 && st.shards == 0 }

// worthReclaiming reports whether the segment's garbage is reclaimed when space is needed, and
// therefore counts as free. That copies at most 32 bytes for each one that it frees.
func (st *segStat) worthReclaiming() bool {
	garbage := st.garbage()
	return garbage > 0 && garbage >= st.live/32 && (!st.stuck || st.empty())
}

// wasteful reports whether the segment is reclaimed even if space is plentiful: it is mostly
// garbage, or mostly holes, or may have many dead records to punch.
func (st *segStat) wasteful(below float64) bool {
	live, garbage := float64(st.live), float64(st.garbage())
	switch {
	case st.stuck:
		return false
	case st.unswept && garbage > live/4:
		return true
	case st.open || st.pending > 0:
		return false
	}
	return live < below*(live+garbage) || live < below/2*float64(st.used)
}

// reclaim flushes the index, and reclaims space until no segment is wasteful and space is no longer
// urgent. The caller holds maintMu.
func (s *Store) reclaim() (err error) {
	cramped := false // a segment's live records did not fit
	defer func() { s.endReclaim(cramped || errors.Is(err, fs.KindNoSpace)) }()
	for {
		if err := s.release(); err != nil {
			return err
		}
		if s.stopped() {
			return errStopped
		}
		id, ok := s.victim(cramped)
		if !ok {
			return nil
		}
		err := s.shrink(id)
		switch {
		case errors.Is(err, fs.KindNoSpace) && cramped:
			return nil
		case errors.Is(err, fs.KindNoSpace):
			cramped = true
		case err == nil || err == errInterrupted:
			cramped = false
		default:
			return err
		}
	}
}

// endReclaim lets waiting Puts fail if reclaiming has stalled for lack of space, unless shards were
// deleted meanwhile.
func (s *Store) endReclaim(stalled bool) {
	s.mu.Lock()
	s.stalled.Store(stalled && s.deletedBytes == 0)
	s.mu.Unlock()
	s.wakeWriters()
}

// release flushes the index, and then frees what it no longer refers to.
func (s *Store) release() error {
	s.mu.Lock()
	punches := slices.Clone(s.punches) // they stay queued until they are done; see mayFree
	s.mu.Unlock()
	empty := slices.DeleteFunc(s.ix.usage(), func(u usage) bool { return !u.empty() })
	if err := s.flush(); err != nil {
		return err
	}
	for _, u := range empty {
		if err := s.removeSegment(u.id); err != nil {
			return err
		}
	}
	s.punchAll(punches)
	s.mu.Lock()
	s.punches = slices.Clone(s.punches[len(punches):])
	s.mu.Unlock()
	s.restoreBallast()
	s.wakeWriters()
	if len(empty) == 0 {
		return nil
	}
	return s.fsys.SyncDir(".")
}

// removeSegment removes a segment to which the durable index does not refer.
func (s *Store) removeSegment(id uint32) error {
	err := s.fsys.Remove(segmentName(id))
	if errors.Is(err, fs.KindNotFound) {
		err = s.fsys.Check()
	}
	if err != nil {
		return err
	}
	s.handles.drop(id)
	st, _ := s.ix.stat(id)
	s.counters.compacted.Add(headerLen + st.used)
	s.noteReclaimed(func() { s.ix.forget(id) })
	return nil
}

// victim returns the segment that frees the most for each byte copied, among those that are worth
// it now. If cramped is set, it leaves out those that need more room than there is.
func (s *Store) victim(cramped bool) (id uint32, ok bool) {
	urgent, room, best := s.urgent(), s.compactionRoom(), -1.0
	for _, u := range s.ix.usage() {
		wanted := u.wasteful(s.opts.CompactBelow) || urgent && u.worthReclaiming()
		fits := !cramped || u.unswept || u.live <= room
		gain := float64(u.garbage()) / float64(u.live+1)
		if wanted && fits && gain > best {
			id, ok, best = u.id, true, gain
		}
	}
	return id, ok
}

// shrink takes the next step toward freeing a segment's garbage. The next release completes it.
func (s *Store) shrink(id uint32) error {
	if err := s.log.seal(id); err != nil {
		return err
	}
	st, _ := s.ix.stat(id)
	if st.empty() {
		return nil
	}
	h, err := s.handles.acquire(id)
	if errors.Is(err, fs.KindNotFound) {
		s.ix.setStat(id, func(st *segStat) { st.stuck = true })
		return s.fsys.Check()
	}
	if err != nil {
		return err
	}
	defer s.handles.release(h)
	p := pacer{s: s, limited: !s.urgent()}
	if st.unswept {
		return s.sweep(h, st, &p)
	}
	return s.compact(h, st, &p)
}

func (s *Store) stopped() bool {
	select {
	case <-s.closing:
		return true
	case <-s.broken:
		return true
	default:
		return false
	}
}
