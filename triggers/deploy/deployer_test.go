package deploy

import (
	"slices"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/internal/testcluster"
	"github.com/wakefs/wakefs/triggers/run/host"
)

// settle scans as Run does while nothing changes, until no work is deferred.
func (c *cluster) settle(d *Deployer) {
	c.T.Helper()
	for range 2 {
		done, err := d.scan(c.T.Context(), true)
		must(c.T, err)
		if done {
			return
		}
	}
	c.T.Fatal("the deployer still defers work, although nothing has changed")
}

// results returns the results in the log, oldest first.
func (c *cluster) results() (list []string) {
	entries, _ := c.Out.Since(0, func(*funcapi.Entry) bool { return true })
	for _, e := range entries {
		list = append(list, e.Result)
	}
	return list
}

// TestCopiedFolderIsDeployedOnce copies a function of several files for longer than the debounce
// time, with pauses below it.
func TestCopiedFolderIsDeployedOnce(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newClusterWith(t, new(recordingPool))
		defer c.deployer()()
		for _, name := range []string{"a.go", "stamp.go", "b.go", "c.go"} {
			src := "package main\n"
			if name == "stamp.go" {
				src = quietScript
			}
			for _, content := range []string{"", src} {
				time.Sleep(debounce * 4 / 5)
				c.Write(Dir+"/team/stamp/"+name, content)
			}
		}
		time.Sleep(2 * debounce)
		if got := c.results(); !slices.Equal(got, []string{"deployed"}) {
			t.Errorf("the log has %q", got)
		}
	})
}

// TestChangeAtEndOfDebounce: a save begins just as the debounce time of an earlier change ends. The
// scan that follows sees half of it, and must not act on that.
func TestChangeAtEndOfDebounce(t *testing.T) {
	const script, backup = Dir + "/f.go", Dir + "/f.go~"
	for name, begin := range map[string]func(testcluster.World) error{
		"an editor moves the script aside": func(w testcluster.World) error { return w.Rename(script, backup) },
		"half of the script is written": func(w testcluster.World) error {
			return w.WriteFile(script, []byte(quietScript[:len(quietScript)/2]))
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newClusterWith(t, new(recordingPool))
			d := c.idleDeployer()
			c.Write(script, quietScript)
			c.settle(d)
			c.Write("/in", "an event that waits")

			c.AsRoot(func(w testcluster.World, _ *host.Host) { must(t, begin(w)) })
			_, err := d.scan(t.Context(), true)
			must(t, err)
			c.Write(script, quietScript+"// saved\n")
			c.settle(d)

			if got := c.results(); !slices.Equal(got, []string{"deployed", "deployed"}) {
				t.Errorf("the log has %q", got)
			}
			if paths, _ := c.waitingFor("f"); !slices.Contains(paths, "/in") {
				t.Errorf("the waiting events are %q", paths)
			}
		})
	}
}

// TestHalfCopyDoesNotGoLive writes values of which each beginning is valid too.
func TestHalfCopyDoesNotGoLive(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newClusterWith(t, new(recordingPool))
		defer c.deployer()()
		c.Write(Dir+"/f.go", configurableScript)
		time.Sleep(time.Second)

		w := c.Open(Dir + "/f.params").Add("In: /m")
		time.Sleep(copyPause / 2)
		c.wantRule("f", "/default/*", "")
		w.Add("ine")
		time.Sleep(2 * copyPause)
		c.wantRule("f", "/default/*", `f.params" is closed`)
		w.Close()
		time.Sleep(time.Second)
		c.wantRule("f", "/mine/*", "")

		c.Open(Dir + "/f.params").Add("/ha").Kill()
		time.Sleep(2 * copyPause)
		c.wantRule("f", "/mine/*", "cp was killed")
	})
}
