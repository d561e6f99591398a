package meta

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/archive"
	"github.com/wakefs/wakefs/meta/internal/datadir"
	"github.com/wakefs/wakefs/meta/kv"
	"github.com/wakefs/wakefs/meta/state"
)

// store keeps the applied state: a Pebble database, or memory.
//
// Reads may run concurrently; begin and commit are for the applying goroutine.
type store interface {
	kv.Reader
	// Begin returns a view of changes over the store, empty. There is one at a time.
	Begin() *kv.Overlay
	// ConcurrentReads tells whether reads may go on during a commit; what it writes they see then whole or not.
	ConcurrentReads() bool
	// commit writes the changes of what begin returned, all at once, and empties it.
	commit() error
	// Freeze returns the state of now, to be read by many and to be closed. It may be called like a read.
	Freeze() frozen
	close() error
}

type pebbleStore struct {
	*kv.Pebble
	b *kv.Batch
}

func openPebbleStore(dir *datadir.Dir, o *Options) (*pebbleStore, error) {
	p, err := kv.OpenPebble(dir.Path("state"), kv.Options{
		FS:         dir.VFS(),
		BlockCache: o.BlockCache,
		Rising:     state.Rising,
		Apart:      state.Apart,
		Values:     o.Cache,
		Mend: func(file string) bool {
			store, err := dir.OpenSub("state")
			if err != nil {
				return false
			}
			defer datadir.CloseSub(store) // RepairTable syncs what it writes
			return archive.RepairTable(store, file, o.Copies, o.Logger)
		},
		OnError: o.storeErrors(),
	})
	if err != nil {
		return nil, err
	}
	return &pebbleStore{p, p.NewBatch()}, nil
}

// storeErrors returns what is told of errors in the store's background. Pebble tries again at once and for ever, so it is held up here, and
// the log is told now and then.
func (o *Options) storeErrors() func(error) {
	var told atomic.Int64 // ns
	return func(err error) {
		if errors.Is(err, fs.KindNoSpace) || errors.Is(err, syscall.ENOSPC) || strings.Contains(err.Error(), syscall.ENOSPC.Error()) {
			o.noSpace() // which the log tells once
		} else if now, last := time.Now().UnixNano(), told.Load(); now-last > int64(time.Minute) && told.CompareAndSwap(last, now) {
			o.Logger.Error("the metadata store cannot write, and tries again", "err", err)
		}
		time.Sleep(retryPause)
	}
}

// retryPause is how long the store waits before it tries again.
const retryPause = 100 * time.Millisecond

func (s *pebbleStore) Begin() *kv.Overlay {
	s.b.Reset()
	return &s.b.Overlay
}

func (s *pebbleStore) commit() error         { return s.Commit(s.b) }
func (s *pebbleStore) ConcurrentReads() bool { return true }

func (s *pebbleStore) Freeze() frozen { return s.Snapshot() }

func (s *pebbleStore) close() error { return s.Close() }

type memStore struct {
	*kv.Mem
	b *kv.Overlay
}

func newMemStore() *memStore {
	m := kv.NewMem()
	return &memStore{m, kv.NewOverlay(m)}
}

func (s *memStore) Begin() *kv.Overlay {
	s.b.Reset()
	return s.b
}

func (s *memStore) commit() error {
	s.b.Flush(s.Mem)
	s.b.Reset()
	return nil
}

func (s *memStore) ConcurrentReads() bool { return false }

func (s *memStore) Freeze() frozen {
	m := kv.NewMem()
	_ = s.Scan(nil, nil, false, func(k, v []byte) bool { // memory does not fail
		m.Set(k, v)
		return true
	})
	return frozenMem{m}
}

func (s *memStore) close() error { return nil }

type frozenMem struct{ *kv.Mem }

func (frozenMem) Close() error { return nil }

// storedIndex is the raft index of the last entry that is in the store.
func storedIndex(r kv.Reader) (uint64, error) {
	v, ok, err := r.Get(state.AppliedKey)
	if err != nil || !ok {
		return 0, err
	}
	if len(v) != 8 {
		return 0, fmt.Errorf("applied index has %d bytes", len(v))
	}
	return binary.BigEndian.Uint64(v), nil
}

func putIndex(v kv.View, index uint64) {
	v.Set(state.AppliedKey, binary.BigEndian.AppendUint64(nil, index))
}

// entryID names an entry among those of all leaders. The zero value is an unknown entry.
type entryID struct{ term, number uint64 }

// follows reports whether the entry was validated on the state that the previous one left. The
// first entry that a leader makes was validated on all that precedes it in the log.
func (e entryID) follows(previous entryID) bool {
	return e.number == 1 || previous == entryID{} || e == entryID{previous.term, previous.number + 1}
}

// putEntryID records which entry was applied last. The record has the index too, because releases
// that do not know it leave it as it is.
func putEntryID(v kv.View, index uint64, id entryID) {
	v.Set(state.LastEntryKey, fs.AppendUint(fs.AppendUint(fs.AppendUint(nil, index), id.term), id.number))
}

// loadPosition reads from the store how far the log is applied.
func (n *Node) loadPosition() error {
	index, err := storedIndex(n.store)
	if err != nil {
		return err
	}
	v, _, err := n.store.Get(state.LastEntryKey)
	if err != nil {
		return err
	}
	d := fs.Decoder{B: v}
	at, id := d.Uint(), entryID{d.Uint(), d.Uint()}
	if d.Err != nil || at != index {
		id = entryID{}
	}
	n.applied.Store(index)
	n.lastEntry = id
	return n.markDigestMissed()
}
