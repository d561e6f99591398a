package deploy

import (
	"context"
	"slices"
	"testing"

	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/worker"
)

type loadCounter struct {
	recordingPool
	loads int
}

func (p *loadCounter) Load(ctx context.Context, prog *script.Program) (worker.Outcome, error) {
	p.loads++
	return p.recordingPool.Load(ctx, prog)
}

func TestCheckedVersionIsLoadedOnce(t *testing.T) {
	pool := new(loadCounter)
	c := newClusterWith(t, pool)
	d := c.idleDeployer()
	prog, err := script.Compile("f", map[string]string{"f.go": quietScript})
	must(t, err)
	refused, err := d.CheckAhead(t.Context(), prog)
	must(t, refused)
	must(t, err)
	for i, src := range []string{quietScript, quietScript + "// not checked\n"} {
		c.Write(Dir+"/f.go", src)
		c.settle(d)
		if pool.loads != i+1 {
			t.Errorf("%d versions were loaded %d times", i+1, pool.loads)
		}
	}
	if got := c.results(); !slices.Equal(got, []string{"deployed", "deployed"}) {
		t.Errorf("the log has %q", got)
	}
}
