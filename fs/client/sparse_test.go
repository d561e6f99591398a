package client_test

import (
	"context"
	"errors"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/client/internal/testcluster"
)

// rationedMeta serves a limited number of requests for extents.
type rationedMeta struct {
	fs.Meta
	left int
}

func (m *rationedMeta) Extents(ctx context.Context, ino fs.Ino, off, length int64) (fs.Attr, []fs.Extent, error) {
	if m.left--; m.left < 0 {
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
