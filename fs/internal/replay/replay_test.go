package replay

import (
	"slices"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

// TestConfirmKeepsLaterTxs checks that a Sync confirms only what was accepted before it began, and
// that the rest stays in Seq order.
func TestConfirmKeepsLaterTxs(t *testing.T) {
	var q Queue[struct{}]
	add := func(seq fs.Seq) *Entry[struct{}] {
		e := NewEntry[struct{}](&fs.Tx{Seq: seq})
		q.Add(e)
		return e
	}
	inFlight, early, late := add(4), add(3), add(1)
	q.Accept(early)
	mark := q.Mark()
	q.Accept(late)
	q.Confirm(mark)
	if got := q.Entries(); !slices.Equal(got, []*Entry[struct{}]{late, inFlight}) {
		t.Errorf("%d entries remain, want Seq 1 and then Seq 4", len(got))
	}
	q.Remove(early) // already confirmed
	if n, bytes := q.Accepted(); n != 1 || bytes != len(late.Tx) {
		t.Errorf("Accepted() = %d, %d; want 1, %d", n, bytes, len(late.Tx))
	}
}
