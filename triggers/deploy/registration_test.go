package deploy

import (
	"context"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/worker"
)

// slowPool calls meanwhile while it loads a script.
type slowPool struct {
	recordingPool
	meanwhile func()
}

func (p *slowPool) Load(ctx context.Context, prog *script.Program) (worker.Outcome, error) {
	p.meanwhile()
	return p.recordingPool.Load(ctx, prog)
}

func TestCommandsOutlastSlowDeployment(t *testing.T) {
	pool := &slowPool{meanwhile: func() {}}
	c := newClusterWith(t, pool)
	d := c.idleDeployer()
	c.save(d, "f", 0)

	pool.meanwhile = func() { must(t, d.SetDisabled(t.Context(), "f", true)) }
	c.Write(Dir+"/f.go", quietScript+"// second\n")
	c.settle(d)
	if !c.registered()["f"].Disabled {
		t.Error("the deployment has enabled the function")
	}

	pool.meanwhile = func() {
		ops, err := Removal(t.Context(), c.Files, Dir+"/f.go")
		must(t, err)
		must(t, d.Unregister(t.Context(), c.Meta, "f", &fs.Tx{Time: c.Clock(), Ops: ops}))
	}
	c.Write(Dir+"/f.go", quietScript+"// third\n")
	_, err := d.scan(t.Context(), false)
	must(t, err)
	if left := c.registered(); len(left) != 0 {
		t.Errorf("the deployment has brought back %v", left)
	}
}
