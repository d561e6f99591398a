package deploy

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
)

// pathCounter counts the paths that are looked up, which a catch-up does for each changed file.
type pathCounter struct {
	fs.Meta
	paths int
}

func (m *pathCounter) Path(ctx context.Context, ino fs.Ino) (string, error) {
	m.paths++
	return m.Meta.Path(ctx, ino)
}

// TestManyFunctionsCatchUp deploys functions in one scan. Each gets the file that has arrived since
// its save, and does not look at the saves of the others again.
func TestManyFunctionsCatchUp(t *testing.T) {
	const functions = 20
	c := newClusterWith(t, new(recordingPool))
	own, err := c.Home.OpenSession(t.Context(), "scripts") // the feed omits a session's own changes
	must(t, err)
	counter := &pathCounter{Meta: own}
	d := c.idleDeployer()
	d.c = client.New(client.Options{Meta: counter, Stripes: c.o.Stripes, Clock: c.Clock})
	_, d.recent.since, err = own.Changes(t.Context(), 0)
	must(t, err)
	for i := range functions {
		c.Write(fmt.Sprintf("%s/f%d/f%[2]d.go", Dir, i), quietScript)
	}
	c.Write("/in", "it arrives before the deployment")
	c.settle(d)
	c.Meta = own // another session may not see the last commit in the queue yet
	for i := range functions {
		if paths, _ := c.waitingFor(fmt.Sprint("f", i)); !slices.Equal(paths, []string{"/in"}) {
			t.Errorf("f%d has events for %q", i, paths)
		}
	}
	if counter.paths > 3*functions {
		t.Errorf("%d paths were looked up for %d functions", counter.paths, functions)
	}
}
