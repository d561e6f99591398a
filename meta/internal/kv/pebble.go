package kv

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/wakefs/wakefs/fs/disk/pebblefs"
)

// Options configures a Pebble. The zero value selects the defaults.
type Options struct {
	// FS holds the database. The default is the operating system's filesystem.
	FS vfs.FS
	// BlockCache is the size of the block cache in bytes. The default is 64 MiB.
	BlockCache int64
	// Values is the size in bytes of the value cache in front of Pebble. The default is 16 MiB; a
	// negative size disables it.
	Values int64
	// MemTable is the size of a memtable in bytes. The default is 8 MiB. Up to three may be in
	// memory.
	MemTable int64
	// Mend, if set, repairs a corrupt table file in place and reports whether it succeeded. It is
	// called on the goroutine that found the corruption, which then retries its read.
	Mend func(file string) bool
	// OnError, if set, receives background errors, such as a full disk during a flush. Pebble
	// retries those operations itself.
	OnError func(error)
	// Rising lists the one-byte prefixes whose new keys are mostly inserted in ascending order. A
	// Get above the highest such key needs no lookup, and sequential reads of them trigger
	// read-ahead.
	Rising []byte
	// Apart lists the one-byte prefixes that make up most of the data. Each gets its own tables, in
	// which new keys mostly follow the old ones, so compaction is cheap. A table with mixed
	// prefixes would overlap all others.
	Apart []byte
	// Cold lists the one-byte prefixes whose values are rarely read soon after they are written.
	// They bypass the cache of values, from which they would evict the others.
	Cold []byte
	// Eager compacts after every flush, and makes commits wait for that. It writes more, but old
	// values take less space, which would otherwise be up to twice that of the live ones.
	Eager bool
	// ReadOnly opens an existing database without changing its files.
	ReadOnly bool
}

// Pebble is an ordered store on disk. Its write-ahead log is disabled, because the raft log makes
// commits durable. A commit survives a crash only once it has been flushed, and what survives is a
// prefix of the commits, each complete.
//
// As a Reader, each call sees the latest commit. Use a Snapshot for several consistent reads.
type Pebble struct {
	db      *pebble.DB
	log     *logger
	backlog *backlog
	values  *cache // nil if disabled
	cold    []byte // prefixes that it leaves out
	marks   map[byte]*highWater
	seq     seqDetector // for the Rising prefixes

	flushing  chan struct{}                           // has a value while a flush is under way
	abortStep atomic.Pointer[context.CancelCauseFunc] // of the last CompactStep
}

// maxMemTables is how many memtables may wait for a flush before commits stall.
const maxMemTables = 3

// OpenPebble opens or creates the database in dir. All errors wrap ErrIO, including the one for a
// database that another process has open.
func OpenPebble(dir string, o Options) (*Pebble, error) {
	cache := pebble.NewCache(pick(o.BlockCache, 64<<20))
	defer cache.Unref()
	backlog := &backlog{changed: make(chan struct{}, 1)}
	log := &logger{onError: o.OnError, backlog: backlog}
	memTable := uint64(pick(o.MemTable, 8<<20))
	if o.OnError != nil {
		o.FS = manifestFS{cmp.Or(o.FS, vfs.Default), log, dir}
		o.FS = headroomFS{o.FS, log, dir, maxMemTables * memTable}
	}
	p := &Pebble{log: log, backlog: backlog, cold: bytes.Clone(o.Cold), marks: map[byte]*highWater{}}
	p.flushing = make(chan struct{}, 1)
	po := &pebble.Options{
		FS:                          o.FS,
		Cache:                       cache,
		ReadOnly:                    o.ReadOnly,
		DisableWAL:                  true,
		FormatMajorVersion:          pebble.FormatValueSeparation,
		MemTableSize:                memTable,
		MemTableStopWritesThreshold: maxMemTables,
		L0CompactionThreshold:       4,
		L0StopWritesThreshold:       32,
		MaxOpenFiles:                512,
		CompactionConcurrencyRange:  func() (int, int) { return 1, 2 },
		Logger:                      log,
		// Pebble's default is Fatalf. The reader gets an error in any case.
		EventListener: &pebble.EventListener{DataCorruption: func(info pebble.DataCorruptionInfo) {
			if o.Mend != nil && o.Mend(filepath.Base(info.Path)) {
				return
			}
			if o.OnError != nil {
				o.OnError(ioError("read "+info.Path, info.Details))
			}
		}},
	}
	po.EventListener.BackgroundError = func(err error) {
		if !errors.Is(err, errNoRoom) {
			log.Errorf("background error: %s", err)
		} else if abort := p.abortStep.Load(); abort != nil {
			(*abort)(err)
		}
	}
	po.EventListener.CompactionEnd = func(pebble.CompactionInfo) { backlog.notify() }
	if o.Eager {
		backlog.limit = maxMemTables * int64(memTable)
		limitSpace(po)
	}
	po.Experimental.CompactionScheduler = pebblefs.NewScheduler()
	po.Experimental.SpanPolicyFunc = func(start []byte) (pebble.SpanPolicy, []byte, error) {
		return pebble.SpanPolicy{}, o.splitKey(start), nil
	}
	for i := range po.Levels {
		po.Levels[i].FilterPolicy = bloom.FilterPolicy(10)
		po.Levels[i].BlockSize = 8 << 10
	}
	db, err := pebble.Open(dir, po)
	if err != nil {
		return nil, ioError("open "+dir, err)
	}
	p.db = db
	for _, tag := range o.Rising {
		if p.marks[tag], err = newHighWater(db, tag); err != nil {
			return nil, errors.Join(err, db.Close())
		}
	}
	if size := pick(o.Values, 16<<20); size > 0 {
		p.values = newCache(size)
	}
	return p, nil
}

