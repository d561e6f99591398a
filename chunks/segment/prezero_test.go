package segment

import (
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// zeroed is a file that records where zeros were written.
type zeroed struct {
	from, to, bytes int64 // the last zeroed range, and the total
}

func (z *zeroed) WriteAt(p []byte, off int64) (int, error) {
	if off != z.to {
		z.from = off
	}
	z.to, z.bytes = off+int64(len(p)), z.bytes+int64(len(p))
	return len(p), nil
}

// TestPrezeroing checks that zeros never overwrite a record or exceed the preallocated space, total
// no more than the small records, and cover nearly all of a run of small records.
func TestPrezeroing(t *testing.T) {
	const limit = 64 << 20
	r := testkit.Rand(t)
	for _, largePercent := range []int{0, 2, 50, 100} {
		var p prezeroer
		var f zeroed
		var off, small, onZeros int64
		for {
			n := 1 + r.Int64N(smallRecord)
			if r.IntN(100) < largePercent {
				n += 2 << 20
			}
			if off+n > limit {
				break
			}
			if n <= smallRecord {
				small += n
			}
			before := f
			check(t, p.beforeWrite(&f, off, n, limit))
			off += n
			if off <= before.to {
				onZeros += n
			}
			if f != before && f.from < off || f.to > limit || f.bytes > small {
				t.Fatalf("%+v, with records up to %d, of which %d bytes are small", f, off, small)
			}
		}
		if largePercent == 0 && onZeros < small*9/10 {
			t.Errorf("%d of %d bytes were written over zeros", onZeros, small)
		}
	}
}
