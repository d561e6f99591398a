package kv

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Options configure a Pebble. The zero value is good.
type Options struct {
	// FS is where the database is kept; nil: the operating system's.
	FS vfs.FS
	// BlockCache is the bytes of table blocks kept in memory; 0: 64 MiB.
	BlockCache int64
	// Values is the bytes of single values kept in memory before that; 0: 16 MiB, negative: none.
	Values int64
	// MemTable is the bytes of changes that are collected in memory before they are
	// written to disk as a table; 0: 8 MiB. Up to three of them may be in memory.
	MemTable int64
	// Mend is told the name of a table that has rot, by whoever met it, and tells whether it has put it right, in place: then what was read is
	// read again. Nil: nobody can.
	Mend func(file string) bool
	// OnError is told of errors in the background, as a full disk while flushing. Pebble
	// tries those again by itself. Nil: nobody is.
	OnError func(error)
	// Rising are first bytes of keys most of which are greater than all with the same one before. That such a key is new is known without a look,
	// and for who reads them in order they are read ahead.
	Rising []byte
	// Apart are first bytes of keys that make up most of the data. They have tables of their own, in which new keys are mostly behind the old ones: to merge those
	// costs little, while a table that has some of each kind overlaps all others.
	Apart []byte
}

// Pebble is an ordered store on disk. Its own log is off: what Commit wrote survives a crash only
// once it is flushed, and what survives is a prefix of the commits, each whole. The raft log
// before it is what makes commits durable.
//
// As a Reader it shows the newest commit at each call; for several reads of one moment take a Snapshot.
type Pebble struct {
	db     *pebble.DB
	log    *logger
	values *cache // nil: none
	ends   map[byte]*end
	walk   walk // of rising keys
}

// OpenPebble opens or makes the database in dir. Errors have ErrIO in their chain, also
// when another process has it open.
func OpenPebble(dir string, o Options) (*Pebble, error) {
	cache := pebble.NewCache(pick(o.BlockCache, 64<<20))
	defer cache.Unref()
	log := &logger{onError: o.OnError}
	po := &pebble.Options{
		FS:                          o.FS,
		Cache:                       cache,
		DisableWAL:                  true,
		FormatMajorVersion:          pebble.FormatValueSeparation,
		MemTableSize:                uint64(pick(o.MemTable, 8<<20)),
		MemTableStopWritesThreshold: 3,
		L0CompactionThreshold:       4,
		L0StopWritesThreshold:       32,
		MaxOpenFiles:                512,
		CompactionConcurrencyRange:  func() (int, int) { return 1, 2 },
		Logger:                      log,
		// Pebble's own answer is Fatalf. Whoever reads gets an error anyway.
		EventListener: &pebble.EventListener{DataCorruption: func(info pebble.DataCorruptionInfo) {
			if o.Mend != nil && o.Mend(filepath.Base(info.Path)) {
				return
			}
			if o.OnError != nil {
				o.OnError(ioError("read "+info.Path, info.Details))
			}
		}},
	}
	po.Experimental.SpanPolicyFunc = func(start []byte) (pebble.SpanPolicy, []byte, error) {
		return pebble.SpanPolicy{}, o.apart(start), nil
	}
	for i := range po.Levels {
		po.Levels[i].FilterPolicy = bloom.FilterPolicy(10)
		po.Levels[i].BlockSize = 8 << 10
	}
	db, err := pebble.Open(dir, po)
	if err != nil {
		return nil, ioError("open "+dir, err)
	}
	p := &Pebble{db: db, log: log, ends: map[byte]*end{}}
	for _, tag := range o.Rising {
		if p.ends[tag], err = newEnd(db, tag); err != nil {
			return nil, errors.Join(err, db.Close())
		}
	}
	if size := pick(o.Values, 16<<20); size > 0 {
		p.values = newCache(size)
	}
	return p, nil
}