// splitKey returns the key at which a table that starts with key must end, or nil if there is no
// such limit.
func (o *Options) splitKey(key []byte) (end []byte) {
	for _, tag := range o.Apart {
		for _, at := range [][]byte{{tag}, {tag + 1}} {
			if bytes.Compare(key, at) < 0 && (end == nil || bytes.Compare(at, end) < 0) {
				end = at
			}
		}
	}
	return end
}

func pick(v, def int64) int64 {
	if v == 0 {
		return def
	}
	return v
}

// highWater is the highest key ever written with a given prefix.
type highWater struct{ key atomic.Pointer[[]byte] }

func newHighWater(db *pebble.DB, tag byte) (*highWater, error) {
	e := &highWater{}
	e.key.Store(&[]byte{tag})
	err := scan(db, []byte{tag}, []byte{tag + 1}, true, func(k, _ []byte) bool {
		e.raise(k)
		return false
	})
	return e, err
}

// raise records a key that is about to be committed. Calls must not be concurrent.
func (e *highWater) raise(key []byte) {
	if bytes.Compare(key, *e.key.Load()) > 0 {
		key = bytes.Clone(key)
		e.key.Store(&key)
	}
}

// highWater returns the high-water mark for key's prefix, or nil if the prefix is not Rising.
func (p *Pebble) highWater(key []byte) *highWater {
	if len(key) == 0 {
		return nil
	}
	return p.marks[key[0]]
}

// caches reports whether a key's value belongs in the cache.
func (p *Pebble) caches(key []byte) bool {
	return p.values != nil && (len(key) == 0 || bytes.IndexByte(p.cold, key[0]) < 0)
}

// GrowCache makes room for some more bytes in the cache of values, until shrink is called.
func (p *Pebble) GrowCache(bytes int) (shrink func()) {
	if p.values == nil {
		return func() {}
	}
	p.values.resize(bytes)
	return func() { p.values.resize(-bytes) }
}

// Get implements Reader. The value stays valid indefinitely.
func (p *Pebble) Get(key []byte) ([]byte, bool, error) {
	e := p.highWater(key)
	if e != nil && bytes.Compare(key, *e.key.Load()) > 0 {
		return nil, false, nil
	}
	if !p.caches(key) {
		return get(p.db, key)
	}
	shard := p.values.shard(key)
	v, known, changes := shard.get(key)
	if known {
		return v.val, v.present, nil
	}
	val, ok, err := get(p.db, key)
	if err == nil {
		shard.fill(key, cached{val, ok}, changes)
	}
	if ok && e != nil && p.seq.missed(key) {
		p.readAhead(key)
	}
	return val, ok, err
}

// Scan implements Reader.
func (p *Pebble) Scan(lo, hi []byte, reverse bool, fn func(k, v []byte) bool) error {
	return scan(p.db, lo, hi, reverse, fn)
}

