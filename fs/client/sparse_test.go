package client_test

import (
	"context"
	"errors"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/meta/testcluster"
)

// rationedMeta serves a limited number of requests for extents.
type rationedMeta struct {
	fs.Meta
	left int
}

func (m *rationedMeta) Extents(ctx context.Context, ino fs.Ino, off, length int64) (fs.Attr, []fs.Extent, error) {
	m.left--
	if m.left < 0 {
		return fs.Attr{}, nil, errors.New("too many requests for extents")
	}
	return m.Meta.Extents(ctx, ino, off, length)
}

// TestHolesCostFewRequests checks that seeks, reads and compaction cross the largest possible file
// in a bounded number of requests, and that nothing overflows at its end.
func TestHolesCostFewRequests(t *testing.T) {
	w, ctx := testcluster.New(t), t.Context()
	rationed := &rationedMeta{Meta: w.Meta, left: 3000}
	w.Client = client.New(client.Options{Meta: rationed, Stripes: w.Stripes, Clock: w.Clock.Load})
	h := w.Create("sparse")
	const data = "island"
	islands := []int64{1, 1 << 40, 1 << 60, fs.MaxSize - int64(len(data))}
	for _, at := range islands {
		if err := h.WriteAt(ctx, []byte(data), at, false); err != nil {
			t.Fatal(err)
		}
	}
	off := int64(0)
	for _, want := range islands {
		at, err := h.Seek(ctx, off, false)
		if err != nil || at != want {
			t.Fatalf("data after %d: %d, %v; want %d", off, at, err, want)
		}
		if off, err = h.Seek(ctx, at, true); err != nil || off != at+int64(len(data)) {
			t.Fatalf("hole after %d: %d, %v", at, off, err)
		}
		buf := make([]byte, 100)
		if _, err := h.ReadAt(ctx, buf, at); err != nil || string(buf[:len(data)]) != data {
			t.Fatalf("at %d: %q, %v", at, buf, err)
		}
	}
	if err := client.NewJanitor(w.Client, nil).Compact(ctx, h.Ino()); err != nil {
		t.Errorf("compaction: %v", err)
	}
}

// TestFragmentedFilesInSteps clones, punches and truncates a file with more extents than one Tx
// takes.
func TestFragmentedFilesInSteps(t *testing.T) {
	const extents = 1300
	w, ctx := testcluster.New(t), t.Context()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	src, dst := w.Create("src"), w.Create("dst")
	op := &fs.Commit{Ino: src.Ino()}
	for i := range int64(extents) {
		op.Extents = append(op.Extents, fs.Extent{Off: 2 * i, Len: 1, Inline: []byte{1}})
	}
	_, err := w.Meta.Propose(ctx, &fs.Tx{Ops: []fs.Op{op}}, fs.Committed)
	must(err)
	must(src.Release(ctx))
	src, _, err = w.Client.Open(ctx, nil, op.Ino, client.Read|client.Write)
	must(err)
	expect := func(h *client.Handle, size, used int64) {
		t.Helper()
		// Each Tx makes a version.
		if a, err := w.Client.GetAttr(ctx, h.Ino()); err != nil || a.Size != size || a.Used != used || a.Version < 4 {
			t.Errorf("%+v, %v; want %d bytes, of which %d are data, after three Txs or more", a, err, size, used)
		}
	}
	if n, err := client.CopyRange(ctx, src, 0, dst, 0, 1<<20); n != 2*extents-1 || err != nil {
		t.Errorf("%d bytes were copied: %v", n, err)
	}
	expect(dst, 2*extents-1, extents)
	must(dst.Allocate(ctx, client.AllocPunch, 2, 1<<20))
	expect(dst, 2*extents-1, 1)
	_, err = w.Client.SetAttr(ctx, nil, &fs.SetAttr{Ino: src.Ino(), Set: fs.SetSize, Size: 4})
	must(err)
	expect(src, 4, 2)
}
