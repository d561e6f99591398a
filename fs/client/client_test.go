package client_test

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wakefs/wakefs/chunks"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta/testcluster"
)

// TestFileModel runs random operations on a file through two handles and compares it with a byte
// slice. After each flush, a second client must see the same content.
func TestFileModel(t *testing.T) {
	testkit.Slow(t)
	r := testkit.Rand(t)
	w := testcluster.New(t)
	ctx := t.Context()
	h := w.Create("f")
	h2, _, err := w.Client.Open(ctx, testcluster.Root, h.Ino(), client.Read|client.Write)
	if err != nil {
		t.Fatal(err)
	}
	const size = 12 << 20
	var model []byte
	grow := func(n int) {
		if n > len(model) {
			model = append(model, make([]byte, n-len(model))...)
		}
	}
	check := func(c *client.Client) {
		t.Helper()
		x, _, err := c.Open(ctx, testcluster.Root, h.Ino(), client.Read)
		if err != nil {
			t.Fatal(err)
		}
		got := make([]byte, len(model)+100)
		n, err := x.ReadAt(ctx, got, 0)
		if err != nil || !bytes.Equal(got[:n], model) {
			i := 0
			for i < n && i < len(model) && got[i] == model[i] {
				i++
			}
			t.Fatalf("%d bytes, %d in the model, differ from %d on: %v", n, len(model), i, err)
		}
		if err := x.Release(ctx); err != nil {
			t.Fatal(err)
		}
	}
	for step := range 400 {
		x := h
		if r.IntN(2) == 0 {
			x = h2
		}
		off := r.IntN(size)
		n := 1 + r.IntN(8<<10)
		if r.IntN(20) == 0 {
			n = r.IntN(5 << 20)
		}
		switch r.IntN(12) {
		case 0, 1, 2, 3, 4, 5:
			if r.IntN(3) == 0 {
				off = len(model)
			}
			p := make([]byte, n)
			for i := range p {
				p[i] = byte(step + i)
			}
			if err := x.WriteAt(ctx, p, int64(off), false); err != nil {
				t.Fatal(err)
			}
			if n > 0 {
				grow(off + n)
				copy(model[off:], p)
			}
		case 6:
			to := r.IntN(size)
			if _, err := w.Client.SetAttr(ctx, testcluster.Root,
				&fs.SetAttr{Ino: h.Ino(), Set: fs.SetSize, Size: int64(to)}); err != nil {
				t.Fatal(err)
			}
			grow(to)
			model = model[:to]
		case 7:
			if err := x.Allocate(ctx, client.AllocPunch|client.AllocKeepSize, int64(off), int64(n+1)); err != nil {
				t.Fatal(err)
			}
			for i := off; i < min(off+n+1, len(model)); i++ {
				model[i] = 0
			}
		case 8:
			if err := x.Fsync(ctx); err != nil {
				t.Fatal(err)
			}
			check(w.NewClient())
		case 9:
			if err := x.Flush(ctx); err != nil {
				t.Fatal(err)
			}
			check(w.NewClient())
		case 10:
			src := r.IntN(size)
			length := min(n, max(0, off-src), max(0, len(model)-src)) // no overlap
			got, err := client.CopyRange(ctx, h, int64(src), x, int64(off), int64(length))
			if err != nil || got != int64(length) {
				t.Fatalf("copied %d of %d: %v", got, length, err)
			}
			if length > 0 {
				grow(off + length)
				copy(model[off:off+length], model[src:src+length])
			}
		default:
			got := make([]byte, n)
			m, err := x.ReadAt(ctx, got, int64(off))
			want := model[min(off, len(model)):min(off+n, len(model))]
			if err != nil || !bytes.Equal(got[:m], want) {
				t.Fatalf("step %d: read %d bytes at %d: %v", step, m, off, err)
			}
		}
		a, err := w.Client.GetAttr(ctx, h.Ino())
		if err != nil || a.Size != int64(len(model)) {
			t.Fatalf("step %d: size %d, %d in the model, %v", step, a.Size, len(model), err)
		}
	}
	check(w.Client)

	// The last steps may have truncated the fragments away, or copied from their stripes. Holes
	// keep these new ones apart.
	for i := range 64 {
		off := len(model) + 1
		p := bytes.Repeat([]byte{byte(i + 1)}, 1+r.IntN(8<<10))
		if err := errors.Join(h.WriteAt(ctx, p, int64(off), false), h.Fsync(ctx)); err != nil {
			t.Fatal(err)
		}
		grow(off + len(p))
		copy(model[off:], p)
	}
	j := client.NewJanitor(w.NewClient(), func() map[fs.ServerID]fs.ShardStore { return nil })
	if err := errors.Join(h.Flush(ctx), h2.Flush(ctx), j.Compact(ctx, h.Ino())); err != nil {
		t.Fatal(err)
	}
	check(w.NewClient())
	if j.Counts().Compacted == 0 {
		t.Error("a fragmented file was not compacted")
	}
	if err := errors.Join(h.Release(ctx), h2.Release(ctx)); err != nil {
		t.Fatal(err)
	}
}

