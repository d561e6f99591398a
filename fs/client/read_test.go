package client_test

import (
	"bytes"
	"testing"

	"github.com/wakefs/wakefs/chunks"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta/testcluster"
)

// TestReadCacheAndReusedID gives a stripe other bytes behind an open file, as a rollback does.
func TestReadCacheAndReusedID(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		f := newCachedFile(t, disk.NewMem(), "old ", 0)
		f.must(f.cache.Close())
		c := client.New(client.Options{Meta: f.Meta, Stripes: f.Stripes, Clock: f.Clock.Load, Connections: f.connections.Load})
		h, _, err := c.Open(t.Context(), testcluster.Root, f.handle.Ino(), client.Read|client.Write)
		f.must(err)
		read := func() (gets int) {
			t.Helper()
			got := make([]byte, len(f.content))
			_, err := h.ReadCached(t.Context(), got, 0)
			if err != nil || !bytes.Equal(got, f.content) {
				t.Fatalf("the file begins with %.8q, want %.8q: %v", got, f.content, err)
			}
			for _, d := range f.Disks {
				gets += d.Calls(chunks.OpGet)
			}
			return gets
		}
		if first, second := read(), read(); second > first {
			t.Errorf("the second read took %d shards", second-first)
		}

		f.content = bytes.Repeat([]byte("new "), len(f.content)/4)
		f.must(f.Stripes.Delete(t.Context(), f.stripe))
		_, _, err = f.Stripes.Write(t.Context(), f.stripe.ID, fs.Owner{}, bytes.Clone(f.content))
		f.must(err)
		f.connections.Add(1)
		read()
	})
}
