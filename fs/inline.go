package fs

import (
	"context"
	"crypto/sha256"
)

// InlineKey names a record of the metadata that holds inline data.
type InlineKey struct {
	Ino  Ino
	Off  int64 // in the file
	Died TxNum // of a before-image; 0 for an extent of the present
}

// InlineRecord is the data that a record held when it was read.
type InlineRecord struct {
	InlineKey
	Data []byte
}

// MovedInline is inline data that has been copied into a stripe; see Move.
type MovedInline struct {
	InlineKey
	Sum   [sha256.Size]byte // of the data
	ToOff uint32            // where the copy begins in Move.To
}

// CopiedTo describes a copy of the record's data that begins at off in a stripe.
func (r *InlineRecord) CopiedTo(off uint32) MovedInline {
	return MovedInline{InlineKey: r.InlineKey, Sum: sha256.Sum256(r.Data), ToOff: off}
}

func (m *MovedInline) append(b []byte) []byte {
	b = AppendUint(b, m.Ino)
	b = AppendInt(b, m.Off)
	b = AppendUint(b, m.Died)
	b = AppendBytes(b, m.Sum[:])
	return AppendUint(b, m.ToOff)
}

func (m *MovedInline) decode(d *Decoder) {
	m.InlineKey = InlineKey{Ino: Ino(d.Uint()), Off: d.Int(), Died: TxNum(d.Uint())}
	copy(m.Sum[:], d.Bytes())
	m.ToOff = d.Uint32()
}

// InlineSource chooses the inline data that a janitor moves to the disks. The metadata node in the
// janitor's process implements it, and chooses any only while it leads.
type InlineSource interface {
	// DueInline calls move with the records that should leave the metadata now, until move fails.
	// Each batch fits into one stripe and one Move, and has a file's extents in order. move may
	// retain it. Only one goroutine may call DueInline, and should do so every few seconds.
	DueInline(ctx context.Context, move func([]InlineRecord) error) error
}
