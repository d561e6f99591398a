package segment

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// survey calls visit for each record of a sealed segment. It reports whether it found them all.
func (s *Store) survey(h *handle, st segStat, p *pacer, visit func(off int64, hd header, live bool)) (bool, error) {
	info, err := h.f.Stat()
	if err != nil {
		return false, err
	}
	sc := scanner{f: h.f, size: info.Size, gen: st.gen}
	end, gaps, err := sc.scan(headerLen, func(off int64, hd header) error {
		e, ok, err := s.ix.get(hd.addr)
		if err != nil {
			return err
		}
		visit(off, hd, ok && e.seg == h.id && e.off == off)
		return p.pace(min(recordLen(hd.length), scanWindow))
	})
	return gaps == 0 && end == headerLen+st.used, err
}

// compactionRoom returns how many bytes of records compaction can copy now.
func (s *Store) compactionRoom() int64 {
	b := s.space.Load()
	return int64(b.payload(b.room(compaction)))
}

// setAside keeps other writers from the space for as many of the records as fit, the last ones
// first. It returns how many do not fit.
func (s *Store) setAside(records []span) (kept int) {
	s.log.mu.Lock() // no writer is between its check and its allocation
	defer s.log.mu.Unlock()
	s.noteSpace()
	room, bytes := s.compactionRoom(), int64(0)
	for kept = len(records); kept > 0 && bytes+records[kept-1].len <= room; kept-- {
		bytes += records[kept-1].len
	}
	s.toCopy.Store(bytes)
	return kept
}

var errCramped = fs.Errorf("compact segment", fs.KindNoSpace, "", "no space to copy its records")

// span is the place of a record in its segment.
type span struct{ off, len int64 }

// compact copies a sealed segment's live records to the end of the log. If there is no room for
// all, it copies the last ones and truncates the segment, which makes room for more.
func (s *Store) compact(h *handle, st segStat, p *pacer) error {
	var live []span
	complete, err := s.survey(h, st, p, func(off int64, hd header, isLive bool) {
		if isLive {
			live = append(live, span{off, recordLen(hd.length)})
		}
	})
	if err != nil {
		return err
	}
	kept := s.setAside(live)
	defer s.toCopy.Store(0)
	if kept == 0 {
		err := s.evacuate(h, live, p)
		if err == nil {
			// If the scan missed a record whose header is corrupt, the segment must stay.
			s.ix.setStat(h.id, func(st *segStat) { st.stuck = st.shards > 0 })
		}
		return err
	}
	end := live[kept-1].off + live[kept-1].len
	if !complete || end == headerLen+st.used {
		return errCramped
	}
	if err := s.evacuate(h, live[kept:], p); err != nil {
		return err
	}
	return s.cut(h, st, end)
}

// cut truncates a sealed segment that has no live records from end on.
func (s *Store) cut(h *handle, st segStat, end int64) error {
	if err := s.flush(); err != nil {
		return err
	}
	if err := trim(h.f, end); err != nil {
		return err
	}
	info, err := h.f.Stat()
	if err != nil {
		return err
	}
	s.counters.compacted.Add(headerLen + st.used - end)
	s.noteReclaimed(func() {
		s.ix.setStat(h.id, func(st *segStat) {
			st.pos, st.used = end, end-headerLen
			st.measure(info)
		})
	})
	return nil
}

// batchBytes is how much compaction writes between two syncs.
const batchBytes = 4 << 20

// pendingMove is a record whose copy is not durable yet.
type pendingMove struct {
	addr     fs.ShardAddr
	from, to entry
	t        *tail
}

// evacuate copies records to the end of the log, unless they have been deleted by now.
func (s *Store) evacuate(h *handle, records []span, p *pacer) (err error) {
	var batch []pendingMove
	defer func() { err = cmp.Or(err, s.commitMoves(batch)) }()
	var buf []byte
	bytes := int64(0)
	for _, r := range records {
		buf = slices.Grow(buf[:0], int(r.len))[:r.len]
		if _, err := h.f.ReadAt(buf, r.off); err != nil {
			return err
		}
		hd, ok := decodeHeader(buf)
		if !ok {
			s.ix.setStat(h.id, func(st *segStat) { st.stuck = true })
			return errInterrupted
		}
		e, ok, err := s.ix.get(hd.addr)
		if err != nil {
			return err
		}
		if !ok || e.seg != h.id || e.off != r.off {
			continue
		}
		m, err := s.copyRecord(hd, e, buf[headerLen:])
		if err != nil {
			return err
		}
		s.toCopy.Add(-r.len)
		batch, bytes = append(batch, m), bytes+r.len
		if bytes >= batchBytes {
			err = s.commitMoves(batch)
			batch, bytes = batch[:0], 0
		}
		if err == nil {
			err = p.pace(r.len)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// copyRecord appends a verbatim copy of a record, including corrupt blocks, under a new header.
func (s *Store) copyRecord(hd header, e entry, body []byte) (pendingMove, error) {
	w := writers.Get()
	defer w.release()
	w.bufs = append(w.bufs[:0], w.head[:], body)
	t, off, err := s.log.write(context.Background(), w, &hd, compaction)
	if err != nil {
		return pendingMove{}, err
	}
	to := e
	to.seg, to.off = t.id, off
	return pendingMove{addr: hd.addr, from: e, to: to, t: t}, nil
}

// commitMoves waits until the copies are durable, and then points the index to them.
func (s *Store) commitMoves(batch []pendingMove) error {
	var first error
	for _, m := range batch {
		err := s.log.wait(m.t, m.to.off+recordLen(m.to.length))
		moved := false
		if err == nil {
			moved, err = s.ix.move(m.addr, m.from, m.to)
		}
		if moved && err == nil {
			s.mu.Lock()
			s.queuePunchLocked(m.addr, m.from)
			s.mu.Unlock()
		}
		s.log.indexed(m.t, m.to.off)
		if err != nil && first == nil {
			first = err
		}
	}
	return first
}

// errInterrupted is an internal signal that the work on a segment has stopped, and another may be a
// better choice now.
var errInterrupted = errors.New("interrupted")

// pacer limits the reads from one segment to CompactRate.
type pacer struct {
	s       *Store
	limited bool
	debt    time.Duration // sleep that has accrued
}

// paceStep is the length of one sleep, and so the longest delay of urgent work.
const paceStep = 10 * time.Millisecond

// pace accounts for n bytes that were read.
func (p *pacer) pace(n int64) error {
	if p.limited {
		p.debt += time.Duration(float64(n) / float64(p.s.opts.CompactRate) * float64(time.Second))
	}
	for {
		switch {
		case p.s.stopped():
			return errStopped
		case p.limited && p.s.urgent():
			return errInterrupted
		case p.debt < paceStep:
			return nil
		}
		time.Sleep(paceStep)
		p.debt -= paceStep
	}
}
