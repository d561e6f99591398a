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
	"github.com/wakefs/wakefs/fs/client/internal/testcluster"
	"github.com/wakefs/wakefs/fs/testkit"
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
		time.Sleep(2 * time.Minute)
		if n := j.Counts().Swept; n != 0 {
			t.Errorf("%d new shards were swept", n)
		}
		cancel()
		running.Wait()
	})
}
