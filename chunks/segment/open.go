package segment

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/disk/pebblefs"
)

// Lock keeps other processes from opening a disk, without reading it. It returns KindWouldBlock if
// one has.
func Lock(fsys disk.FS) (io.Closer, error) { return fsys.Lock(lockFile) }

// Open opens the store in a data directory, and formats the directory if it is empty. It replays
// the records that the index had not flushed, truncates torn writes that were never acknowledged,
// and reports corrupt shards. Corruption never prevents it from opening.
//
// It returns KindWouldBlock if another process uses the directory, KindUnsupported for a newer
// format, and KindInvalid for a disk of another file system.
func Open(fsys disk.FS, o Options) (*Store, error) {
	o, err := o.withDefaults()
	if err != nil {
		return nil, fs.E("open chunk server", fs.KindInvalid, "", err)
	}
	if err := fsys.Check(); err != nil {
		return nil, err
	}
	lock, err := fsys.Lock(lockFile)
	if err != nil {
		return nil, err
	}
	s := &Store{
		fsys: &formattedDisk{FS: fsys}, opts: o, lock: lock, handles: newHandles(fsys, o.OpenFiles),
		closing: make(chan struct{}), broken: make(chan struct{}), abandoned: make(chan struct{}),
		wakeup:   make(chan struct{}, 1),
		inflight: make(map[fs.ShardAddr]chan struct{}), corrupt: make(map[fs.ShardAddr]struct{}),
	}
	s.doubtful = make(map[uint32]bool)
	s.indexFiles = &revocableDisk{FS: s.fsys}
	s.log = &appendLog{s: s, nextID: 1}
	s.log.indexedOne.L = &s.log.mu
	if err := s.open(); err != nil {
		if s.ix != nil && s.failed() == nil {
			err = errors.Join(err, s.ix.db.Close())
		} else if s.ix != nil {
			_ = s.closeIndex() // err says why the store has failed
		}
		err = errors.Join(err, s.closeFiles())
		if s.damaged.Load() && !o.NewIndex {
			o.NewIndex = true
			return Open(fsys, o)
		}
		return nil, err
	}
	s.serving.Store(true)
	if s.damaged.Load() { // a Pebble compaction found corruption during Open
		s.Fail(errIndexCorrupt)
	}
	s.done.Add(1)
	go s.maintain(s.ix.garbage() > 0)
	s.wake()
	return s, nil
}

func (s *Store) open() error {
	short, err := testDisk(s.fsys)
	if err != nil {
		return err
	}
	s.doubted.Store(short)
	if s.uuid, err = ensureFormat(s.fsys, &s.opts); err != nil {
		return err
	}
	if err := s.fsys.watch(); err != nil {
		return err
	}
	if _, err := s.refreshSpace(); err != nil {
		return err
	}
	if err := s.openIndex(); err != nil {
		return err
	}
	if err := s.recover(); err != nil {
		return err
	}
	s.restoreBallast()
	return s.failed()
}

// openIndex opens the index. If it is corrupt, openIndex starts an empty one, which recover fills
// from the segments.
func (s *Store) openIndex() error {
	var db *pebble.DB
	err := errIndexCorrupt
	if !s.opts.NewIndex {
		db, err = s.openPebble()
	}
	if err == nil {
		s.ix = newIndex(db, s.log.positions)
		if err = s.ix.load(); err == nil {
			return nil
		}
		err = errors.Join(err, db.Close())
		s.ix = nil
	}
	for _, k := range []fs.Kind{fs.KindNoSpace, fs.KindUnavailable, fs.KindWouldBlock, fs.KindAccess, fs.KindReadOnly} {
		if errors.Is(err, k) {
			return err
		}
	}
	if err := s.selfTest(); err != nil {
		return err
	}
	s.opts.Logger.Warn("rebuilding corrupt index from the segments", "err", err)
	if err := disk.RemoveAll(s.fsys, indexDir); err != nil {
		return err
	}
	if db, err = s.openPebble(); err != nil {
		return err
	}
	s.ix = newIndex(db, s.log.positions)
	return nil
}

var errIndexCorrupt = errors.New("the index is corrupt")

