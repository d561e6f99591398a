// Package raftsnap stores raft snapshots of the state store, and defines the stream in which a
// store is sent to another member or written to a backup.
//
// A local snapshot is a checkpoint of the store: hard links, made in milliseconds. It is turned
// into a stream only when a follower needs it. A snapshot received from the leader is kept as the
// stream in which it arrived.
//
//	DIR/ID/meta        the Record, as JSON
//	DIR/ID/checkpoint  a directory of the store's files, or
//	DIR/ID/stream      a stream; see stream.go
//
// A snapshot is built in DIR/ID.tmp and renamed once it is durable, so after a crash it is either
// complete or absent.
package raftsnap

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// Store implements raft.SnapshotStore. Set the callbacks before raft uses it.
type Store struct {
	// OnStall is called when an incoming stream stops making progress. Raft would wait for it
	// forever and do nothing else meanwhile.
	OnStall func()
	// OnReceive is called with the configuration of an incoming snapshot, which has no log entry.
	OnReceive func(index uint64, conf raft.Configuration)

	disk         disk.FS
	dir          string // on disk
	stallTimeout time.Duration
	lastIndex    atomic.Uint64

	// removing is held while a snapshot is removed or replaced, and while Open lists its files. A
	// stream with only some of them would look complete, and would stop the member that gets it.
	removing sync.Mutex
}

// LastIndex returns the index of the last entry that the newest snapshot covers, or 0 if there is
// no snapshot. It is valid after LoadNewest.
func (s *Store) LastIndex() uint64 { return s.lastIndex.Load() }

// LoadNewest returns the newest snapshot, or nil if there is none, and initializes LastIndex.
func (s *Store) LoadNewest() (*Record, error) {
	records, err := s.Records()
	if err != nil || len(records) == 0 {
		return nil, err
	}
	s.lastIndex.Store(records[0].Index)
	return &records[0], nil
}

// Has reports whether there is a snapshot whose last entry has this index and term.
func (s *Store) Has(index, term uint64) bool {
	_, err := s.record(snapshotID(index, term))
	return err == nil
}

// stallTimeout is how long an incoming stream may pause. It is short because other members may be
// waiting for this node's vote.
const stallTimeout = 5 * time.Second

// Record describes a snapshot.
type Record struct {
	raft.SnapshotMeta
	// Applied is the applied index of the store in the snapshot. It may exceed Index, because
	// entries are applied while the snapshot is taken.
	Applied uint64
}

// keepSnapshots is how many snapshots are kept: the newest, and one that a follower may be reading.
const keepSnapshots = 2

// maxRecord limits an encoded Record, which includes raft's configuration, in bytes.
const maxRecord = 1 << 20

// NewStore opens or creates the store in dir, and removes incomplete snapshots.
func NewStore(d disk.FS, dir string) (*Store, error) {
	if err := d.MkdirAll(dir); err != nil {
		return nil, err
	}
	entries, err := d.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if strings.HasSuffix(e.Name, ".tmp") {
			if err := disk.RemoveAll(d, path.Join(dir, e.Name)); err != nil {
				return nil, err
			}
		}
	}
	return &Store{
		disk: d, dir: dir, OnStall: func() {}, stallTimeout: stallTimeout,
		OnReceive: func(uint64, raft.Configuration) {},
	}, nil
}

// Records returns the snapshots, newest first.
func (s *Store) Records() ([]Record, error) {
	entries, err := s.disk.ReadDir(s.dir)
	if err != nil {
		return nil, err
	}
	var out []Record
	for _, e := range entries {
		if strings.HasSuffix(e.Name, ".tmp") {
			continue
		}
		r, err := s.record(e.Name)
		if fs.KindOf(err) == fs.KindNotFound {
			continue // removed meanwhile
		}
		if err != nil {
			return nil, err
		}
		out = append(out, r)
	}
	slices.SortFunc(out, func(a, b Record) int {
		return strings.Compare(b.ID, a.ID)
	})
	return out, nil
}

func (s *Store) record(id string) (Record, error) {
	var r Record
	b, err := disk.ReadFile(s.disk, path.Join(s.dir, id, "meta"), maxRecord)
	if err != nil {
		return r, err
	}
	if err := json.Unmarshal(b, &r); err != nil {
		return r, fmt.Errorf("snapshot %s: %w", id, err)
	}
	return r, nil
}

// List implements raft.SnapshotStore.
func (s *Store) List() ([]*raft.SnapshotMeta, error) {
	records, err := s.Records()
	if err != nil {
		return nil, err
	}
	out := make([]*raft.SnapshotMeta, len(records))
	for i := range records {
		out[i] = &records[i].SnapshotMeta
	}
	return out, nil
}

// Open implements raft.SnapshotStore.
func (s *Store) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	s.removing.Lock()
	defer s.removing.Unlock()
	r, err := s.record(id)
	if err != nil {
		return nil, nil, err
	}
	if f, err := disk.Open(s.disk, path.Join(s.dir, id, "stream")); err == nil {
		return &r.SnapshotMeta, storedStream{io.NewSectionReader(f, 0, r.Size), f}, nil
	} else if fs.KindOf(err) != fs.KindNotFound {
		return nil, nil, err
	}
	dir := path.Join(s.dir, id, "checkpoint")
	files, size, err := ListFiles(s.disk, dir)
	if err != nil {
		return nil, nil, err
	}
	r.Size = size
	pr, pw := io.Pipe()
	go func() { pw.CloseWithError(WriteStream(pw, files, r.Applied, Newest)) }()
	return &r.SnapshotMeta, pr, nil
}

