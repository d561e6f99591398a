package disk

import (
	"bytes"
	"slices"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestMemDataMatchesSlice applies random changes to a file and to a plain slice.
func TestMemDataMatchesSlice(t *testing.T) {
	testkit.Slow(t)
	rng := testkit.Rand(t)
	var d memData
	var now, synced []byte
	content := func(d *memData) []byte {
		b := make([]byte, d.now.size)
		d.read(b, 0)
		return b
	}
	for step := range 5000 {
		from := rng.IntN(len(now) + 1)
		to := from + rng.IntN(len(now)-from+1)
		image, imaged := d.clone(), slices.Clone(now)
		switch rng.IntN(6) {
		case 0:
			size := rng.IntN(6 * pageLen)
			d.resize(int64(size))
			now = append(now, make([]byte, size)...)[:size]
		case 1, 2:
			copy(now[from:], bytes.Repeat([]byte{byte(step)}, to-from))
			d.write(now[from:to], int64(from))
		case 3:
			clear(now[from:to])
			d.punch(int64(from), int64(to))
		case 4:
			d.sync()
			synced = slices.Clone(now)
		case 5:
			d.crash(nil)
			now = slices.Clone(synced)
		}
		if !bytes.Equal(content(&d), now) || !bytes.Equal(content(&image), imaged) {
			t.Fatalf("step %d: the file or its earlier copy differs from the slice", step)
		}
		torn := d.clone()
		torn.crash(rng)
		at := func(b []byte, i int) byte { return append(b[min(i, len(b)):len(b):len(b)], 0)[0] }
		for got, i := content(&torn), rng.IntN(sector); i < len(got); i += sector {
			if got[i] != at(now, i) && got[i] != at(synced, i) {
				t.Fatalf("step %d: byte %d is neither the old nor the new one after a crash", step, i)
			}
		}
	}
}

func TestHolesFreeSpace(t *testing.T) {
	m := NewMem()
	m.SetCapacity(10 * pageLen)
	f, err := NewFile(m, "f")
	if err != nil {
		t.Fatal(err)
	}
	expect := func(err error, free uint64) {
		t.Helper()
		space, _ := m.Space()
		info, _ := f.Stat()
		if err != nil || space.Free != free || uint64(info.Allocated) != space.Total-free {
			t.Fatalf("%d bytes are free and %d allocated, %v; want %d free", space.Free, info.Allocated, err, free)
		}
	}
	expect(f.Preallocate(0, 10*pageLen), 0)
	expect(f.PunchHole(1, 4*pageLen), 3*pageLen)
	_, err = f.WriteAt([]byte{1}, pageLen)
	expect(err, 2*pageLen)
	expect(f.Truncate(3*pageLen), 8*pageLen)
}
