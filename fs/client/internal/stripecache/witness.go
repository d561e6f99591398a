package stripecache

import (
	"crypto/sha256"
	"encoding/binary"
	"math"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// What tells two histories of a file apart is a reading of a clock, in nanoseconds, from when its
// content was written. The ctime is always one, but a rename or a chmod changes it too. The time of
// birth and the mtime outlast those, but may be far older than the content, since a program can
// write in place and set the mtime back. So a witness leaves out the ctime if it is hardly later
// than one of the others.

// datedWithin is how much later it may be. A commit follows its last write within this time.
const datedWithin = time.Minute

// witness says that a copy has the bytes of one extent of one state of a file.
type witness [witnessSize]byte

// testimony is what a witness is made from, apart from the copy's name.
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

func (t testimony) withoutCtime() testimony {
	t.ctime = math.MinInt64
	return t
}

// toLeave returns the form in which a testimony is stored.
func (t testimony) toLeave() testimony {
	dates := func(at int64) bool { return t.ctime-int64(datedWithin) <= at && at <= t.ctime }
	if dates(t.btime) || dates(t.mtime) {
		return t.withoutCtime()
	}
	return t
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

// hasWitness reports whether the open copy has a witness for either form of a testimony.
func (f file) hasWitness(in disk.File, t testimony) (bool, error) {
	for _, form := range [...]testimony{t.withoutCtime(), t} {
		want, at := f.witness(form)
		var got witness
		if _, err := in.ReadAt(got[:], at); err != nil {
			return false, err
		}
		if got == want {
			return true, nil
		}
	}
	return false, nil
}
