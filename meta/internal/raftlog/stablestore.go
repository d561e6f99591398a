package raftlog

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/meta/internal/datadir"
)

// stableStore holds raft's term and vote. It is bbolt, which needs a real file, or a
// fileStableStore on a simulated disk.
type stableStore interface {
	raft.StableStore
	Close() error
}

const boltFile = "raft.db"

// openStable returns KindCorrupt if the file is damaged.
func openStable(d *datadir.Dir) (stableStore, error) {
	if !d.IsReal() {
		return openFileStableStore(d.FS)
	}
	if err := checkBolt(d.Path(boltFile)); err != nil {
		return nil, err
	}
	return raftboltdb.New(raftboltdb.Options{
		Path: d.Path(boltFile),
		BoltOptions: &bbolt.Options{
			Timeout: time.Second, NoFreelistSync: true, FreelistType: bbolt.FreelistMapType,
		},
	})
}

// checkBolt reads all of a bbolt file, and returns KindCorrupt if it is damaged. bbolt panics on a
// damaged page, and if the file is open for writing, it may do so in a goroutine of its own.
func checkBolt(path string) (err error) {
	info, err := os.Stat(path)
	if err != nil || info.Size() == 0 {
		return nil // bbolt creates the file, or reports why it cannot
	}
	damaged := func(cause any) error {
		return fs.Errorf("read raft's term", fs.KindCorrupt, path, "the file is damaged (%v)", cause)
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true)) // the file is mapped
	defer func() {
		if cause := recover(); cause != nil {
			err = damaged(cause)
		}
	}()
	db, err := bbolt.Open(path, 0, &bbolt.Options{ReadOnly: true, Timeout: time.Second})
	if errors.As(err, new(syscall.Errno)) || errors.Is(err, bolterrors.ErrTimeout) {
		return err
	}
	if err != nil {
		return damaged(err)
	}
	defer db.Close() // it was only read
	return db.View(func(tx *bbolt.Tx) error {
		if tx.Size() > info.Size() {
			return damaged("it is truncated")
		}
		return tx.ForEach(func(_ []byte, bucket *bbolt.Bucket) error {
			return bucket.ForEach(func(_, _ []byte) error { return nil })
		})
	})
}

// fileStableStore is a stableStore in a JSON file, which is rewritten for each change.
type fileStableStore struct {
	disk disk.FS

	mu     sync.Mutex
	values map[string][]byte
}

const stableFile = "terms"

func openFileStableStore(d disk.FS) (*fileStableStore, error) {
	t := &fileStableStore{disk: d, values: make(map[string][]byte)}
	b, err := disk.ReadFile(d, stableFile, 1<<16)
	if fs.KindOf(err) == fs.KindNotFound {
		return t, nil
	}
	if err == nil {
		err = json.Unmarshal(b, &t.values)
	}
	return t, err
}

// Get implements raft.StableStore.
func (t *fileStableStore) Get(key []byte) ([]byte, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if v, ok := t.values[string(key)]; ok {
		return v, nil
	}
	return nil, raftboltdb.ErrKeyNotFound // raft recognizes it by its text
}

// Set implements raft.StableStore.
func (t *fileStableStore) Set(key, v []byte) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.values[string(key)] = v
	b, err := json.Marshal(t.values)
	if err != nil {
		return err
	}
	return disk.WriteFile(t.disk, stableFile, b)
}

// GetUint64 implements raft.StableStore.
func (t *fileStableStore) GetUint64(key []byte) (uint64, error) {
	v, err := t.Get(key)
	if err != nil {
		return 0, err
	}
	return binary.BigEndian.Uint64(v), nil
}

// SetUint64 implements raft.StableStore.
func (t *fileStableStore) SetUint64(key []byte, v uint64) error {
	return t.Set(key, binary.BigEndian.AppendUint64(nil, v))
}

// Close implements stable.
func (t *fileStableStore) Close() error { return nil }

// termStore wraps the stable store to observe term changes. Raft stores a term before it acts in
// it.
type termStore struct {
	stableStore
	l *Log
}

// SetUint64 implements raft.StableStore.
//
// If a term cannot be stored, raft v1.7.3 panics, and it must not continue in that term either. So
// once raft runs, SetUint64 waits while the disk is full. After any other error it stops the node
// and ends the calling goroutine, which is raft's main loop. Raft's deferred calls still reject the
// current request and complete its shutdown.
func (s termStore) SetUint64(key []byte, v uint64) error {
	if !bytes.Equal(key, termKey) {
		return s.l.withBallast(func() error { return s.stableStore.SetUint64(key, v) })
	}
	err := s.setTerm(v)
	if err != nil && s.l.transport.raft.Load() != nil {
		s.l.Halt()
		go s.l.host.Fail(fmt.Errorf("cannot write the raft log: storing term %d: %w", v, err))
		runtime.Goexit()
	}
	return err
}

func (s termStore) setTerm(term uint64) error {
	last, err := s.l.wal.LastIndex()
	if err == nil {
		err = s.l.sync(last) // see asyncsync.go
	}
	if err != nil {
		return err
	}
	s.l.members.lease.setTerm(term)
	s.l.term.Store(term)
	return s.l.whenThereIsSpace(func() error { return s.stableStore.SetUint64(termKey, term) })
}

// Set implements raft.StableStore.
func (s termStore) Set(key, v []byte) error {
	return s.l.withBallast(func() error { return s.stableStore.Set(key, v) })
}

// termKey is where raft keeps its term in the stable store.
var termKey = []byte("CurrentTerm")

// storedTerm returns raft's term, or 0 if none is stored.
func (l *Log) storedTerm() (uint64, error) {
	term, err := l.stable.GetUint64(termKey)
	if errors.Is(err, raftboltdb.ErrKeyNotFound) {
		return 0, nil
	}
	return term, err
}
