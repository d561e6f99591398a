package client_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/meta/testcluster"
)

// sleepyMeta calls sleep before each Tx that brings a stripe.
type sleepyMeta struct {
	fs.Meta
	sleep func()
}

func (m sleepyMeta) Propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	for _, op := range tx.Ops {
		if commit, ok := op.(*fs.Commit); ok && len(commit.Stripes) > 0 {
			m.sleep()
		}
	}
	return m.Meta.Propose(ctx, tx, wait)
}

// sleepThroughSweep lets two days pass for a suspended writer, whose shards the janitor deletes.
func sleepThroughSweep(w *testcluster.Cluster) {
	w.Clock.Add(int64(48 * time.Hour))
	j := client.NewJanitor(w.NewClient(), func() map[fs.ServerID]fs.ShardStore { return w.Servers })
	if err := j.Sweep(w.T.Context(), 24*time.Hour); err != nil || j.Counts().Swept == 0 {
		w.T.Errorf("the sweep has deleted nothing: %v", err)
	}
}

// fillingStore refuses shards once it is full.
type fillingStore struct {
	fs.ShardStore
	full *atomic.Bool
}

func (s fillingStore) Put(ctx context.Context, addr fs.ShardAddr, owner fs.Owner, data []byte) error {
	if s.full.Load() {
		return fs.KindNoSpace
	}
	return s.ShardStore.Put(ctx, addr, owner, data)
}

func TestCommitAfterSweep(t *testing.T) {
	data := bytes.Repeat([]byte("data"), 50_000)
	for name, write := range map[string]func(context.Context, *testcluster.Cluster) (fs.Ino, error){
		"handle": func(ctx context.Context, w *testcluster.Cluster) (fs.Ino, error) {
			h := w.Create("f")
			return h.Ino(), errors.Join(h.WriteAt(ctx, data, 0, false), h.Fsync(ctx))
		},
		"bulk": func(ctx context.Context, w *testcluster.Cluster) (fs.Ino, error) {
			b := w.Client.NewBulk(ctx, testcluster.Root, func(_ *client.NewFile, err error) { w.T.Error(err) })
			ino, err := b.Add(client.NewFile{Parent: fs.RootIno, Name: "f", Mode: fs.ModeRegular, Data: data})
			return ino, errors.Join(err, b.Close())
		},
	} {
		for _, diskFails := range []bool{false, true} { // the loss can then only be reported
			synctest.Test(t, func(t *testing.T) {
				w, ctx := testcluster.New(t), t.Context()
				var full atomic.Bool
				servers := maps.Clone(w.Servers)
				servers[1] = fillingStore{servers[1], &full}
				w.Stripes = client.NewStripes(w.Meta, servers, 1)
				w.Meta = sleepyMeta{w.Meta, sync.OnceFunc(func() {
					sleepThroughSweep(w)
					if diskFails {
						full.Store(true)
					}
				})}
				w.Client = w.NewClient()
				ino, err := write(ctx, w)
				if err != nil && diskFails {
					return
				}
				got := make([]byte, len(data))
				_, lost := w.NewClient().ReadCommitted(ctx, ino, got)
				if err != nil || !bytes.Equal(got, data) {
					t.Errorf("%s: the write returns %v, and a read %v", name, err, lost)
				}
			})
		}
	}
}

// sleepyBody ends after a sweep.
type sleepyBody struct{ w *testcluster.Cluster }

func (b sleepyBody) Read([]byte) (int, error) {
	synctest.Wait()
	sleepThroughSweep(b.w)
	return 0, io.EOF
}

func TestUploadAfterSweepIsNotCommitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := testcluster.New(t)
		err := w.Client.Upload(t.Context(), &client.Upload{
			Body: io.MultiReader(bytes.NewReader(make([]byte, fs.MaxStripe)), sleepyBody{w}), Size: -1, Room: fs.MaxSize,
			Commit: func(*client.Content) (fs.Ino, error) { return 0, nil },
		})
		if err == nil {
			t.Error("the upload has succeeded without its data")
		}
	})
}

func TestLongTxNoticesSweptShards(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := testcluster.New(t)
		check := w.Client.BeginLongTx()
		content, err := w.Client.Store(t.Context(), bytes.NewReader(make([]byte, 100_000)), -1, func([]byte) {})
		if err != nil {
			t.Fatal(err)
		}
		tx := &fs.Tx{Ops: []fs.Op{&fs.Commit{Extents: content.Extents, Stripes: content.Stripes}}}
		w.Clock.Add(int64(time.Hour))
		if err := check(t.Context(), tx); err != nil {
			t.Errorf("while the shards are there: %v", err)
		}
		sleepThroughSweep(w)
		if check(t.Context(), tx) == nil {
			t.Error("the Tx may commit without its data")
		}
	})
}
