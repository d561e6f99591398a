package dispatch

import (
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/hosttest"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/wake"
)

// The same Host serves functions on a node and in a trial.
func TestHost(t *testing.T) {
	hosttest.Run(t, "../hosttest/testdata", func(t *testing.T) wake.Host {
		c := newCluster(t)
		return host.New(t.Context(), c.meta, c.d.o.Stripes, c.clock, &fs.Trigger{Name: "test"}, []string{"test"}, 0)
	})
}
