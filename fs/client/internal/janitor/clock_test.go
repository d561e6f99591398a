package janitor_test

import (
	"bytes"
	"context"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta/testcluster"
)

// TestSweepAfterClockIsSet checks that the shards of a write in progress survive when the clock is
// set forward, as after a boot without a hardware clock.
func TestSweepAfterClockIsSet(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		w := testcluster.New(t)
		c := client.New(client.Options{
			Meta: w.Meta, Stripes: w.Stripes, Clock: w.Clock.Load, Log: slog.New(slog.DiscardHandler),
		})
		j := client.NewJanitor(c, func() map[fs.ServerID]fs.ShardStore { return w.Servers })
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { j.Run(ctx) })
		running.Go(func() { c.Run(ctx) })
		time.Sleep(time.Second)
		if _, _, err := w.Stripes.Write(ctx, 1<<40, fs.Owner{}, bytes.Repeat([]byte("x"), 1000)); err != nil {
			t.Fatal(err)
		}
		w.Clock.Add(int64(1000 * time.Hour))
		time.Sleep(2 * time.Hour)
		if n := j.Counts().Swept; n != 0 {
			t.Errorf("%d new shards were swept", n)
		}
		cancel()
		running.Wait()
	})
}

// TestSweepAfterRestartWithAnotherClock dates the shards of a write in progress far in the past.
// The sweep must spare them until their writer is late, and so checks them.
func TestSweepAfterRestartWithAnotherClock(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		w := testcluster.New(t)
		if _, _, err := w.Stripes.Write(t.Context(), 1<<40, fs.Owner{}, bytes.Repeat([]byte("x"), 1000)); err != nil {
			t.Fatal(err)
		}
		w.Clock.Add(int64(1000 * time.Hour))
		j := client.NewJanitor(w.Client, func() map[fs.ServerID]fs.ShardStore { return w.Servers })
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { j.Run(ctx) })
		time.Sleep(fs.LateCommit + time.Minute)
		if n := j.Counts().Swept; n != 0 {
			t.Errorf("%d shards were swept before their writer was late", n)
		}
		time.Sleep(fs.LateCommit)
		if j.Counts().Swept == 0 {
			t.Error("the shards are never swept")
		}
		cancel()
		running.Wait()
	})
}
