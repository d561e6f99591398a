package dispatch

import (
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/hosttest"
	"github.com/wakefs/wakefs/triggers/run/host"
)

// The same Host serves functions on a node and in a trial.
func TestHost(t *testing.T) {
	hosttest.Run(t, "../hosttest/testdata", func(t *testing.T) hosttest.Files {
		c := newCluster(t)
		return host.New(t.Context(), c.Meta, c.d.o.Stripes, c.Clock, &fs.Trigger{Name: "test"}, []string{"test"}, 0)
	})
}