func get(r pebble.Reader, key []byte) ([]byte, bool, error) {
	v, closer, err := r.Get(key)
	if err == pebble.ErrNotFound { // the common error; classifying errors takes longer than the Get
		return nil, false, nil
	}
	if err != nil && pebble.IsCorruptionError(err) { // it may have been repaired by now
		v, closer, err = r.Get(key)
	}
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, ioError("get", err)
	}
	v = append([]byte(nil), v...)
	if err := closer.Close(); err != nil {
		return nil, false, ioError("get", err)
	}
	return v, true, nil
}

func scan(r pebble.Reader, lo, hi []byte, reverse bool, fn func(k, v []byte) bool) (err error) {
	var last []byte
	note := func(k, v []byte) bool {
		last = append(last[:0], k...)
		return fn(k, v)
	}
	for range maxRepairs {
		if err = scanOnce(r, lo, hi, reverse, note); err == nil || !pebble.IsCorruptionError(err) {
			return err
		}
		// The corruption may have been repaired by now. Resume after the last key.
		switch {
		case len(last) == 0:
		case reverse:
			hi = bytes.Clone(last)
		default:
			lo = append(bytes.Clone(last), 0)
		}
	}
	return err
}

// maxRepairs limits how many corrupt blocks one scan tries to get past.
const maxRepairs = 8

func scanOnce(r pebble.Reader, lo, hi []byte, reverse bool, fn func(k, v []byte) bool) (err error) {
	it, err := r.NewIter(&pebble.IterOptions{LowerBound: lo, UpperBound: hi})
	if err != nil {
		return ioError("scan", err)
	}
	defer func() {
		if e := it.Close(); e != nil && err == nil {
			err = ioError("scan", e)
		}
	}()
	step, ok := it.Next, false
	if reverse {
		step, ok = it.Prev, it.Last()
	} else {
		ok = it.First()
	}
	for ; ok; ok = step() {
		v, err := it.ValueAndErr()
		if err != nil {
			return ioError("scan", err)
		}
		if !fn(it.Key(), v) {
			return nil
		}
	}
	if err := it.Error(); err != nil {
		return ioError("scan", err)
	}
	return nil
}

// Damaged reports whether err was caused by corruption: data on disk that fails its checksum.
func Damaged(err error) bool { return pebble.IsCorruptionError(err) }

// Batch is a View of uncommitted changes on top of a database.
type Batch struct {
	Overlay
	p *Pebble
}

// NewBatch returns an empty Batch.
func (p *Pebble) NewBatch() *Batch { return &Batch{Overlay: Overlay{base: p}, p: p} }

// Commit applies the batch atomically and resets it for reuse. The changes are durable after the
// next Flush. After an error, the state of the database is unknown.
func (p *Pebble) Commit(b *Batch) error {
	if b.p != p {
		return ioError("commit", errors.New("the batch belongs to another database"))
	}
	if b.Len() == 0 {
		return nil
	}
	p.awaitCompactions(b.arena.used)
	pb := p.db.NewBatchWithSize(b.arena.used + 16*b.Len() + 64)
	var err error
	b.Changes(func(k, v []byte, deleted bool) bool {
		if deleted {
			err = pb.Delete(k, nil)
		} else {
			err = pb.Set(k, v, nil)
		}
		if e := p.highWater(k); e != nil {
			e.raise(k)
		}
		return err == nil
	})
	if err == nil {
		err = p.db.Apply(pb, pebble.NoSync)
	}
	if e := pb.Close(); err == nil {
		err = e
	}
	if err != nil {
		return ioError("commit", err)
	}
	if p.values != nil {
		p.updateCache(b)
	}
	b.Reset()
	return nil
}

// updateCache makes the cache of values reflect a batch that has been committed.
func (p *Pebble) updateCache(b *Batch) {
	if b.Len()*entryCost > p.values.size/2 { // it would evict a whole generation anyway
		p.values.clear()
		return
	}
	b.Changes(func(k, v []byte, deleted bool) bool {
		if p.caches(k) {
			p.values.shard(k).commit(k, cached{v, !deleted})
		}
		return true
	})
}

// Flush makes everything committed so far durable. It waits for a slow disk, but not for one that
// rejects writes.
func (p *Pebble) Flush() error {
	if err := p.flush(); err != nil {
		return ioError("flush", err)
	}
	return nil
}

