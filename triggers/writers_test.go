package triggers

import (
	"context"
	"sync/atomic"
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
		c.keepAlive()

		var closed atomic.Bool
		o := c.d.o
		o.Meta = slowQueue{o.Meta, 4 * writersEvery}
		o.RecordedWriter = func(fs.Ino) bool { return !closed.Load() }
		c.d = NewDispatcher(o)
		c.deploy("t", "//wake:on arrive /in/*\n"+handle)
		c.run()

		c.write("/in/a", "x")
		time.Sleep(time.Minute)
		if s := c.stats("t"); s.Done != 0 {
			t.Fatalf("the function has run on an open file: %+v", s)
		}

		closed.Store(true)
		c.until("the function has run", c.ended("t", 1))
	})
}
