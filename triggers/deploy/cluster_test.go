package deploy

import (
	"context"
	"os"
	"testing"

	"github.com/wakefs/wakefs/triggers/dispatch"
	"github.com/wakefs/wakefs/triggers/internal/testcluster"
	"github.com/wakefs/wakefs/triggers/run"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker"
)

func TestMain(m *testing.M) {
	worker.Main()
	os.Exit(m.Run())
}

// cluster is an in-memory file system with a dispatcher.
type cluster struct {
	*testcluster.Cluster
	o dispatch.Options
	d *dispatch.Dispatcher
}

func newCluster(t *testing.T) *cluster {
	t.Helper()
	pool := worker.NewPool(worker.Options{})
	t.Cleanup(func() { _ = pool.Close() })
	return newClusterWith(t, pool)
}

func newClusterWith(t *testing.T, pool run.Pool) *cluster {
	t.Helper()
	c := &cluster{Cluster: testcluster.New(t)}
	c.o = dispatch.Options{
		Options: run.Options{Meta: c.Runs, Stripes: c.Stripes, Pool: pool, Clock: c.Clock, Workers: 4},
		Output:  c.Out, Feed: c.Feed,
	}
	c.d = dispatch.NewDispatcher(c.o)
	return c
}

func (c *cluster) view() Dispatcher { return dispatch.DeployerView{Dispatcher: c.d} }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (c *cluster) run() { c.Start(c.d.Run) }

const handle = testcluster.Handle

// recordingPool lets every call succeed without running it, so it works in virtual time.
type recordingPool struct{}

func (*recordingPool) InvokeBatch(
	context.Context, *script.Program, []wake.Event, int, wake.Budget, worker.Host,
) (worker.Outcome, error) {
	return worker.Outcome{Result: worker.Succeeded}, nil
}

func (*recordingPool) Load(context.Context, *script.Program) (worker.Outcome, error) {
	return worker.Outcome{Result: worker.Succeeded}, nil
}

func (*recordingPool) Warm() {}

const ada, bob, staff = testcluster.Ada, testcluster.Bob, testcluster.Staff
