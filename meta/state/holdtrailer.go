package state

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// Releases up to 0.8.0 count the bytes of an undo record by encoding it again, so a new field would
// falsify their counters. Newer fields therefore follow the record as a trailer, which is not
// counted. Those releases ignore it, and drop it when they write the record.

func (h *Hold) appendTrailer(b []byte) []byte {
	if !slices.ContainsFunc(h.Steps, func(s Step) bool { return s.named.known }) {
		return b
	}

	return fs.AppendRecord(b, func(b []byte) []byte {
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
	for i := range h.Steps {
		h.Steps[i].named = birth{r.Bool(), fs.TxNum(r.Uint())}
	}
	join(d, &r)
}