// indexCorrupt is called when Pebble finds corruption. A reader also gets an error, but compactions
// would keep failing silently.
func (s *Store) indexCorrupt(info pebble.DataCorruptionInfo) {
	s.damaged.Store(true)
	if s.serving.Load() {
		s.Fail(fmt.Errorf("%w: %v", errIndexCorrupt, info.Details))
	}
}

func (s *Store) openPebble() (*pebble.DB, error) {
	cache := s.opts.Cache
	if cache == nil {
		cache = pebble.NewCache(4 << 20)
		defer cache.Unref() // the database has its own reference
	}
	o := &pebble.Options{
		FS:                          pebblefs.New(indexDisk{s.indexFiles, s}),
		Cache:                       cache,
		DisableWAL:                  true,
		MemTableSize:                1 << 20,
		MemTableStopWritesThreshold: 4,
		L0CompactionThreshold:       4,
		MaxManifestFileSize:         64 << 10, // the default could fill a small disk
		MaxOpenFiles:                64,
		FormatMajorVersion:          pebble.FormatNewest,
		CompactionConcurrencyRange:  func() (int, int) { return 1, 1 },
		Logger:                      pebbleLogger{s},
		EventListener: &pebble.EventListener{BackgroundError: s.backgroundError,
			DataCorruption: s.indexCorrupt},
	}
	o.Experimental.CompactionScheduler = pebblefs.NewScheduler()
	for i := range o.Levels {
		o.Levels[i].FilterPolicy = bloom.FilterPolicy(10)
	}
	// In its own goroutine, which a fatal error ends; see pebbleLogger.
	var db *pebble.DB
	opened := make(chan error, 1)
	go func() {
		var err error
		db, err = pebble.Open(indexDir, o)
		opened <- err
	}()
	select {
	case err := <-opened:
		return db, err
	case <-s.abandoned:
	}
	err := s.failed()
	if s.indexFull.Load() {
		err = errIndexFull
	}
	return nil, err
}