// flushPatience is how long a flush may retry after errors. Pebble itself would retry forever.
const flushPatience = 2 * time.Second

// flush is Flush with Pebble's own error. A flush that it gives up on goes on in the background,
// and the next one waits for it: each takes a memtable, and commits stall when none is left.
func (p *Pebble) flush() error {
	before := p.log.errors.Load()
	t := time.NewTicker(flushPatience)
	defer t.Stop()
	done := make(chan error, 1)
	for turn := p.flushing; ; {
		select {
		case turn <- struct{}{}:
			turn = nil
			go func() {
				done <- p.db.Flush()
				<-p.flushing
			}()
		case err := <-done:
			return err
		case <-t.C:
			if p.log.errors.Load() > before {
				return *p.log.last.Load()
			}
		}
	}
}

// Checkpoint flushes the database and copies it to dir, which must not exist. If the filesystem
// supports hard links, this takes milliseconds. The copy can be opened as a separate database.
func (p *Pebble) Checkpoint(dir string) error {
	if err := p.Flush(); err != nil {
		return err
	}
	if err := p.db.Checkpoint(dir); err != nil {
		return ioError("checkpoint in "+dir, err)
	}
	return nil
}

// Close flushes and closes the database. All snapshots must be closed first, and the database must
// not be used afterwards. If the disk rejects writes, Close leaves the database as a crash would,
// and its files stay open until the process exits.
func (p *Pebble) Close() error {
	err := p.flush()
	if err == nil || errors.Is(err, pebble.ErrReadOnly) {
		err = p.db.Close()
	}
	if err != nil {
		return ioError("close", err)
	}
	return nil
}

// Snapshot is a consistent read-only view of the database. It must be closed, because it prevents
// compaction from dropping overwritten values.
type Snapshot struct{ s *pebble.Snapshot }

// Snapshot returns a view of the current state of the database.
func (p *Pebble) Snapshot() *Snapshot { return &Snapshot{p.db.NewSnapshot()} }

// Get implements Reader. The caller owns the value.
func (s *Snapshot) Get(key []byte) ([]byte, bool, error) { return get(s.s, key) }

// Scan implements Reader.
func (s *Snapshot) Scan(lo, hi []byte, reverse bool, fn func(k, v []byte) bool) error {
	return scan(s.s, lo, hi, reverse, fn)
}

// Close releases the snapshot.
func (s *Snapshot) Close() error {
	if err := s.s.Close(); err != nil {
		return ioError("close a snapshot", err)
	}
	return nil
}

// Metrics holds database statistics for operators.
type Metrics struct {
	DiskBytes     uint64 // size of all files
	CacheBytes    int64  // block cache in use
	MemTableBytes uint64
	CacheHits     int64
	CacheMisses   int64
	Flushes       int64
	Compactions   int64
	ReadAmp       int    // read amplification: tables that a read may have to search
	FlushedBytes  uint64 // written by flushes
	MovedBytes    uint64 // written by compactions
}

// Metrics returns the current statistics.
func (p *Pebble) Metrics() Metrics {
	m := p.db.Metrics()
	t := m.Total()
	return Metrics{
		DiskBytes: m.DiskSpaceUsage(), CacheBytes: m.BlockCache.Size, MemTableBytes: m.MemTable.Size,
		CacheHits: m.BlockCache.Hits, CacheMisses: m.BlockCache.Misses,
		Flushes: m.Flush.Count, Compactions: m.Compact.Count, ReadAmp: m.ReadAmp(),
		FlushedBytes: t.TableBytesFlushed, MovedBytes: t.TableBytesCompacted,
	}
}

// logger discards Pebble's informational messages and forwards its errors.
type logger struct {
	onError func(error)
	backlog *backlog
	errors  atomic.Int64 // number of errors so far
	last    atomic.Pointer[error]
}

func (l *logger) Infof(string, ...any) {}

func (l *logger) Errorf(format string, args ...any) {
	err := fmt.Errorf(format, args...)
	l.last.Store(&err)
	l.errors.Add(1)
	l.backlog.notify()
	if l.onError != nil {
		l.onError(ioError("background work", err))
	}
}

// Fatalf must not return: Pebble calls it when continuing would corrupt the database.
func (l *logger) Fatalf(format string, args ...any) {
	panic(ioError("fatal database error", fmt.Errorf(format, args...)))
}
