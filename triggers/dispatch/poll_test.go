package dispatch

import (
	"context"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// latePolls delays the responses to long polls.
type latePolls struct {
	fs.Meta
	delay time.Duration
}

func (m latePolls) Waiting(
	ctx context.Context, trigger string, after fs.InvocationID, limit int, wait bool,
) ([]fs.Invocation, error) {
	list, err := m.Meta.Waiting(ctx, trigger, after, limit, wait)
	if wait && err == nil {
		err = fs.Sleep(ctx, m.delay)
	}
	return list, err
}

// A refill can read an invocation before the long poll returns it. A second run could not commit,
// but would repeat the function's requests to servers.
func TestLatePollRepeatsNoCall(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		pool := new(recordingPool)
		c := newClusterWith(t, pool)
		o := c.d.o
		o.Meta = latePolls{o.Meta, 10 * time.Second}
		c.d = NewDispatcher(o)
		c.KeepAlive()
		c.deploy("f", "//wake:on arrive /in/*\n"+handle)
		c.run()
		time.Sleep(time.Second)

		c.Write("/in/a", "a")
		time.AfterFunc(time.Second, func() {
			c.d.mu.Lock()
			defer c.d.mu.Unlock()
			c.d.mu.q.Rewind("f")
		})

		if calls := pool.during(5 * time.Second); len(calls) != 1 {
			t.Fatalf("the refill has led to %d calls, want 1", len(calls))
		}
		if calls := pool.during(time.Minute); len(calls) != 0 {
			t.Errorf("the poll has led to further calls: %+v", calls)
		}
	})
}
