//go:build stress

package node

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/triggers/worker"
)

// TestMain lets the node start this binary as its workers.
func TestMain(m *testing.M) {
	worker.Main()
	m.Run()
}

// TestReopenMillionShards restarts a node whose disk has a million shards. Files must be written
// and read while the node is still looking for those.
func TestReopenMillionShards(t *testing.T) {
	const shards, perFile = 1_000_000, 1000
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, log := t.Context(), slog.New(slog.DiscardHandler)
	cfg := Config{Data: t.TempDir(), Disks: 1, Workers: 1, Buffers: 64 << 20, SnapshotEvery: time.Hour}
	n, err := open(ctx, cfg, thisMachine(), log)
	must(err)
	for i := range shards / perFile {
		must(writeTinyStripes(ctx, n, fmt.Sprint("/old", i), perFile))
	}
	must(n.Close(ctx))

	began := time.Now()
	n, err = open(ctx, cfg, thisMachine(), log)
	must(err)
	defer func() { must(n.Close(ctx)) }()
	opened := time.Since(began)
	found := n.servers.Status(ctx)[0].Shards
	if found < shards {
		t.Fatalf("the disk has only %d shards", found)
	}
	var took []time.Duration
	for len(n.scrubber.Unchecked()) > 0 {
		start := time.Now()
		name, content := fmt.Sprint("/new", len(took)), bytes.Repeat([]byte{byte(len(took))}, 1<<20)
		must(n.front.Files().WriteFile(ctx, &fs.Cred{}, name, content, 0o644))
		a, err := n.front.Files().Resolve(ctx, name, true)
		must(err)
		got, err := n.front.Files().ReadFile(ctx, a.Ino, 1<<20)
		must(err)
		if !bytes.Equal(got, content) {
			t.Fatalf("%s has the wrong content", name)
		}
		took = append(took, time.Since(start))
	}
	if len(took) < 2 {
		t.Fatal("no file was finished before the check of the shards")
	}
	t.Logf("%d shards: open after %v, and checked after %v; the slowest of %d files meanwhile took %v",
		found, opened, time.Since(began), len(took), slices.Max(took))
}

// writeTinyStripes creates a sparse file of stripes that have one byte each.
func writeTinyStripes(ctx context.Context, n *Node, name string, count int) error {
	if err := n.front.Files().WriteFile(ctx, &fs.Cred{}, name, nil, 0o644); err != nil {
		return err
	}
	a, err := n.front.Files().Resolve(ctx, name, true)
	if err != nil {
		return err
	}
	store := client.NewStripes(n.session, n.servers, 1)
	commit := fs.Commit{Ino: a.Ino, Extents: make([]fs.Extent, count), Stripes: make([]fs.Stripe, count)}
	var writes errgroup.Group
	writes.SetLimit(250)
	for i := range count {
		writes.Go(func() error {
			_, id, err := n.session.Alloc(ctx)
			if err != nil {
				return err
			}
			s, _, err := store.Write(ctx, id, fs.Owner{Ino: a.Ino}, []byte{1})
			commit.Stripes[i] = s
			commit.Extents[i] = fs.Extent{Off: int64(i) << 30, Len: 1, PG: s.PG, Stripe: id, StripeLen: 1}
			return err
		})
	}
	if err := writes.Wait(); err != nil {
		return err
	}
	_, err = n.session.Propose(ctx, &fs.Tx{Ops: []fs.Op{&commit}}, fs.Committed)
	return err
}
