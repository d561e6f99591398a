package state

import (
	"testing"

	"github.com/wakefs/wakefs/fs"
)

// TestStripeCommittedAfterMove commits one stripe that was written before its group's second slot
// moved, and one that was written afterwards.
func TestStripeCommittedAfterMove(t *testing.T) {
	w := newWorld(t)
	for _, uuid := range []string{"a", "b", "c"} {
		w.do(&fs.PutServer{Info: fs.ServerInfo{UUID: uuid}})
	}
	before := fs.PG{Scheme: fs.Scheme{K: 1, M: 1}, Members: []fs.ServerID{1, 2}}
	w.do(&fs.PutPG{PG: before})
	after := fs.PG{ID: 1, Epoch: 2, Scheme: before.Scheme, Members: []fs.ServerID{1, 3}, Past: []fs.ServerID{0, 2}}
	w.do(&fs.PutPG{PG: after})
	for id, c := range map[fs.StripeID]struct{ writtenTo, missing uint32 }{
		1: {before.Fingerprint(), 0b10}, 2: {after.Fingerprint(), 0},
	} {
		w.do(&fs.Commit{
			Ino:     w.file(fs.RootIno, string(rune('a'+id))),
			Extents: []fs.Extent{{Len: 100, PG: 1, Stripe: id, StripeLen: 100}},
			Stripes: []fs.Stripe{{ID: id, PG: 1, Len: 100, WrittenTo: c.writtenTo}},
		})
		want := fs.Stripe{ID: id, PG: 1, Len: 100, Live: 100, Missing: c.missing}
		if got, err := GetStripe(w.v, id); err != nil || got != want {
			t.Errorf("got %+v, %v; want %+v", got, err, want)
		}
	}
	w.check()
}

func TestChangedSlots(t *testing.T) {
	now := fs.PG{Scheme: fs.Scheme{K: 2, M: 2}, Members: []fs.ServerID{1, 2, 3, 4}, Past: []fs.ServerID{5, 6, 7, 0}}
	for want, writtenTo := range map[uint32][]fs.ServerID{
		0b0010: {1, 6, 3, 4},
		0b0101: {5, 2, 7, 4},
		0b1000: {1, 2, 3},
		0b1101: {5, 2},
		0b0111: {9, 2, 3, 4}, // a slot has moved twice
	} {
		former := fs.PG{Members: writtenTo}
		if got := changedSlots(&now, former.Fingerprint()); got != want {
			t.Errorf("written to %v: got %04b, want %04b", writtenTo, got, want)
		}
	}
}
