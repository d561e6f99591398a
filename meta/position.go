package meta

import (
	"encoding/binary"
	"fmt"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/kv"
	"github.com/wakefs/wakefs/meta/state"
)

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
