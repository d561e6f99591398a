package janitor_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/meta/testcluster"
)

// small returns the content of the i-th small file.
func small(i int) []byte { return bytes.Repeat([]byte{byte(i), byte(i >> 8), 'x'}, 500+i*7) }

// smallFiles makes n files with inline data.
func smallFiles(w *testcluster.Cluster, n int) []fs.Ino {
	w.T.Helper()
	var inos []fs.Ino
	for i := range n {
		h := w.Create(fmt.Sprint("small", i))
		if err := errors.Join(h.WriteAt(w.T.Context(), small(i), 0, false), h.Flush(w.T.Context()),
			h.Release(w.T.Context())); err != nil {
			w.T.Fatal(err)
		}
		inos = append(inos, h.Ino())
	}
	return inos
}

func checkSmall(w *testcluster.Cluster, i int, ino fs.Ino, want []byte) {
	w.T.Helper()
	b, err := w.NewClient().ReadFile(w.T.Context(), ino, 1<<20)
	if err != nil || !bytes.Equal(b, want) {
		w.T.Fatalf("file %d has %d bytes, want %d: %v", i, len(b), len(want), err)
	}
}

// stored returns the number of live stripes and the unreferenced bytes in them.
func stored(w *testcluster.Cluster) (stripes int, dead int64) {
	w.T.Helper()
	list, err := w.Meta.Stripes(w.T.Context(), fs.AllStripes, 0, 1000)
	if err != nil {
		w.T.Fatal(err)
	}
	for _, st := range list {
		if st.Live > 0 {
			stripes++
			dead += int64(st.Len) - st.Live
		}
	}
	return stripes, dead
}

func inline(w *testcluster.Cluster, ino fs.Ino) bool {
	w.T.Helper()
	_, extents, err := w.Meta.Extents(w.T.Context(), ino, 0, 1<<20)
	if err != nil {
		w.T.Fatal(err)
	}
	for i := range extents {
		if extents[i].Inline != nil {
			return true
		}
	}
	return false
}

// TestPack checks that small files move into shared stripes unchanged, and that the space is
// reclaimed once most of them are deleted.
func TestPack(t *testing.T) {
	w := testcluster.New(t)
	ctx := t.Context()
	const n = 300
	inos := smallFiles(w, n)
	before, err := w.Meta.GetAttr(ctx, inos[7])
	if err != nil {
		t.Fatal(err)
	}
	j := client.NewJanitor(w.NewClient(), func() map[fs.ServerID]fs.ShardStore { return w.Servers })
	left, err := j.Pack(ctx, inos[:10], 1<<20)
	if err != nil || len(left) != 10 || !inline(w, inos[0]) {
		t.Fatalf("a few small files were packed alone: %d left, %v", len(left), err)
	}
	if left, err = j.Pack(ctx, append(inos, 1<<40), 0); err != nil || len(left) != 0 {
		t.Fatalf("%d left, %v", len(left), err)
	}
	for i, ino := range inos {
		checkSmall(w, i, ino, small(i))
		if inline(w, ino) {
			t.Fatalf("file %d is still inline", i)
		}
	}
	after, err := w.Meta.GetAttr(ctx, inos[7])
	if err != nil || after != before {
		t.Errorf("packing changed attributes:\n%+v\n%+v, %v", before, after, err)
	}
	if s, dead := stored(w); s != 2 || dead != 0 {
		t.Errorf("%d stripes with %d dead bytes for %d files", s, dead, n)
	}
	for i := range n {
		if i%5 != 0 {
			if _, err := w.Client.Unlink(ctx, testcluster.Root, fs.RootIno, fmt.Sprint("small", i), false); err != nil {
				t.Fatal(err)
			}
		}
	}
	w.WaitReaped()
	if _, dead := stored(w); dead == 0 {
		t.Fatal("no byte is dead after the unlinks")
	}
	w.Clock.Add(int64(3600e9)) // the files are idle for an hour
	// the rest is below minPack, so Reclaim leaves it to the Pack below
	for range 2 {
		if err := j.Reclaim(ctx); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := j.Pack(ctx, inos, 0); err != nil {
		t.Fatal(err)
	}
	if _, dead := stored(w); dead != 0 {
		t.Errorf("%d bytes are still dead", dead)
	}
	for i := 0; i < n; i += 5 {
		checkSmall(w, i, inos[i], small(i))
	}
}

// racingMeta overwrites a file just before the first relocation is proposed.
type racingMeta struct {
	fs.Meta
	before func()
}

func (r *racingMeta) Propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	if _, ok := tx.Ops[0].(*fs.Relocate); ok && r.before != nil {
		before := r.before
		r.before = nil
		before()
	}
	return r.Meta.Propose(ctx, tx, wait)
}

