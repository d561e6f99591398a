package state

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// The bytes of an undo record are counted by encoding it again, so a new field would falsify the
// counters that earlier releases stored. Newer fields therefore follow the record as a trailer,
// which is not counted. Releases up to 0.8.0 wrote none.

func (h *Hold) cursors() [3]*cursor { return [...]*cursor{&h.cursor, &h.piece.before, &h.piece.after} }

func (h *Hold) appendTrailer(b []byte) []byte {
	hasBirths := slices.ContainsFunc(h.Steps, func(s Step) bool { return s.named.known })
	if !hasBirths && !h.isPiece() && h.cursor.last == 0 {
		return b
	}

	return fs.AppendRecord(b, func(b []byte) []byte {
		b = fs.AppendBool(b, h.piece.set)
		for _, c := range h.cursors() {
			b = fs.AppendBool(fs.AppendUint(fs.AppendUint(b, uint(c.done)), c.last), c.replay)
		}
		for i := range h.Steps {
			named := h.Steps[i].named
			b = fs.AppendUint(fs.AppendBool(b, named.known), named.num)
		}
		return b
	})
}

func (h *Hold) decodeTrailer(d *fs.Decoder) {
	if len(d.B) == 0 {
		return
	}

	r := d.Record()
	h.piece.set = r.Bool()
	for _, c := range h.cursors() {
		*c = cursor{int(r.Uint32()), fs.TxNum(r.Uint()), r.Bool()}
	}
	for i := range h.Steps {
		h.Steps[i].named = birth{r.Bool(), fs.TxNum(r.Uint())}
	}
	join(d, &r)
}
