package segment

import (
	"cmp"
	"errors"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// punchMin is the smallest dead record for which a hole is punched, in bytes.
const punchMin = 16 << 10

// punch is a record that was deleted or moved, and whose body is to be freed.
type punch struct {
	addr fs.ShardAddr
	seg  uint32
	off  int64
}

// queuePunchLocked notes that the index no longer refers to a record.
func (s *Store) queuePunchLocked(addr fs.ShardAddr, e entry) {
	if recordLen(e.length) >= punchMin && !s.noHoles.Load() {
		s.punches = append(s.punches, punch{addr: addr, seg: e.seg, off: e.off})
	}
}

// punchAll punches holes for dead records. It runs after a flush, so that a crash cannot restore
// the index entry of a freed record.
func (s *Store) punchAll(list []punch) {
	slices.SortFunc(list, func(a, b punch) int { return cmp.Or(cmp.Compare(a.seg, b.seg), cmp.Compare(a.off, b.off)) })
	for len(list) > 0 && !s.stopped() {
		n := 1
		for n < len(list) && list[n].seg == list[0].seg {
			n++
		}
		if err := s.punchSegment(list[:n]); err != nil {
			// Compaction reclaims the space later.
			s.opts.Logger.Debug("cannot punch holes for deleted shards", "segment", segmentName(list[0].seg), "err", err)
		}
		list = list[n:]
	}
}

// punchSegment punches holes for records of one segment.
func (s *Store) punchSegment(list []punch) error {
	_, exists := s.ix.stat(list[0].seg)
	if !exists || s.noHoles.Load() {
		return nil
	}
	h, err := s.handles.acquire(list[0].seg)
	if err != nil {
		return err
	}
	defer s.handles.release(h)
	var first error
	for _, p := range list {
		n, err := punchRecord(h.f, p)
		if errors.Is(err, fs.KindUnsupported) {
			s.noHoles.Store(true)
			return err
		}
		s.counters.punched.Add(n)
		first = cmp.Or(first, err)
	}
	info, err := h.f.Stat()
	s.noteReclaimed(func() {
		if err == nil {
			s.ix.setStat(h.id, func(st *segStat) { st.measure(info) })
		}
	})
	s.wakeWriters()
	return cmp.Or(first, err)
}

// measure derives a segment's holes from its file. On a file system that compresses, live records
// take less than their length too, which must not hide later garbage.
func (st *segStat) measure(info disk.Info) {
	st.holes = max(0, min(info.Size-info.Allocated, st.used-st.live-st.pending))
}

// punchRecord frees a record's body, and returns its length. The header is rewritten first, to
// distinguish a freed record from a corrupt one.
func punchRecord(f disk.File, p punch) (int64, error) {
	var b [headerLen]byte
	if _, err := f.ReadAt(b[:], p.off); err != nil {
		return 0, err
	}
	head, ok := decodeHeader(b[:])
	if !ok || head.addr != p.addr {
		return 0, errChecksum
	}
	if head.kind == recordDead {
		return 0, nil
	}
	head.kind = recordDead
	head.encode(b[:])
	if _, err := f.WriteAt(b[:], p.off); err != nil {
		return 0, err
	}
	n := recordLen(head.length) - headerLen
	if err := f.PunchHole(p.off+headerLen, n); err != nil {
		return 0, err
	}
	return n, nil
}

// sweep queues the punches that a segment missed before the store was opened: the queue does not
// survive a restart, and earlier releases punched only records of 1 MiB or more.
func (s *Store) sweep(h *handle, st segStat, p *pacer) error {
	if !s.noHoles.Load() {
		_, err := s.survey(h, st, p, func(off int64, hd header, live bool) {
			if live || hd.kind == recordDead {
				return
			}
			s.mu.Lock()
			defer s.mu.Unlock()
			s.queuePunchLocked(hd.addr, entry{seg: h.id, off: off, length: hd.length})
		})
		if err != nil {
			return err
		}
	}
	s.ix.setStat(h.id, func(st *segStat) { st.unswept = false })
	return nil
}
