package deploy

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/dispatch"
	"github.com/wakefs/wakefs/triggers/internal/testcluster"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/script"
)

func (c *cluster) remove(paths ...string) {
	c.T.Helper()
	for _, p := range paths {
		c.change(func(w testcluster.World) error { return w.Remove(p) })
	}
}

func (c *cluster) move(from, to string) {
	c.T.Helper()
	c.change(func(w testcluster.World) error { return w.Rename(from, to) })
}

func (c *cluster) wantWaiting(name string, want ...string) {
	c.T.Helper()
	paths, _ := c.waitingFor(name)
	if !slices.Equal(paths, want) {
		c.T.Fatalf("waiting for %s: %q, want %q", name, paths, want)
	}
}

// Each step has a new deployer, as after a restart or an election.
func TestMissingFunctionKeepsEverything(t *testing.T) {
	c, _ := configured(t)
	c.Do(&fs.SetTrigger{Name: "f", Disabled: true})
	c.Write("/mine/before", "x")
	c.remove(Dir+"/f.go", Dir+"/f.params")
	c.settle(c.idleDeployer())
	c.Write("/mine/meanwhile", "x")
	c.Write(Dir+"/f.go", configurableScript+"// edited\n")
	c.settle(c.idleDeployer())
	c.wantRule("f", "/mine/*", "f.params is missing")
	c.Write(Dir+"/f.params", "In: /mine\n")
	c.settle(c.idleDeployer())

	c.wantRule("f", "/mine/*", "")
	c.wantWaiting("f", "/mine/before", "/mine/meanwhile")
	versions, _ := c.versions("f")
	if f := c.registered()["f"]; !f.Disabled || len(versions) != 3 {
		t.Errorf("disabled: %v; versions: %q", f.Disabled, versions)
	}
}

func TestMissingFunctionDoesNotExpire(t *testing.T) {
	testkit.Slow(t)
	testkit.Simulate(t, func(t *testing.T) {
		c := newClusterWith(t, new(recordingPool))
		defer c.deployer()()
		c.Write(Dir+"/f.go", quietScript)
		time.Sleep(time.Second)
		c.remove(Dir + "/f.go")
		time.Sleep(time.Second)
		c.Write("/in", "x")
		time.Sleep(25 * time.Hour)
		c.Write(Dir+"/other.go", quietScript) // causes a scan
		time.Sleep(time.Second)

		c.wantWaiting("f", "/in")
		if f := c.registered()["f"]; !registry.IsMissing(&f) {
			t.Errorf("registered: %+v", f)
		}
	})
}

// The script may have been removed because it does harm, so a refused one does not revive it.
func TestMissingFunctionRunsOnlyWithItsScript(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newClusterWith(t, new(recordingPool))
		d := c.idleDeployer()
		c.save(d, "f", 0)
		c.remove(Dir + "/f.go")
		c.settle(d)
		c.Write("/in", "x")
		c.run()
		defer c.Stop()
		for _, text := range []string{"", "<<<<<<< HEAD"} {
			c.Write(Dir+"/f.go", text)
			c.settle(d)
			time.Sleep(5 * time.Second)
			c.wantWaiting("f", "/in")
		}
		c.save(d, "f", 0)
		c.Until("the event is handled", c.Ended("f", 1))
	})
}

func TestMissingFunctionStaysItsOwners(t *testing.T) {
	for _, other := range []uint32{bob, 0} {
		c := newClusterWith(t, new(recordingPool))
		d := c.idleDeployer()
		c.save(d, "f", ada)
		c.Write("/in", "x")
		before := c.registered()["f"]
		c.remove(Dir + "/f.go")
		c.settle(d)
		c.save(d, "f", other)
		f := c.registered()["f"]
		if f.Owner.UID != ada || f.Source != before.Source || dispatch.RuleOf(&f).Concurrency != 0 {
			t.Fatalf("after a save by user %d: %+v", other, f)
		}
		c.save(d, "f", ada)
		c.wantRule("f", "/**", "")
		c.wantWaiting("f", "/in")
	}
}

func TestRollbackOutlastsAbsence(t *testing.T) {
	c, d := configured(t)
	spec, err := script.Parse("f", map[string]string{"f.go": configurableScript})
	must(t, err)
	back, err := Rollback(new(c.registered()["f"]), spec.Version, []byte(configurableScript), c.Clock())
	must(t, err)
	c.Do(&fs.PutTrigger{Trigger: back})
	c.move(Dir, "/aside")
	c.settle(d)
	c.move("/aside", Dir)
	c.settle(d)
	c.wantRule("f", "/default/*", "")
}

func TestScriptRenamedWhileRefused(t *testing.T) {
	c := newClusterWith(t, new(recordingPool))
	d := c.idleDeployer()
	c.save(d, "f", 0)
	c.Write("/in", "x")
	c.move(Dir+"/f.go", Dir+"/g.go")
	c.change(func(w testcluster.World) error { return w.Chmod(Dir+"/g.go", 0o666) })
	c.settle(d)
	c.change(func(w testcluster.World) error { return w.Chmod(Dir+"/g.go", 0o644) })
	c.settle(d)
	c.wantWaiting("g", "/in")
	c.wantWaiting("", "/in")
}

func TestRenameGivesNoHiddenEventsAway(t *testing.T) {
	c := newClusterWith(t, new(recordingPool))
	d := c.idleDeployer()
	c.save(d, "f", 0)
	c.AsRoot(func(w testcluster.World, _ *host.Host) { w.Homes() })
	c.change(func(w testcluster.World) error {
		return errors.Join(w.MkdirAll(Dir+"/ada"), w.Chown(Dir+"/ada", ada, ada))
	})
	c.move(Dir+"/f.go", Dir+"/ada/f.go")
	c.settle(d)
	c.wantWaiting("ada.f", "/ada/own")
}
