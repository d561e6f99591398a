package janitor_test

import (
	"errors"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/meta/testcluster"
)

// TestSweep checks that only old, unreferenced shards are deleted.
func TestSweep(t *testing.T) {
	w := testcluster.New(t)
	ctx := t.Context()
	data := make([]byte, 100_000)
	h := w.Create("f")
	if err := errors.Join(h.WriteAt(ctx, data, 0, false), h.Flush(ctx)); err != nil {
		t.Fatal(err)
	}
	_, id, err := w.Meta.Alloc(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := w.Stripes.Write(ctx, id, fs.Owner{Ino: 99}, data); err != nil {
		t.Fatal(err)
	}
	j := client.NewJanitor(w.NewClient(), func() map[fs.ServerID]fs.ShardStore { return w.Servers })
	if err := j.Sweep(ctx, time.Hour); err != nil || j.Counts().Swept != 0 {
		t.Fatalf("young shards were swept: %d, %v", j.Counts().Swept, err)
	}
	if err := j.Sweep(ctx, -time.Hour); err != nil || j.Counts().Swept != 3 {
		t.Fatalf("swept %d shards, want 3: %v", j.Counts().Swept, err)
	}
	got := make([]byte, len(data))
	if n, err := h.ReadAt(ctx, got, 0); err != nil || n != len(data) {
		t.Fatalf("a stripe in use is gone: %d, %v", n, err)
	}
}