// apart returns where the table ends that begins with a key, at the latest; nil: anywhere.
func (o *Options) apart(key []byte) (end []byte) {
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

// end is the greatest key with a first byte that there ever was.
type end struct{ key atomic.Pointer[[]byte] }

func newEnd(db *pebble.DB, tag byte) (*end, error) {
	e := &end{}
	e.key.Store(&[]byte{tag})
	err := scan(db, []byte{tag}, []byte{tag + 1}, true, func(k, _ []byte) bool {
		e.raise(k)
		return false
	})
	return e, err
}

// raise takes note of a key that is about to be there. It is called by one goroutine at a time.
func (e *end) raise(key []byte) {
	if bytes.Compare(key, *e.key.Load()) > 0 {
		key = bytes.Clone(key)
		e.key.Store(&key)
	}
}

// end returns the end of the keys that begin as this one does, if there is one.
func (p *Pebble) end(key []byte) *end {
	if len(key) == 0 {
		return nil
	}
	return p.ends[key[0]]
}

// Get implements Reader. The value stays valid for good.
func (p *Pebble) Get(key []byte) ([]byte, bool, error) {
	e := p.end(key)
	if e != nil && bytes.Compare(key, *e.key.Load()) > 0 {
		return nil, false, nil
	}
	if p.values == nil {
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
	if ok && e != nil && p.walk.missed(key) {
		p.readRow(key)
	}
	return val, ok, err
}

// Scan implements Reader.
func (p *Pebble) Scan(lo, hi []byte, reverse bool, fn func(k, v []byte) bool) error {
	return scan(p.db, lo, hi, reverse, fn)
}

func get(r pebble.Reader, key []byte) ([]byte, bool, error) {
	v, closer, err := r.Get(key)
	if err == pebble.ErrNotFound { // most of the errors, and telling others apart takes longer than the Get
		return nil, false, nil
	}
	if err != nil && pebble.IsCorruptionError(err) { // it may be mended by now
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
	for range maxMends {
		if err = scanOnce(r, lo, hi, reverse, note); err == nil || !pebble.IsCorruptionError(err) {
			return err
		}
		// What was damaged may be mended by now: go on behind the last key.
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

// maxMends bounds the damaged places that one scan gets over.
const maxMends = 8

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

// Damaged tells whether an error is due to bytes on disk that fail their checksums.
func Damaged(err error) bool { return pebble.IsCorruptionError(err) }

// Batch is a View of uncommitted changes over a database.
type Batch struct {
	Overlay
	p *Pebble
}

// NewBatch returns a Batch without changes.
func (p *Pebble) NewBatch() *Batch { return &Batch{Overlay: Overlay{base: p}, p: p} }

// Commit applies the batch, all at once for every reader, and resets it for its next use. It is durable
// after the next Flush. On an error nothing is known.
func (p *Pebble) Commit(b *Batch) error {
	if b.p != p {
		return ioError("commit", errors.New("the batch is of another database"))
	}
	if b.Len() == 0 {
		return nil
	}
	pb := p.db.NewBatchWithSize(b.arena.used + 16*b.Len() + 64)
	var err error
	b.Changes(func(k, v []byte, deleted bool) bool {
		if deleted {
			err = pb.Delete(k, nil)
		} else {
			err = pb.Set(k, v, nil)
		}
		if e := p.end(k); e != nil {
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
		b.Changes(func(k, v []byte, deleted bool) bool {
			p.values.shard(k).commit(k, cached{v, !deleted})
			return true
		})
	}
	b.Reset()
	return nil
}

// Flush makes everything committed so far durable.
func (p *Pebble) Flush() error {
	if err := p.db.Flush(); err != nil {
		return ioError("flush", err)
	}
	return nil
}

// Compact rewrites all tables without what was deleted. It needs room for what is left, and gives back the rest.
func (p *Pebble) Compact(ctx context.Context) error {
	if err := p.Flush(); err != nil {
		return err
	}
	if err := p.db.Compact(ctx, []byte{0}, []byte{0xff}, false); err != nil {
		return ioError("compact", err)
	}
	return nil
}

// Checkpoint flushes and makes a copy of the database in dir, which must not exist. Where the file
// system can, it consists of hard links and takes milliseconds. It opens as a database of its own.
func (p *Pebble) Checkpoint(dir string) error {
	if err := p.Flush(); err != nil {
		return err
	}
	if err := p.db.Checkpoint(dir); err != nil {
		return ioError("checkpoint in "+dir, err)
	}
	return nil
}

// closeTries is for how long Close tries to write to a disk that takes nothing. Pebble itself would do so for ever.
const closeTries = 2 * time.Second

// Close flushes and closes the database. All snapshots must be closed before, and nothing of it may be used after. If the disk takes nothing it is
// left as after a crash, and what is open stays so until the process ends.
func (p *Pebble) Close() error {
	flushed, err := p.db.AsyncFlush()
	if err != nil {
		return ioError("flush", err)
	}
	t := time.NewTicker(closeTries)
	defer t.Stop()
	for before := p.log.errors.Load(); ; {
		select {
		case <-flushed:
			if err := p.db.Close(); err != nil {
				return ioError("close", err)
			}
			return nil
		case <-t.C: // a slow disk is waited for, one that fails is not
			if p.log.errors.Load() > before {
				return ioError("close", *p.log.last.Load())
			}
		}
	}
}

// Snapshot is the database as it was at one moment. It must be closed, for it keeps
// what is overwritten from being dropped.
type Snapshot struct{ s *pebble.Snapshot }

// Snapshot returns the database as it is now.
func (p *Pebble) Snapshot() *Snapshot { return &Snapshot{p.db.NewSnapshot()} }

// Get implements Reader. The value is the caller's.
func (s *Snapshot) Get(key []byte) ([]byte, bool, error) { return get(s.s, key) }

// Scan implements Reader.
func (s *Snapshot) Scan(lo, hi []byte, reverse bool, fn func(k, v []byte) bool) error {
	return scan(s.s, lo, hi, reverse, fn)
}

// Close gives the snapshot up.
func (s *Snapshot) Close() error {
	if err := s.s.Close(); err != nil {
		return ioError("close a snapshot", err)
	}
	return nil
}

// Metrics are the numbers of a database that an operator wants.
type Metrics struct {
	DiskBytes     uint64 // of all its files
	CacheBytes    int64  // of the block cache in use
	MemTableBytes uint64
	CacheHits     int64
	CacheMisses   int64
	Flushes       int64
	Compactions   int64
	ReadAmp       int    // tables that a read may have to look into
	FlushedBytes  uint64 // written by flushes
	MovedBytes    uint64 // written by compactions
}

// Metrics returns the numbers as they are now.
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

// logger drops Pebble's chatter and passes its errors on.
type logger struct {
	onError func(error)
	errors  atomic.Int64 // so many there were
	last    atomic.Pointer[error]
}

func (l *logger) Infof(string, ...any) {}

func (l *logger) Errorf(format string, args ...any) {
	err := fmt.Errorf(format, args...)
	l.last.Store(&err)
	l.errors.Add(1)
	if l.onError != nil {
		l.onError(ioError("background work", err))
	}
}

// Fatalf must not return: Pebble calls it when going on would damage the database.
func (l *logger) Fatalf(format string, args ...any) {
	panic(ioError("the database cannot go on", fmt.Errorf(format, args...)))
}
