package statestore

import (
	"log/slog"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/meta/internal/archive"
	"github.com/wakefs/wakefs/meta/internal/datadir"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// Pebble is a Store on disk. It has no write-ahead log of its own: after a crash, raft replays the
// entries that were not flushed.
type Pebble struct {
	*kv.Pebble
	b     *kv.Batch
	reads *atomic.Uint64
}

// Config configures a Pebble store.
type Config struct {
	BlockCache int64     // memory for blocks, in bytes
	Cache      int64     // memory for hot records, in bytes
	Copies     []disk.FS // data disks with copies from which a corrupt table can be repaired
	Logger     *slog.Logger
	// OnNoSpace is called each time a background write finds the disk full. It reports whether it
	// has freed some space.
	OnNoSpace func() bool
	// Reads, if set, counts the records that are read.
	Reads *atomic.Uint64
}

// Open opens or creates the store in a data directory. If the store is corrupt beyond repair, Open
// replaces it with an empty one.
func Open(dir *datadir.Dir, cfg Config) (*Pebble, error) {
	_, err := dir.FS.Stat(datadir.DamagedMarker)
	marked := err == nil
	if !marked {
		s, err := OpenPebble(dir, cfg)
		if err == nil || !kv.Damaged(err) {
			return s, err
		}
		cfg.Logger.Error("the metadata store is corrupt", "err", err)
	}
	cfg.Logger.Warn("rebuilding the metadata store from the last raft snapshot and the log")
	if err := disk.RemoveAll(dir.FS, "state"); err != nil {
		return nil, err
	}
	if err := disk.RemoveAll(dir.FS, datadir.DamagedMarker); err != nil {
		return nil, err
	}
	return OpenPebble(dir, cfg)
}

// smallDisk is the size in bytes below which space matters more than the work of compactions.
const smallDisk = 1 << 30

// OpenPebble opens or creates the store in a data directory. Unlike Open, it fails if the store is
// corrupt.
func OpenPebble(dir *datadir.Dir, cfg Config) (*Pebble, error) {
	space, err := dir.FS.Space()
	small := err == nil && space.Total < smallDisk
	var memTable int64
	if small { // the three that may be waiting must fit into the ballast, which is 1/16
		memTable = min(max(int64(space.Total/64), 256<<10), 8<<20)
	}
	p, err := kv.OpenPebble(dir.Path("state"), kv.Options{
		FS:         dir.VFS(),
		BlockCache: cfg.BlockCache,
		Rising:     state.Rising,
		Apart:      state.Apart,
		Cold:       state.Cold,
		MemTable:   memTable,
		Eager:      small,
		Values:     cfg.Cache,
		Mend:       func(file string) bool { return repairTable(dir, &cfg, file) },
		OnError:    backgroundErrorHandler(&cfg),
	})
	if err != nil {
		return nil, err
	}
	return &Pebble{p, p.NewBatch(), cfg.Reads}, nil
}

func repairTable(dir *datadir.Dir, cfg *Config, file string) bool {
	store, err := dir.OpenSub("state")
	if err != nil {
		return false
	}
	defer datadir.CloseSub(store) // RepairTable syncs what it writes
	return archive.RepairTable(store, file, cfg.Copies, cfg.Logger)
}

// backgroundErrorHandler returns the handler for errors in Pebble's flushes and compactions. Pebble
// retries at once and forever, so the handler adds a backoff, and logs at most once a minute.
func backgroundErrorHandler(cfg *Config) func(error) {
	var lastLogged atomic.Int64 // ns
	return func(err error) {
		what := "the metadata store cannot write, and will retry"
		if isNoSpace(err) {
			if cfg.OnNoSpace() {
				return
			}
			what = "the disk of the data directory is full, and the metadata store waits; free some space on it"
		}
		now, last := time.Now().UnixNano(), lastLogged.Load()
		if now-last > int64(time.Minute) && lastLogged.CompareAndSwap(last, now) {
			cfg.Logger.Error(what, "err", err)
		}
		time.Sleep(retryPause)
	}
}

// isNoSpace also looks at the text, which is all that Pebble's logger passes on.
func isNoSpace(err error) bool {
	says := func(errno error) bool { return strings.Contains(err.Error(), errno.Error()) }
	return disk.IsFull(err) || says(syscall.ENOSPC) || says(syscall.EDQUOT)
}

// retryPause is the backoff after a background error.
const retryPause = 100 * time.Millisecond

// Begin implements Store.
func (s *Pebble) Begin() *kv.Overlay {
	s.b.Reset()
	return &s.b.Overlay
}

// Commit implements Store.
func (s *Pebble) Commit() error { return s.Pebble.Commit(s.b) }

// ConcurrentReads implements Store.
func (s *Pebble) ConcurrentReads() bool { return true }
