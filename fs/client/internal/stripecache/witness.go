package stripecache

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// witness says that a copy has the bytes of one extent of one state of a file.
type witness [witnessSize]byte

// testimony is what a witness is made from, apart from the copy's name. The ctime tells two
// histories of a file apart: it is the only reading of a clock that every write leaves and no
// program can set.
type testimony struct {
	ino, version, btime, ctime, mtime, size int64
	off, len, stripeOff, stripe             int64
}

func testimonyOf(a *fs.Attr, e *fs.Extent) testimony {
	return testimony{
		int64(a.Ino), int64(a.DataVersion), a.Btime, a.Ctime, a.Mtime, a.Size,
		e.Off, e.Len, int64(e.StripeOff), int64(e.Stripe),
	}
}

// witness returns a witness, and the offset of its slot.
func (f file) witness(t testimony) (w witness, at int64) {
	b := []byte(f.name())
	for _, n := range [...]int64{t.ino, t.version, t.btime, t.ctime, t.mtime, t.size, t.off, t.len, t.stripeOff, t.stripe} {
		b = binary.LittleEndian.AppendUint64(b, uint64(n))
	}
	sum := sha256.Sum256(b)
	slot := binary.LittleEndian.Uint64(sum[witnessSize:]) % uint64(f.slots())
	return witness(sum[:witnessSize]), int64(slot) * witnessSize
}

// hasWitness reports whether the open copy has a witness for a testimony.
func (f file) hasWitness(in disk.File, t testimony) (bool, error) {
	want, at := f.witness(t)
	var got witness
	_, err := in.ReadAt(got[:], at)
	return err == nil && got == want, err
}
