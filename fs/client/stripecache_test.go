package client_test

import (
	"bytes"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/wakefs/wakefs/chunks"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta/testcluster"
)

// cachedFile is a file of one stripe, open on a client with a cache of stripes.
type cachedFile struct {
	*testcluster.Cluster
	stripe      fs.Stripe
	content     []byte
	handle      *client.Handle
	cache       *client.StripeCache
	connections atomic.Uint64
}

func (f *cachedFile) must(err error) {
	f.T.Helper()
	if err != nil {
		f.T.Fatal(err)
	}
}

// newCachedFile starts a file system whose file always has the same inode number and stripe.
func newCachedFile(t *testing.T, dir disk.FS, text string, now int64) *cachedFile {
	f := &cachedFile{Cluster: testcluster.New(t), content: bytes.Repeat([]byte(text), 50_000)}
	f.Clock.Add(now)
	// The leader forms its groups one by one, so only the first is sure to be there.
	groups, err := f.Meta.ClusterMap(t.Context())
	f.must(err)
	groups.PGs = groups.PGs[:1]
	f.Stripes = client.NewStripes(f.Meta, f.Servers, 1)
	f.Stripes.SetMap(groups)
	ino := f.Create("f").Ino()
	f.put(ino)
	f.cache, err = client.OpenStripeCache(client.StripeCacheOptions{
		Dir: dir, Size: client.MinStripeCache, Stripes: f.Stripes, Connections: f.connections.Load,
		Log: slog.New(slog.DiscardHandler),
	})
	f.must(err)
	synctest.Wait()
	c := client.New(client.Options{Meta: f.Meta, Stripes: f.Stripes, Clock: f.Clock.Load, StripeCache: f.cache})
	f.handle, _, err = c.Open(t.Context(), testcluster.Root, ino, client.Read)
	f.must(err)
	return f
}

func (f *cachedFile) put(ino fs.Ino) {
	var err error
	f.stripe, _, err = f.Stripes.Write(f.T.Context(), 5, fs.Owner{Ino: ino}, bytes.Clone(f.content))
	f.must(err)
	st := &f.stripe
	op := &fs.Commit{
		Ino: ino, Stripes: []fs.Stripe{*st},
		Extents: []fs.Extent{{Len: int64(st.Len), PG: st.PG, Stripe: st.ID, StripeLen: st.Len}},
	}
	_, err = f.Meta.Propose(f.T.Context(), &fs.Tx{Time: f.Clock.Add(1), Ops: []fs.Op{op}}, fs.Committed)
	f.must(err)
}

// read checks the file's content, and returns the number of shards that were read for it.
func (f *cachedFile) read() (gets int) {
	f.T.Helper()
	count := func() (n int) {
		for _, d := range f.Disks {
			n += d.Calls(chunks.OpGet)
		}
		return n
	}
	before := count()
	got := make([]byte, len(f.content))
	_, err := f.handle.ReadAt(f.T.Context(), got, 0)
	f.must(err)
	if !bytes.Equal(got, f.content) {
		f.T.Fatalf("the file begins with %.8q, want %.8q", got, f.content)
	}
	synctest.Wait()
	return count() - before
}

// TestStripeCacheAndReusedID gives one cache to two file systems that differ only in time and
// content, as a file system does from itself after a rollback.
func TestStripeCacheAndReusedID(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		dir := disk.NewMem()
		first := newCachedFile(t, dir, "old ", 0)
		first.read()
		if gets := first.read(); gets > 0 {
			t.Errorf("the second read took %d shards", gets)
		}
		first.connections.Add(1)
		if gets := first.read(); gets > 0 {
			t.Errorf("a read after a reconnection took %d shards", gets)
		}
		first.must(first.cache.Close())

		second := newCachedFile(t, dir, "new ", 1)
		if first.stripe != second.stripe || first.handle.Ino() != second.handle.Ino() {
			t.Fatalf("the test needs equal stripes and inodes, and has %+v and %+v", first.stripe, second.stripe)
		}
		second.read()
		second.must(second.cache.Close())
	})
}

// TestRepairBypassesStripeCache checks that a copy in the cache hides no loss on the nodes.
func TestRepairBypassesStripeCache(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		f := newCachedFile(t, disk.NewMem(), "data", 0)
		f.read()
		f.Disks[1].LoseAll()
		owner := fs.Owner{Ino: f.handle.Ino()}
		if missing, err := f.Stripes.Repair(t.Context(), f.stripe, owner); err != nil || missing != 0 || f.Disks[1].Len() != 1 {
			t.Errorf("a lost shard was not rebuilt: %b, %v", missing, err)
		}
		f.Disks[1].LoseAll()
		f.Disks[2].LoseAll()
		if gets := f.read(); gets > 0 {
			t.Fatalf("the read took %d shards", gets)
		}
		if err := f.Stripes.ReadWhole(t.Context(), &f.stripe, make([]byte, f.stripe.Len)); !client.Gone(err) {
			t.Errorf("reading the lost stripe from the disks: %v", err)
		}
		if _, err := f.Stripes.Repair(t.Context(), f.stripe, owner); fs.KindOf(err) != fs.KindCorrupt {
			t.Errorf("repairing the lost stripe: %v", err)
		}
		f.must(f.cache.Close())
	})
}
