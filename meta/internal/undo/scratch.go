package undo

import (
	"bytes"
	"cmp"
	"iter"

	"github.com/wakefs/wakefs/meta/internal/kv"
)

// A Disk has room for what a run cannot keep in memory.
type Disk interface {
	// Create returns an empty database, and the function that closes and deletes it.
	Create() (db *kv.Pebble, remove func() error, err error)
	// CheckRoom fails unless the disk can spare some more bytes.
	CheckRoom(bytes int) error
}

// scratchMemory is the kv.Overlay.Size at which a scratch moves its changes to the disk.
const scratchMemory = 4 << 20

// lookupMemory bounds the bytes of the lookups that a scratch remembers. The undo of a deletion
// makes thirteen lookups of seven keys, two of which are the same for all files. Together with
// hasChanges, this saves a fifth of the CPU time of a large dry run.
const lookupMemory = 64 << 10

// The first byte of a value on the disk.
const (
	markDeleted = iota
	markSet
)

// A scratch is a kv.View with any amount of changes on top of a base, in bounded memory. The base
// must not change meanwhile. A write that fails is noted in the Stage, and makes all later reads
// fail.
type scratch struct {
	recent *kv.Overlay // on top of older
	older  spilled
}

// spilled is a base with the changes that are on the disk.
type spilled struct {
	stage  *Stage
	base   kv.Reader
	db     *kv.Pebble // nil while there are none
	remove func() error

	lookups     map[string]lookup // the last results of Get
	lookupBytes int
}

type lookup struct {
	value []byte
	found bool
}

// newScratch returns a scratch, which the caller must close.
func (st *Stage) newScratch(base kv.Reader) *scratch {
	s := &scratch{older: spilled{stage: st, base: base, lookups: map[string]lookup{}}}
	s.recent = kv.NewOverlay(&s.older)
	return s
}

func (s *scratch) close() {
	if s.older.db != nil {
		s.older.stage.note(s.older.remove())
	}
}

func (s *scratch) Get(key []byte) ([]byte, bool, error) { return s.recent.Get(key) }

func (s *scratch) Scan(lo, hi []byte, reverse bool, fn func(k, v []byte) bool) error {
	return s.recent.Scan(lo, hi, reverse, fn)
}

func (s *scratch) Set(key, val []byte) {
	s.recent.Set(key, val)
	s.makeRoom()
}

func (s *scratch) Delete(key []byte) {
	s.recent.Delete(key)
	s.makeRoom()
}

func (s *scratch) makeRoom() {
	st := s.older.stage
	if st.Disk == nil || s.recent.Size() < cmp.Or(st.memory, scratchMemory) {
		return
	}
	if st.failure == nil {
		st.note(s.older.add(s.recent))
	}
	s.recent = kv.NewOverlay(&s.older)
}

// flush writes the changes to another view.
func (s *scratch) flush(into kv.View) error {
	for k, v := range s.older.changes(nil, nil, false) {
		if v[0] == markDeleted {
			into.Delete(k)
		} else {
			into.Set(k, v[1:])
		}
	}
	s.recent.Flush(into)
	return s.older.stage.failure
}

func (s *spilled) add(changes *kv.Overlay) (err error) {
	if err := s.stage.Disk.CheckRoom(changes.Size()); err != nil {
		return err
	}
	if s.db == nil {
		if s.db, s.remove, err = s.stage.Disk.Create(); err != nil {
			return err
		}
	}

	s.forgetLookups()
	batch := s.db.NewBatch()
	var marked []byte
	changes.Changes(func(k, v []byte, deleted bool) bool {
		marked = append(append(marked[:0], markSet), v...)
		if deleted {
			marked[0] = markDeleted
		}
		batch.Set(k, marked)
		return true
	})
	return s.db.Commit(batch)
}

// changes yields the keys on the disk in [lo, hi), with their marked values.
func (s *spilled) changes(lo, hi []byte, reverse bool) iter.Seq2[[]byte, []byte] {
	return func(yield func(k, v []byte) bool) {
		if s.db != nil {
			s.stage.note(s.db.Scan(lo, hi, reverse, yield))
		}
	}
}

func (s *spilled) forgetLookups() {
	clear(s.lookups)
	s.lookupBytes = 0
}

func (s *spilled) Get(key []byte) ([]byte, bool, error) {
	if last, ok := s.lookups[string(key)]; ok {
		return last.value, last.found, s.stage.failure
	}

	value, found, err := s.lookUp(key)
	if err != nil {
		return nil, false, err
	}
	if s.lookupBytes > lookupMemory {
		s.forgetLookups()
	}
	s.lookups[string(key)] = lookup{value, found}
	s.lookupBytes += len(key) + len(value)
	return value, found, nil
}

func (s *spilled) lookUp(key []byte) ([]byte, bool, error) {
	if s.db != nil {
		v, ok, err := s.db.Get(key)
		s.stage.note(err)
		if ok {
			return v[1:], v[0] == markSet, s.stage.failure
		}
	}
	if s.stage.failure != nil {
		return nil, false, s.stage.failure
	}
	return s.base.Get(key)
}

// hasChanges reports whether the disk has a key in [lo, hi).
func (s *spilled) hasChanges(lo, hi []byte) bool {
	for range s.changes(lo, hi, false) {
		return true
	}
	return false
}

func (s *spilled) Scan(lo, hi []byte, reverse bool, fn func(k, v []byte) bool) error {
	if !s.hasChanges(lo, hi) { // as for most scans; the coroutine below has to grow a new stack
		return cmp.Or(s.stage.failure, s.base.Scan(lo, hi, reverse, fn))
	}

	next, stop := iter.Pull2(s.changes(lo, hi, reverse))
	defer stop()
	key, marked, ok := next()
	more := true
	emit := func() {
		more = marked[0] == markDeleted || fn(key, marked[1:])
		key, marked, ok = next()
	}

	err := s.base.Scan(lo, hi, reverse, func(k, v []byte) bool {
		for more && ok && !bytes.Equal(key, k) && (bytes.Compare(key, k) < 0) != reverse {
			emit()
		}
		if more && ok && bytes.Equal(key, k) {
			emit()
		} else if more {
			more = fn(k, v)
		}
		return more
	})
	for err == nil && more && ok {
		emit()
	}
	return cmp.Or(s.stage.failure, err)
}
