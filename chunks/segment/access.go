package segment

import (
	"context"
	"errors"
	"io"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// request selects what access does: read a range of a shard, or verify all of it.
type request struct {
	off   int
	dst   []byte
	whole bool
}

var errRange = errors.New("the range exceeds the shard's length")

var errMissing = errors.New("its segment file is missing")

// errMoved is an internal signal that the record is no longer where the index said.
var errMoved = errors.New("the record has moved")

// access looks up a shard and performs req. Compaction may move the record and hole punching may
// free it at any time, so an error counts only if the index entry is unchanged afterwards.
func (s *Store) access(op string, addr fs.ShardAddr, req request) (entry, error) {
	for {
		e, ok, err := s.ix.get(addr)
		if err != nil {
			return entry{}, s.indexError(err)
		}
		if !ok {
			return entry{}, notFound(op, addr)
		}
		if !req.whole && (req.off < 0 || req.off > int(e.length) || len(req.dst) > int(e.length)-req.off) {
			return entry{}, fs.E(op, fs.KindInvalid, addr.String(), errRange)
		}
		err = s.accessAt(addr, &e, req)
		if err == nil {
			return e, nil
		}
		if err = s.classifyReadError(op, addr, e, err); err != errMoved {
			return e, err
		}
	}
}

func (s *Store) accessAt(addr fs.ShardAddr, e *entry, req request) error {
	h, err := s.handles.acquire(e.seg)
	if err != nil {
		return err
	}
	defer s.handles.release(h)
	if req.whole {
		return verifyRecord(h.f, addr, e)
	}
	// An empty read asks whether the shard is there, and the index alone may be wrong about that.
	if len(req.dst) == 0 && e.length > 0 && s.doubtful[e.seg] {
		req = request{off: int(e.length) - 1, dst: make([]byte, 1)}
	}
	r := readers.Get()
	defer r.release()
	return r.read(h.f, e.off, addr, e.length, req.off, req.dst)
}

// verifyRecord checks that a record's file still has a name, its header against the index, and all
// its blocks.
func verifyRecord(f disk.File, addr fs.ShardAddr, e *entry) error {
	if info, err := f.Stat(); err == nil && info.Links == 0 {
		return errMissing
	}
	var b [headerLen]byte
	if _, err := f.ReadAt(b[:], e.off); err == io.EOF {
		return errShort
	} else if err != nil {
		return err
	}
	h, ok := decodeHeader(b[:])
	if !ok || h.addr != addr || h.length != e.length || h.kind != recordShard {
		return errChecksum
	}
	return verify(f, e.off, addr, e.length)
}

// classifyReadError determines why reading a record failed: the record has moved, the disk is bad,
// or the shard is corrupt. An unreadable sector and a missing segment count as corruption too,
// since the shard must be reconstructed from others.
func (s *Store) classifyReadError(op string, addr fs.ShardAddr, e entry, cause error) error {
	if f := s.failed(); f != nil {
		return f
	}
	now, ok, err := s.ix.get(addr)
	if err != nil {
		return s.indexError(err)
	}
	if !ok || now.seg != e.seg || now.off != e.off {
		return errMoved
	}
	if err := s.selfTest(); err != nil {
		return err
	}
	s.markCorrupt(addr)
	if errors.Is(cause, fs.KindNotFound) {
		cause = errMissing // callers must not mistake a missing file for an unknown shard
	}
	return fs.E(op, fs.KindCorrupt, addr.String(), cause)
}

// maxCorrupt limits the list of corrupt shards. A disk with more is lost anyway.
const maxCorrupt = 100_000

func (s *Store) markCorrupt(addr fs.ShardAddr) {
	s.mu.Lock()
	_, known := s.corrupt[addr]
	if !known && len(s.corrupt) < maxCorrupt {
		s.corrupt[addr] = struct{}{}
	}
	s.mu.Unlock()
	if known {
		return
	}
	s.counters.corrupt.Add(1)
	if s.opts.OnCorrupt != nil {
		s.opts.OnCorrupt(addr)
	}
}

// Corrupt returns the shards that are known to be corrupt, in no particular order. Reads, Verify
// and Open add to the list. Putting a shard again or deleting it removes it.
func (s *Store) Corrupt() []fs.ShardAddr {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := make([]fs.ShardAddr, 0, len(s.corrupt))
	for a := range s.corrupt {
		out = append(out, a)
	}
	return out
}

// Delete removes shards from the index. Their space is reclaimed later.
func (s *Store) Delete(ctx context.Context, addrs []fs.ShardAddr) error {
	if err := s.enter(ctx); err != nil {
		return err
	}
	defer s.leave()
	for _, a := range addrs {
		if err := s.throttle(ctx); err != nil {
			return err
		}
		e, had, err := s.ix.remove(a)
		if err != nil {
			return s.indexError(err)
		}
		if had {
			s.counters.deletes.Add(1)
			s.deleted(a, e)
		}
	}
	s.wake()
	return nil
}

func (s *Store) deleted(a fs.ShardAddr, e entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.corrupt, a)
	s.deletedBytes += recordLen(e.length)
	s.stalled.Store(false)
	s.queuePunchLocked(a, e)
}

// List lists shards in order of address.
func (s *Store) List(ctx context.Context, after fs.ShardAddr, limit int) ([]fs.ShardInfo, error) {
	if err := s.enter(ctx); err != nil {
		return nil, err
	}
	defer s.leave()
	if err := s.checkPresent(); err != nil {
		return nil, err
	}
	list, err := s.ix.list(after, limit)
	if err != nil {
		return nil, s.indexError(err)
	}
	return list, nil
}

// Stats returns the store's statistics, without disk I/O.
func (s *Store) Stats() Stats {
	c := &s.counters
	st := Stats{Counters: Counters{
		Puts: c.puts.Load(), PutBytes: c.putBytes.Load(), Gets: c.gets.Load(), GetBytes: c.getBytes.Load(),
		Deletes: c.deletes.Load(), Syncs: c.syncs.Load(), Corrupt: c.corrupt.Load(),
		Compacted: c.compacted.Load(), Punched: c.punched.Load(),
	}}
	st.Shards, st.LiveBytes = s.ix.totals()
	st.Segments = s.ix.segments()
	st.Space = s.usableSpace()
	if s.refuses() {
		st.Space.Free = 0
	}
	s.mu.Lock()
	st.Corrupt = len(s.corrupt)
	s.mu.Unlock()
	return st
}

// Probe checks that the disk is still present and refreshes its free space. It uses only what the
// kernel has cached, so a sleeping disk sleeps on, except after an error (see Unwritable). It
// blocks if the disk does.
func (s *Store) Probe(ctx context.Context) error {
	if err := s.enter(ctx); err != nil {
		return err
	}
	defer s.leave()
	if err := s.fsys.Check(); err != nil {
		s.Fail(err)
		return s.failed()
	}
	// A file system that has shut down refuses even a read from its cache.
	if _, err := s.fsys.format.ReadAt(make([]byte, 1), 0); err != nil && err != io.EOF {
		return s.diskError(err)
	}
	if _, err := s.refreshSpace(); err != nil {
		return s.diskError(err)
	}
	s.testSegment()
	if s.stalled.Load() { // another program may have freed space
		s.wake()
	}
	return nil
}

// HighestStripe returns the highest ID of any stripe that has a shard here, or 0.
func (s *Store) HighestStripe() (fs.StripeID, error) {
	if err := s.enter(context.Background()); err != nil {
		return 0, err
	}
	defer s.leave()
	id, err := s.ix.highest()
	if err != nil {
		return 0, s.indexError(err)
	}
	return id, nil
}
