package dispatch

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker"
)

// writingPool runs every function as one that writes a large file, and enforces the wall budget.
type writingPool struct{ recordingPool }

func (*writingPool) InvokeBatch(
	_ context.Context, _ *script.Program, _ []wake.Event, _ int, budget wake.Budget, host worker.Host,
) (worker.Outcome, error) {
	began := time.Now()
	c := wake.NewContext(host, wake.Invocation{Budget: budget, Started: began})
	if err := errors.Join(c.WriteFile("/out", make([]byte, 100<<10)), wake.End(c)); err != nil {
		return worker.Outcome{Result: worker.Failed, Reason: err.Error()}, nil
	}
	if time.Since(began) > budget.Wall {
		return worker.Outcome{Result: worker.Failed, Reason: "out of time"}, nil
	}
	return worker.Outcome{Result: worker.Succeeded}, nil
}

// remoteDisk is a disk on a node that can be down.
type remoteDisk struct {
	fs.ShardStore
	down atomic.Bool
}

func (d *remoteDisk) Put(ctx context.Context, addr fs.ShardAddr, owner fs.Owner, data []byte) error {
	if d.down.Load() {
		return fs.KindUnavailable
	}
	return d.ShardStore.Put(ctx, addr, owner, data)
}

func (d *remoteDisk) Status(ctx context.Context) (fs.ServerStatus, error) {
	if d.down.Load() {
		return fs.ServerStatus{}, fs.KindUnavailable
	}
	return d.ShardStore.Status(ctx)
}

// A call that runs out of time while it waits for a node uses up no attempt.
func TestOutageUsesNoAttempt(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		c := newClusterWith(t, new(writingPool))
		disk := &remoteDisk{ShardStore: c.Disks[1]}
		disk.down.Store(true)
		c.Disks[1] = disk
		c.d.o.Stripes.Patient.Store(true)
		c.KeepAlive()
		c.deploy("t", "//wake:on arrive /in/*\n//wake:attempts 1\n"+handle)
		c.run()
		c.Write("/in/a", "x")
		time.Sleep(5 * time.Minute)
		disk.down.Store(false)
		c.Until("the event is handled", func() error {
			st, err := disk.Status(t.Context())
			if err == nil {
				_, err = c.Meta.ReportStatus(t.Context(), []fs.ServerStatus{st})
			}
			return errors.Join(err, c.Ended("t", 1)())
		})
		if s := c.Stats("t"); s.Done != 1 || s.Failed != 0 {
			t.Errorf("%+v", s)
		}
		c.Stop()
	})
}
