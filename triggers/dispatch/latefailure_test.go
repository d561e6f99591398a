package dispatch

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker"
)

// interruptedPool calls interrupt during its first call.
type interruptedPool struct {
	recordingPool
	once      sync.Once
	interrupt func()
}

func (p *interruptedPool) InvokeBatch(
	ctx context.Context, prog *script.Program, events []wake.Event, attempt int, b wake.Budget, h worker.Host,
) (worker.Outcome, error) {
	p.once.Do(p.interrupt)
	return p.recordingPool.InvokeBatch(ctx, prog, events, attempt, b, h)
}

// The session of a former leader can commit a failed attempt while the new leader runs that event.
func TestLateFailureKeepsTheOrder(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		pool := new(interruptedPool)
		c := newClusterWith(t, pool)
		c.KeepAlive()
		c.deploy("f", "//wake:on arrive /in/*\n"+handle)
		c.Write("/in/a", "1")
		queued, err := c.Meta.Waiting(t.Context(), "f", 0, 1, false)
		must(t, err)

		pool.interrupt = func() {
			c.Do(&fs.Fail{ID: queued[0].ID, Report: fs.Report{Error: "no"}})
			c.Write("/in/a", "22")
		}
		c.run()

		var sizes []int64
		for _, call := range pool.during(time.Minute) {
			sizes = append(sizes, call.events[0].Size)
		}
		if !slices.Equal(sizes, []int64{1, 1, 2}) {
			t.Errorf("the calls were for the sizes %v", sizes)
		}
	})
}
