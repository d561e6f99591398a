package kept

import (
	"bytes"
	"encoding/hex"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func fresh(t *testing.T) *Memory {
	t.Helper()
	m, err := New()
	must(t, err)
	return m
}

// successor closes m, and opens it as the next process would.
func successor(t *testing.T, m *Memory) (*Memory, error) {
	t.Helper()
	fd, err := unix.Dup(m.FD())
	must(t, errors.Join(err, m.Close()))
	return Open(fd)
}

// TestModel makes random changes before and after a Freeze. The successor finds the former.
func TestModel(t *testing.T) {
	testkit.Slow(t)
	random := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	m, model := fresh(t), map[uint64][]byte{}
	var cells []*Cell
	change := func() {
		var old *Cell
		if i := random.IntN(2*len(cells) + 1); i < len(cells) {
			old = cells[i]
			cells = slices.Delete(cells, i, i+1)
			delete(model, old.ID())
		}
		if random.IntN(3) == 0 {
			m.Free(old)
			return
		}
		data := bytes.Repeat([]byte{byte(random.Int())}, random.IntN(1<<random.IntN(18)))
		c := m.Put(old, Tx, data)
		cells, model[c.ID()] = append(cells, c), data
	}
	for range 20 {
		for range 100 {
			change()
		}
		want := maps.Clone(model)
		m.Freeze()
		for range 20 {
			change()
		}
		var err error
		m, err = successor(t, m)
		must(t, err)
		cells, model = m.Inherit(Tx), want
		same := func(c *Cell, id uint64) bool { return c.ID() == id && bytes.Equal(c.Bytes(), want[id]) }
		if !slices.EqualFunc(cells, slices.Sorted(maps.Keys(want)), same) {
			t.Fatalf("the %d records differ from the %d that were kept", len(cells), len(want))
		}
	}
	must(t, m.Close())
}

func TestDeathDuringReplacement(t *testing.T) {
	m := fresh(t)
	old := m.Put(nil, File, []byte("old"))
	m.Put(old, File, []byte("new"))
	old.head.order.Store(old.ID())
	m, err := successor(t, m)
	must(t, err)
	if cells := m.Inherit(File); len(cells) != 1 || string(cells[0].Bytes()) != "new" {
		t.Errorf("%d records, and not only the new one", len(cells))
	}
	must(t, m.Close())
}

// TestLayout pins version 1, on a little-endian machine.
func TestLayout(t *testing.T) {
	m := fresh(t)
	m.Mark(m.Put(nil, Tx, []byte("body")))
	for at, want := range map[int64]string{
		0:       "77616b656b657074" + "0100000000000000" + "0000060000000000",
		0x10000: "06f9",
		0x4ffc0: "0100000000000000" + "0100000000000000" + "06000000" + "04000000" + "64aea454" + "01000000",
		0x50000: "626f6479",
	} {
		got := make([]byte, len(want)/2)
		_, err := unix.Pread(m.FD(), got, at)
		if hex.EncodeToString(got) != want {
			t.Errorf("at %#x: %x, want %s: %v", at, got, want, err)
		}
	}
	m.header.version++
	if _, err := successor(t, m); fs.KindOf(err) != fs.KindUnsupported {
		t.Errorf("opening a later version: %v", err)
	}
}

func TestIdlePagesAreReturned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, data := fresh(t), bytes.Repeat([]byte("x"), 32<<10)
		neighbor := m.Put(nil, Buffer, data)
		m.Free(m.Put(nil, Buffer, data))
		m.Free(m.Put(nil, Buffer, make([]byte, 32<<20)))
		time.Sleep(2*trimEvery + time.Second)
		var st unix.Stat_t
		must(t, unix.Fstat(m.FD(), &st))
		if st.Blocks*512 > 8<<20 || !bytes.Equal(neighbor.Bytes(), data) {
			t.Errorf("the memory takes %d bytes, or a live cell has changed", st.Blocks*512)
		}
		must(t, m.Close())
	})
}

// FuzzOpen overwrites a part of the memory. The successor never gets a wrong record.
func FuzzOpen(f *testing.F) {
	for _, at := range []uint32{0, 8, 16, 18, 0x10000, 0x4ffc0, 0x4ffd0, 0x4ffd7, 0x50000} {
		f.Add(at, []byte{0x7f})
	}
	f.Fuzz(func(t *testing.T, at uint32, damage []byte) {
		m := fresh(t)
		m.Put(nil, Tx, []byte("body"))
		m.NewSlot(16).Begin(2, []byte("request"))
		_, err := unix.Pwrite(m.FD(), damage, int64(at)%m.header.end.Load())
		must(t, err)
		if m, err = successor(t, m); err != nil {
			return
		}
		for _, c := range m.Inherit(Tx) {
			if string(c.Bytes()) != "body" {
				t.Errorf("the record has %q", c.Bytes())
			}
		}
		for _, s := range m.Slots() {
			s.Message()
		}
		must(t, m.Close())
	})
}