// TestPackConflict checks that a write during packing survives, and that the other files are still
// packed.
func TestPackConflict(t *testing.T) {
	w := testcluster.New(t)
	ctx := t.Context()
	inos := smallFiles(w, 20)
	newer := []byte("newer")
	m := &racingMeta{Meta: w.Meta}
	m.before = func() {
		for _, i := range []int{0, 11} {
			h, _, err := w.Client.Open(ctx, testcluster.Root, inos[i], client.Write|client.Truncate)
			if err != nil {
				t.Fatal(err)
			}
			if err := errors.Join(h.WriteAt(ctx, newer, 0, false), h.Flush(ctx), h.Release(ctx)); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := w.Client.Unlink(ctx, testcluster.Root, fs.RootIno, "small5", false); err != nil {
			t.Fatal(err)
		}
	}
	c := client.New(client.Options{Meta: m, Stripes: w.Stripes, Clock: func() int64 { return w.Clock.Add(1000) }})
	j := client.NewJanitor(c, func() map[fs.ServerID]fs.ShardStore { return w.Servers })
	if _, err := j.Pack(ctx, inos, 0); err != nil {
		t.Fatal(err)
	}
	for i, ino := range inos {
		switch i {
		case 0, 11:
			checkSmall(w, i, ino, newer)
		case 5:
		default:
			checkSmall(w, i, ino, small(i))
			if inline(w, ino) {
				t.Errorf("file %d was not moved", i)
			}
		}
	}
}

// canceledMeta applies a relocation but returns context.Canceled, as during a shutdown.
type canceledMeta struct{ fs.Meta }

func (l canceledMeta) Propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	res, err := l.Meta.Propose(ctx, tx, wait)
	if _, ok := tx.Ops[0].(*fs.Relocate); ok && err == nil {
		return fs.Result{}, context.Canceled
	}
	return res, err
}

// TestPackUndecided checks that the stripe of a Tx that may have been applied is not deleted.
func TestPackUndecided(t *testing.T) {
	w := testcluster.New(t)
	inos := smallFiles(w, 20)
	c := client.New(client.Options{
		Meta: canceledMeta{w.Meta}, Stripes: w.Stripes, Clock: func() int64 { return w.Clock.Add(1000) },
	})
	j := client.NewJanitor(c, func() map[fs.ServerID]fs.ShardStore { return w.Servers })
	if _, err := j.Pack(t.Context(), inos, 0); !errors.Is(err, context.Canceled) {
		t.Fatalf("Pack returned %v, want context.Canceled", err)
	}
	for i, ino := range inos {
		checkSmall(w, i, ino, small(i))
	}
}

// TestPackEarly checks that inline data leaves a metadata disk soon only if that is short of space.
func TestPackEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := testcluster.New(t)
		j := client.NewJanitor(w.NewClient(), func() map[fs.ServerID]fs.ShardStore { return w.Servers })
		var short atomic.Bool
		j.MetadataShort = short.Load
		var inos []fs.Ino
		for i := range 100 {
			h := w.Create(fmt.Sprint(i))
			if err := errors.Join(h.WriteAt(t.Context(), make([]byte, 12_000), 0, false), h.Release(t.Context())); err != nil {
				t.Fatal(err)
			}
			j.QueuePacking(h.Ino())
			inos = append(inos, h.Ino())
		}
		go j.Run(t.Context())
		for _, want := range []bool{true, false} {
			time.Sleep(15 * time.Second)
			if got := inline(w, inos[0]); got != want {
				t.Errorf("short of space: %v; the data is inline: %v", short.Load(), got)
			}
			short.Store(true)
		}
	})
}
