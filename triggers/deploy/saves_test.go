package deploy

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/worker"
)

// slowLoader is a Pool that takes a second to load a script.
type slowLoader struct{ *recordingPool }

func (p slowLoader) Load(ctx context.Context, prog *script.Program) (worker.Outcome, error) {
	if err := fs.Sleep(ctx, time.Second); err != nil {
		return worker.Outcome{}, err
	}
	return p.recordingPool.Load(ctx, prog)
}

// withSaves runs a test with a deployer, in virtual time.
func withSaves(t *testing.T, test func(t *testing.T, c *cluster)) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newClusterWith(t, slowLoader{new(recordingPool)})
		c.KeepAlive()
		c.deployer()
		c.run()
		time.Sleep(time.Second)
		test(t, c)
	})
}

// wantHandled checks the paths of the calls so far, each with the number of its deployment.
func (c *cluster) wantHandled(want ...string) {
	c.T.Helper()
	time.Sleep(3 * time.Second)

	var got, versions []string
	entries, _ := c.Out.Since(0, func(*funcapi.Entry) bool { return true })
	for _, e := range entries {
		switch e.Result {
		case funcapi.ResultDeployed:
			versions = append(versions, e.Version)
		case funcapi.ResultDone:
			got = append(got, fmt.Sprint(e.Path, " ", slices.Index(versions, e.Version)+1))
		}
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		c.T.Errorf("the calls are %q, want %q", got, want)
	}
}

func TestFileFollowsSave(t *testing.T) {
	const first = "//wake:on arrive /in/*\n" + handle + "\n//wake:param\nvar Word = \"one\"\n"
	for name, tt := range map[string]struct{ script, saved, content, want string }{
		"the script":     {"/f.go", "/f.go", first + "// two\n", "/in/a 2"},
		"first values":   {"/f.go", "/f.params", "Word: two\n", "/in/a 2"},
		"a further file": {"/f/f.go", "/f/more.go", "package main\n", "/in/a 2"},
		"a refusal":      {"/f.go", "/f.go", first + "oops", "/in/a 1"},
	} {
		t.Run(name, func(t *testing.T) {
			withSaves(t, func(t *testing.T, c *cluster) {
				c.Write(Dir+tt.script, first)
				c.wantHandled()

				c.Write(Dir+tt.saved, tt.content)
				c.Write("/in/a", "x")
				c.wantHandled(tt.want)
			})
		})
	}
}

// The clocks play no part: in virtual time, all of these changes happen at once.
func TestSavedRulesApplyAtOnce(t *testing.T) {
	withSaves(t, func(t *testing.T, c *cluster) {
		c.Write(Dir+"/f.go", "//wake:on ready /old/* /both/*\n"+handle)
		c.wantHandled()

		c.Write("/new/before", "x")
		c.Write(Dir+"/f.go", "//wake:on ready /both/* /new/*\n"+handle)
		for _, name := range []string{"/old/a", "/both/a", "/new/a"} {
			c.Write(name, "x")
		}
		w := c.Open("/new/open").Add("x")
		c.wantHandled("/both/a 2", "/new/a 2")

		w.Close()
		c.wantHandled("/both/a 2", "/new/a 2", "/new/open 2")
	})
}

// lostAfterRegistration is the session of a leader that cannot commit a catch-up.
type lostAfterRegistration struct{ fs.Meta }

func (m lostAfterRegistration) Propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	if _, catchesUp := tx.Ops[0].(*fs.PutNote); catchesUp {
		return fs.Result{}, fs.E("propose", fs.KindUnavailable, "", nil)
	}
	return m.Meta.Propose(ctx, tx, wait)
}

func TestNewLeaderCatchesUp(t *testing.T) {
	for _, registered := range []bool{false, true} {
		t.Run(fmt.Sprint("registered: ", registered), func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				c := newClusterWith(t, new(recordingPool))
				c.KeepAlive()
				c.Write("/in/before", "x")
				time.Sleep(time.Millisecond)
				c.Write(Dir+"/f.go", "//wake:on ready /in/**\n"+handle)
				c.Write("/in/d/a", "x")

				if registered {
					old := c.idleDeployer()
					old.c = client.New(client.Options{Meta: lostAfterRegistration{c.Meta}, Stripes: c.o.Stripes, Clock: c.Clock})
					if _, err := old.scan(t.Context(), true); fs.KindOf(err) != fs.KindUnavailable {
						t.Fatalf("the scan of the old leader: %v", err)
					}
				}
				c.Write("/in/b", "x")

				c.deployer()
				c.run()
				c.wantHandled("/in/b 1", "/in/d/a 1")
			})
		})
	}
}