// recover indexes the records that the index does not cover yet.
func (s *Store) recover() error {
	list, err := s.fsys.ReadDir(".")
	if err != nil {
		return err
	}
	var ids []uint32
	for _, f := range list {
		if id, ok := parseSegmentName(f.Name); ok {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	for _, u := range s.ix.usage() {
		if !slices.Contains(ids, u.id) {
			s.missing(u.id)
		}
		s.log.nextID = max(s.log.nextID, u.id+1)
	}
	for i, id := range ids {
		s.log.nextID = max(s.log.nextID, id+1)
		if err := s.recoverSegment(id, i == len(ids)-1); err != nil {
			return err
		}
	}
	if err := s.measureSegments(); err != nil {
		return err
	}
	return s.reportFound()
}

// measureSegments finds out how much of each segment's dead records is still allocated.
func (s *Store) measureSegments() error {
	list, err := s.fsys.ReadDir(".")
	for _, info := range list {
		id, ok := parseSegmentName(info.Name)
		if !ok {
			continue
		}
		s.ix.setStat(id, func(st *segStat) {
			st.measure(info)
			st.unswept = st.garbage() > 0
		})
	}
	return err
}

// reportFound reports the corrupt shards that no later record has replaced.
func (s *Store) reportFound() error {
	for _, x := range s.found {
		e, ok, err := s.ix.get(x.addr)
		if err != nil {
			return err
		}
		if ok && e.seg == x.e.seg && e.off == x.e.off {
			s.markCorrupt(x.addr)
		}
	}
	s.found = nil
	return s.ix.apply()
}

// missing handles a segment that is in the index but has no file.
func (s *Store) missing(id uint32) {
	st, _ := s.ix.stat(id)
	if st.shards == 0 {
		s.ix.forget(id) // removed just before a crash
		return
	}
	s.opts.Logger.Error("segment is missing; its shards count as corrupt until they are repaired",
		"segment", segmentName(id), "shards", st.shards)
}

// recoverSegment indexes a segment's tail. If the last segment is intact, appends continue there.
func (s *Store) recoverSegment(id uint32, last bool) error {
	h, err := s.handles.acquire(id)
	if err != nil {
		return err
	}
	keep := false
	defer func() {
		if !keep {
			s.handles.release(h)
		}
	}()
	info, err := h.f.Stat()
	if err != nil {
		return err
	}
	st, known := s.ix.stat(id)
	if known && info.Size != st.pos {
		s.doubtful[id] = true
	}
	sc := scanner{f: h.f, size: info.Size, gen: st.gen}
	var b [headerLen]byte
	n, _ := h.f.ReadAt(b[:], 0) // an unreadable header counts as corrupt
	fh, whole := decodeFileHeader(b[:n])
	whole = whole && fh.id == id
	switch {
	case whole:
		sc.gen = fh.gen
	case !known:
		sc.anyGen = true
	}
	from := max(headerLen, st.pos)
	r := recovery{s: s, h: h}
	end, gaps, err := sc.scan(from, r.visit)
	if err != nil {
		return s.diskError(err)
	}
	if len(r.suspects) > 0 {
		end = r.suspects[0].e.off
	}
	// What could not be read is about to be discarded, which is right only if the disk works.
	if info.Size > end {
		if err := s.selfTest(); err != nil {
			return err
		}
	}
	if !known && r.found == 0 && !whole {
		// The segment was created just before a crash: the file exists, but has no header.
		s.opts.Logger.Info("removing empty segment", "segment", segmentName(id))
		if err := s.fsys.Remove(segmentName(id)); err != nil {
			return err
		}
		s.handles.drop(id)
		return nil
	}
	if gaps > 0 || r.corrupt > 0 || !whole {
		s.opts.Logger.Error("segment is corrupt", "segment", segmentName(id), "header", whole, "corrupt", r.corrupt,
			"unreadable", gaps)
	}
	if info.Size < st.pos {
		s.opts.Logger.Error("segment is truncated; the lost shards count as corrupt until they are repaired",
			"segment", segmentName(id), "bytes", info.Size, "expected", st.pos)
	}
	s.ix.setStat(id, func(x *segStat) {
		x.gen = sc.gen
		x.pos = max(end, st.pos)
		x.used = x.pos - headerLen
	})
	if info.Size > end {
		if err := trim(h.f, max(end, headerLen)); err != nil {
			return s.diskError(err)
		}
	}
	if last && whole && gaps == 0 && r.corrupt == 0 && end >= st.pos && end < s.space.Load().segment {
		s.ix.setStat(id, func(x *segStat) { x.open = true })
		s.log.adoptLocked(h, sc.gen, end)
		keep = true
	}
	return nil
}

// trim durably truncates the file after its last record, where the next one will be written.
func trim(f disk.File, size int64) error {
	if err := f.Truncate(size); err != nil {
		return err
	}
	return f.Sync()
}

// recovery indexes the records of a tail.
type recovery struct {
	s       *Store
	h       *handle
	found   int // number of records seen
	corrupt int // corrupt records that are followed by intact ones

	// suspects is the trailing run of records with corrupt data. If no intact record follows, they
	// are torn writes that were never acknowledged.
	suspects []suspect
}

type suspect struct {
	addr fs.ShardAddr
	e    entry
}

func (r *recovery) visit(off int64, hd header) error {
	r.found++
	if hd.kind == recordDead {
		return r.confirm()
	}
	e := entry{seg: r.h.id, off: off, length: hd.length, owner: hd.owner, written: hd.written}
	if err := verify(r.h.f, off, hd.addr, hd.length); err != nil {
		r.suspects = append(r.suspects, suspect{hd.addr, e})
		return r.s.fsys.Check()
	}
	if err := r.confirm(); err != nil {
		return err
	}
	if _, _, err := r.s.ix.replace(hd.addr, e); err != nil {
		return err
	}
	if r.found%applyAt == 0 {
		return r.s.ix.apply() // the entries of a whole disk would not fit in memory
	}
	return nil
}

// confirm indexes the suspects as corrupt shards, now that an intact record follows them.
func (r *recovery) confirm() error {
	for _, x := range r.suspects {
		if _, _, err := r.s.ix.replace(x.addr, x.e); err != nil {
			return err
		}
		r.corrupt++
		r.s.found = append(r.s.found, x)
	}
	r.suspects = r.suspects[:0]
	return nil
}