// TestConcurrentWriters checks that writers of disjoint ranges lose nothing when their flushes
// interleave.
func TestConcurrentWriters(t *testing.T) {
	w := testcluster.New(t)
	h := w.Create("f")
	const part, writers = 1 << 20, 8
	var wg sync.WaitGroup
	for i := range writers {
		wg.Go(func() {
			for n := 0; n < part; n += 64 << 10 {
				if err := h.WriteAt(t.Context(), bytes.Repeat([]byte{byte(i + 1)}, 64<<10), int64(i*part+n),
					false); err != nil {
					t.Error(err)
				}
				if n%(256<<10) == 0 {
					if err := h.Fsync(t.Context()); err != nil {
						t.Error(err)
					}
				}
			}
		})
	}
	wg.Wait()
	if err := errors.Join(h.Flush(t.Context()), h.Release(t.Context())); err != nil {
		t.Fatal(err)
	}
	c := w.NewClient()
	x, _, err := c.Open(t.Context(), testcluster.Root, h.Ino(), client.Read)
	if err != nil {
		t.Fatal(err)
	}
	got := make([]byte, part*writers)
	if n, err := x.ReadAt(t.Context(), got, 0); err != nil || n != len(got) {
		t.Fatalf("%d bytes, %v", n, err)
	}
	for i, b := range got {
		if b != byte(i/part+1) {
			t.Fatalf("byte %d is %d", i, b)
		}
	}
}