// storedStream reads a stream from its file.
type storedStream struct {
	io.Reader
	io.Closer
}

// snapshotID names the snapshot that ends with an entry. IDs sort by index.
func snapshotID(index, term uint64) string { return fmt.Sprintf("%020d-%020d", index, term) }

// Create implements raft.SnapshotStore.
func (s *Store) Create(version raft.SnapshotVersion, index, term uint64, conf raft.Configuration,
	confIndex uint64, _ raft.Transport) (raft.SnapshotSink, error) {
	r := Record{SnapshotMeta: raft.SnapshotMeta{
		Version: version, ID: snapshotID(index, term), Index: index, Term: term,
		Configuration: conf, ConfigurationIndex: confIndex,
	}}
	k := &Sink{store: s, r: r, dir: path.Join(s.dir, r.ID+".tmp")}
	k.stallTimer = time.AfterFunc(s.stallTimeout, s.OnStall)
	if err := disk.RemoveAll(s.disk, k.dir); err != nil {
		return nil, err
	}
	return k, s.disk.MkdirAll(k.dir)
}

// Prune removes all but the newest keep snapshots.
func (s *Store) Prune(keep int) error {
	s.removing.Lock()
	defer s.removing.Unlock()
	records, err := s.Records()
	if err != nil {
		return err
	}
	for _, r := range records[min(keep, len(records)):] {
		if err := disk.RemoveAll(s.disk, path.Join(s.dir, r.ID)); err != nil {
			return err
		}
	}
	return nil
}

// Sink implements raft.SnapshotSink. It is filled either by Checkpoint or by Write.
type Sink struct {
	store      *Store
	r          Record
	dir        string
	stream     disk.File // nil for a checkpoint
	size       int64
	done       bool
	stallTimer *time.Timer // runs while the next part of a stream is awaited
}

// ID implements raft.SnapshotSink.
func (k *Sink) ID() string { return k.r.ID }

// Checkpoint fills the snapshot by calling write, which creates dir and returns its applied index.
func (k *Sink) Checkpoint(write func(dir string) (uint64, error)) error {
	k.stallTimer.Stop()
	dir := path.Join(k.dir, "checkpoint")
	applied, err := write(dir)
	if err != nil {
		return err
	}
	k.r.Applied = applied
	_, k.size, err = ListFiles(k.store.disk, dir)
	return err
}

// Write implements io.Writer. It appends part of a stream.
func (k *Sink) Write(b []byte) (int, error) {
	k.stallTimer.Stop()
	defer k.stallTimer.Reset(k.store.stallTimeout)
	if k.stream == nil {
		f, err := k.store.disk.OpenFile(path.Join(k.dir, "stream"), disk.ReadWrite|disk.Create|disk.Exclusive)
		if err != nil {
			return 0, err
		}
		k.stream = f
	}
	n, err := k.stream.WriteAt(b, k.size)
	k.size += int64(n)
	return n, err
}

// Close makes the snapshot durable and visible, and prunes old ones.
func (k *Sink) Close() error {
	k.stallTimer.Stop()
	if k.done {
		return nil
	}
	received := k.stream != nil
	if err := k.finish(); err != nil {
		return errors.Join(err, k.Cancel())
	}
	if received {
		k.store.OnReceive(k.r.ConfigurationIndex, k.r.Configuration)
	}
	k.done = true
	k.store.lastIndex.Store(max(k.r.Index, k.store.lastIndex.Load()))
	return k.store.Prune(keepSnapshots)
}

func (k *Sink) finish() error {
	if k.stream != nil {
		applied, err := streamApplied(io.NewSectionReader(k.stream, 0, k.size))
		if err != nil {
			return err
		}
		k.r.Applied = applied
		if err := errors.Join(k.stream.Sync(), k.stream.Close()); err != nil {
			return err
		}
		k.stream = nil
	}
	k.r.Size = k.size
	b, err := json.Marshal(&k.r)
	if err != nil {
		return err
	}
	d := k.store.disk
	if err := disk.WriteFile(d, path.Join(k.dir, "meta"), b); err != nil {
		return err
	}
	if err := k.publish(); err != nil {
		return err
	}
	return d.SyncDir(k.store.dir)
}

// publish gives the snapshot its final name. It replaces one with the same index and term, which
// has the same state.
func (k *Sink) publish() error {
	s := k.store
	s.removing.Lock()
	defer s.removing.Unlock()
	final := path.Join(s.dir, k.r.ID)
	if err := disk.RemoveAll(s.disk, final); err != nil {
		return err
	}
	return s.disk.Rename(k.dir, final)
}

// Cancel implements raft.SnapshotSink.
func (k *Sink) Cancel() error {
	k.stallTimer.Stop()
	if k.done {
		return nil
	}
	k.done = true
	if k.stream != nil {
		k.stream.Close() // its content is discarded
	}
	return disk.RemoveAll(k.store.disk, k.dir)
}
