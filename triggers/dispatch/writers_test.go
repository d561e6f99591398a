package dispatch

import (
	"context"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// slowQueue delays the reads of the queue that wait for the commit of earlier Txs, as a busy node
// with a slow disk does.
type slowQueue struct {
	fs.Meta
	delay time.Duration
}

func (m slowQueue) Waiting(ctx context.Context, trigger string, after fs.InvocationID, limit int,
	wait bool,
) ([]fs.Invocation, error) {
	if !wait {
		if err := fs.Sleep(ctx, m.delay); err != nil {
			return nil, err
		}
	}
	return m.Meta.Waiting(ctx, trigger, after, limit, wait)
}

func TestClosedFileArrivesDespiteSlowCommits(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newClusterWith(t, new(recordingPool))
		c.KeepAlive()

		o := c.d.o
		o.Meta = slowQueue{o.Meta, time.Second}
		c.d = NewDispatcher(o)
		c.deploy("t", "//wake:on arrive /in/*\n"+handle)

		c.Write("/in/a", "x")
		w := c.Open("/in/a")
		c.run()
		time.Sleep(time.Minute)
		if s := c.Stats("t"); s.Done != 0 {
			t.Fatalf("the function has run on an open file: %+v", s)
		}

		w.Close()
		c.Until("the function has run", c.Ended("t", 1))
	})
}