// TestAppenders checks that records appended and flushed through several handles are neither lost
// nor torn.
func TestAppenders(t *testing.T) {
	w := testcluster.New(t)
	ctx := t.Context()
	first := w.Create("log")
	const writers, records, size = 4, 300, 100
	var wg sync.WaitGroup
	for i := range writers {
		h, _, err := w.Client.Open(ctx, testcluster.Root, first.Ino(), client.Write|client.Append)
		if err != nil {
			t.Fatal(err)
		}
		wg.Go(func() {
			for n := range records {
				if err := h.WriteAt(ctx, bytes.Repeat([]byte{byte('a' + i)}, size), 0, true); err != nil {
					t.Error(err)
				}
				if n%3 == i%3 {
					if err := h.Flush(ctx); err != nil {
						t.Error(err)
					}
				}
				if a, err := w.Client.GetAttr(ctx, first.Ino()); err != nil || a.Size < int64(n+1)*size {
					t.Errorf("after %d own records the size is %d, %v", n+1, a.Size, err)
				}
			}
			if err := errors.Join(h.Flush(ctx), h.Release(ctx)); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	got := make([]byte, writers*records*size+1)
	n, err := first.ReadAt(ctx, got, 0)
	if err != nil || n != writers*records*size {
		t.Fatalf("%d bytes, want %d: %v", n, writers*records*size, err)
	}
	count := make(map[byte]int)
	for i := 0; i < n; i += size {
		if !bytes.Equal(got[i:i+size], bytes.Repeat(got[i:i+1], size)) {
			t.Fatalf("the record at %d is torn: %q", i, got[i:i+size])
		}
		count[got[i]]++
	}
	for i := range writers {
		if c := count[byte('a'+i)]; c != records {
			t.Errorf("%d records of writer %d, want %d", c, i, records)
		}
	}
}

// TestServerFails fails one of three servers. Reads must fall back to parity and writes must use a
// smaller group. Afterwards the janitor must be able to repair every stripe.
func TestServerFails(t *testing.T) {
	w := testcluster.New(t)
	ctx := t.Context()
	data := make([]byte, 5<<20)
	for i := range data {
		data[i] = byte(i * 7)
	}
	h := w.Create("f")
	if err := errors.Join(h.WriteAt(ctx, data, 0, false), h.Flush(ctx)); err != nil {
		t.Fatal(err)
	}
	var degraded sync.Map
	w.Stripes.Degraded = func(id fs.StripeID) { degraded.Store(id, true) }
	w.Disks[2].Fail(fs.E("disk", fs.KindUnavailable, "", errors.New("unplugged")))
	c := w.NewClient()
	x, _, err := c.Open(ctx, testcluster.Root, h.Ino(), client.Read)
	if err != nil {
		t.Fatal(err)
	}
	got := make([]byte, len(data))
	if n, err := x.ReadAt(ctx, got, 0); err != nil || !bytes.Equal(got[:n], data) {
		t.Fatalf("read with a server failing: %d bytes, %v", n, err)
	}
	h2 := w.Create("g")
	if err := errors.Join(h2.WriteAt(ctx, data, 0, false), h2.Flush(ctx)); err != nil {
		t.Fatalf("write with a server failing: %v", err)
	}
	list, err := w.Meta.Stripes(ctx, fs.AllStripes, 0, 100)
	if err != nil {
		t.Fatal(err)
	}
	m, err := w.Meta.ClusterMap(ctx)
	if err != nil {
		t.Fatal(err)
	}
	small := 0
	for _, st := range list {
		for _, pg := range m.PGs {
			if pg.ID == st.PG && pg.Scheme == (fs.Scheme{K: 1, M: 1}) {
				small++
			}
		}
	}
	if small == 0 {
		t.Error("no stripe went to a group of the servers left")
	}
	// Once the server is back, every stripe can be repaired.
	w.Disks[2].Fail(nil)
	w.ReportStatus()
	n := 0
	degraded.Range(func(k, _ any) bool { n++; return true })
	if n == 0 {
		t.Error("no degraded stripe was reported")
	}
	j := client.NewJanitor(w.NewClient(), func() map[fs.ServerID]fs.ShardStore { return w.Servers })
	for _, st := range list {
		if err := j.Repair(ctx, st); err != nil {
			t.Fatal(err)
		}
	}
}

// TestFlushErrorIsKept checks that a failed flush returns its error and keeps the data for a later
// flush.
func TestFlushErrorIsKept(t *testing.T) {
	testkit.Slow(t)
	w := testcluster.New(t)
	data := bytes.Repeat([]byte("keep"), 50_000)
	h := w.Create("f")
	if err := h.WriteAt(t.Context(), data, 0, false); err != nil {
		t.Fatal(err)
	}
	for _, m := range w.Disks {
		m.SetFault(func(chunks.Op, fs.ShardAddr) error { return fs.E("disk", fs.KindNoSpace, "", nil) })
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	if err := h.Flush(ctx); fs.KindOf(err) != fs.KindNoSpace {
		t.Fatalf("flush on full disks: %v", err)
	}
	for _, m := range w.Disks {
		m.SetFault(nil)
	}
	w.ReportStatus()
	w.Eventually("the data can be stored", func() error { return h.Fsync(t.Context()) })
	c := w.NewClient()
	x, _, err := c.Open(t.Context(), testcluster.Root, h.Ino(), client.Read)
	if err != nil {
		t.Fatal(err)
	}
	got := make([]byte, len(data))
	if n, err := x.ReadAt(t.Context(), got, 0); err != nil || !bytes.Equal(got[:n], data) {
		t.Fatalf("%d bytes, %v", n, err)
	}
}

// TestFullDisks checks that full disks are reported as full, not as unhealthy.
func TestFullDisks(t *testing.T) {
	w := testcluster.New(t)
	h := w.Create("f")
	data := make([]byte, 100_000)
	if err := errors.Join(h.WriteAt(t.Context(), data, 0, false), h.Flush(t.Context()),
		h.WriteAt(t.Context(), data, 0, false)); err != nil {
		t.Fatal(err)
	}
	for _, m := range w.Disks {
		m.SetCapacity(1) // less than is already stored
	}
	w.ReportStatus()
	w.Eventually("no group is writable", func() error {
		m, err := w.Meta.ClusterMap(t.Context())
		for _, pg := range m.PGs {
			if pg.Writable {
				err = errors.New("a group is still writable")
			}
		}
		return err
	})

	wantFull := func(op string, err error) {
		if fs.KindOf(err) != fs.KindNoSpace || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s on full disks: %v", op, err)
		}
	}
	// This fills the first buffer and begins a second, before the client can know of the disks.
	if err := h.WriteAt(t.Context(), make([]byte, fs.MaxStripe), 0, false); err != nil {
		t.Fatal(err)
	}
	wantFull("flush", h.Flush(t.Context()))
	wantFull("a write in parts", h.WriteAt(t.Context(), make([]byte, 3*fs.MaxStripe), 0, false))
}
