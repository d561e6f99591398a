package leases

import (
	"testing"

	"github.com/wakefs/wakefs/fs"
)

// TestHolderIsInvalidated checks that a session that may cache an item is sent its next change,
// even if the item changes while the session reads it.
func TestHolderIsInvalidated(t *testing.T) {
	const mine, other = fs.SessionID(1), fs.SessionID(2)
	change := []fs.Change{{Ino: 7}}
	for _, tt := range []struct {
		name string
		keep bool // whether the response may be cached
		do   func(k *Table, key []uint64) bool
	}{
		{"a read", true, func(k *Table, key []uint64) bool { return k.trackIfUnchanged(mine, k.position(), key) }},
		{"a read that races with a change", false, func(k *Table, key []uint64) bool {
			since := k.position()
			k.Invalidate(other, change)
			return k.trackIfUnchanged(mine, since, key)
		}},
		{"the same during another read", false, func(k *Table, key []uint64) bool {
			since := k.position()
			k.Invalidate(other, change)
			defer k.trackAll(mine)()
			return k.trackIfUnchanged(mine, since, key)
		}},
		{"a Tx after a change", true, func(k *Table, _ []uint64) bool {
			k.Invalidate(other, change)
			k.TrackTx(mine, &fs.Tx{Ops: []fs.Op{&fs.SetAttr{Ino: 7}}})
			return true
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			k := New()
			k.register(mine)
			if got := tt.do(k, []uint64{k.InodeKey(7)}); got != tt.keep {
				t.Errorf("the response may be cached: %v, want %v", got, tt.keep)
			}
			if pending := k.Invalidate(other, change); tt.keep != (len(pending.acks) == 1) {
				t.Errorf("the next change invalidates %d holders", len(pending.acks))
			}
		})
	}
	k := New()
	k.register(mine)
	done := k.trackAll(mine)
	k.Resign()
	k.register(mine)
	done()
	if reads := k.holders[mine].openReads; reads != 0 {
		t.Errorf("a read from the previous term leaves openReads at %d", reads)
	}
}
