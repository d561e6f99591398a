package meta

import (
	"encoding/binary"
	"fmt"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// storedIndex returns the raft index of the last entry in the store.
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

// entryID identifies an entry across all terms. The zero value is an unknown entry.
type entryID struct{ term, number uint64 }

// follows reports whether the entry was validated against the state that previous left. A leader's
// first entry was validated against everything that precedes it in the log.
func (e entryID) follows(previous entryID) bool {
	return e.number == 1 || previous == entryID{} || e == entryID{previous.term, previous.number + 1}
}

// putEntryID records which entry was applied last. The record includes the index, by which it is
// recognized as stale in a store to which an earlier release applied entries without updating it.
func putEntryID(v kv.View, index uint64, id entryID) {
	v.Set(state.LastEntryKey, fs.AppendUint(fs.AppendUint(fs.AppendUint(nil, index), id.term), id.number))
}

// storedEntryID returns the ID of the last applied entry, or the zero ID if that is not known.
func storedEntryID(r kv.Reader) (entryID, error) {
	index, err := storedIndex(r)
	if err != nil {
		return entryID{}, err
	}
	v, _, err := r.Get(state.LastEntryKey)
	if err != nil {
		return entryID{}, err
	}
	d := fs.Decoder{B: v}
	at, id := d.Uint(), entryID{d.Uint(), d.Uint()}
	if d.Err != nil || at != index {
		return entryID{}, nil
	}
	return id, nil
}

// loadPosition reads the applied index and the last entry's ID from the store.
func (n *Node) loadPosition() error {
	index, err := storedIndex(n.store)
	if err != nil {
		return err
	}
	id, err := storedEntryID(n.store)
	if err != nil {
		return err
	}
	n.applied.Store(index)
	n.lastEntry = id
	return n.markDigestMissed()
}
