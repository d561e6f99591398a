package deploy

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/dispatch"
	"github.com/wakefs/wakefs/triggers/internal/testcluster"
	"github.com/wakefs/wakefs/triggers/script"
)

func (c *cluster) renameWithValues(from, to string) {
	c.T.Helper()
	c.change(func(w testcluster.World) error {
		return errors.Join(w.Rename(Dir+"/"+from+".go", Dir+"/"+to+".go"), w.Rename(Dir+"/"+from+".params", Dir+"/"+to+".params"))
	})
}

// Each step has a new deployer, as after a restart or an election.
func TestRenameKeepsVersions(t *testing.T) {
	c, _ := configured(t)
	saved, _ := c.versions("f")
	back, err := Rollback(new(c.registered()["f"]), saved[1], []byte(configurableScript), c.Clock())
	must(t, err)
	c.Do(&fs.PutTrigger{Trigger: back})

	for _, names := range [][2]string{{"f", "g"}, {"g", "h"}, {"h", "f"}} {
		name := names[1]
		c.renameWithValues(names[0], name)
		for range 2 {
			c.settle(c.idleDeployer())
			c.wantRule(name, "/default/*", "")
		}

		want := []string{
			script.VersionOf(map[string]string{name + ".go": configurableScript, name + ".params": "In: /mine\n"}),
			script.VersionOf(map[string]string{name + ".go": configurableScript}),
		}
		if order, live := c.versions(name); !slices.Equal(order, want) || live != want[1] || len(c.registered()) != 1 {
			t.Fatalf("%s has %.8s live of %.8s, want %.8s", name, live, order, want)
		}
	}

	c.Write(Dir+"/f.params", "In: /later\n")
	c.renameWithValues("f", "g")
	c.settle(c.idleDeployer())
	c.wantRule("g", "/later/*", "")
}

var statefulScript = "//wake:every 24h\n" + strings.Replace(quietScript, "/**", "${State}/*", 1) +
	"\n//wake:param folder\nvar State = \"/state/${function}\"\n"

func TestRenameKeepsStateAndInterval(t *testing.T) {
	c := newClusterWith(t, new(recordingPool))
	d := c.idleDeployer()
	c.Write(Dir+"/f.go", statefulScript)
	c.settle(d)
	began := c.registered()["f"].Deployed
	c.Write("/state/f/count", "7")
	c.Write("/state/g/count", "of another")

	c.move(Dir+"/f.go", Dir+"/g.go")
	c.settle(d)
	if g := c.registered()["g"]; g.Version != "" || !strings.Contains(g.Refused, "/state/f, and cannot move to /state/g") {
		t.Fatalf("registered: %+v", g)
	}

	c.move(Dir+"/g.go", Dir+"/f.go")
	c.settle(d)
	c.remove("/state/g/count")
	c.move(Dir+"/f.go", Dir+"/g.go")
	c.settle(d)
	c.change(func(w testcluster.World) error {
		if count, err := w.ReadText("/state/g/count"); count != "7" || w.Exists("/state/f") {
			t.Errorf("its state has %q: %v", count, err)
		}
		return w.MkdirAll("/done")
	})
	c.wantWaiting("g", "/state/g/count")
	if g := c.registered()["g"]; registry.SchedulePosition(&g) != began || len(c.registered()) != 1 {
		t.Errorf("the interval has begun at %d; registered: %+v", began, c.registered())
	}
}

// A leader fails between the two parts of a rename, and the script is renamed again.
func TestInterruptedRenameIsFinished(t *testing.T) {
	for _, last := range []string{"g", "a", "z"} {
		c := newClusterWith(t, new(recordingPool))
		c.save(c.idleDeployer(), "f", 0)
		c.Write("/first", "x")

		ended, heir := c.registered()["f"], c.registered()["f"]
		ended.On = nil
		heir.Name, heir.Version = "g", script.VersionOf(map[string]string{"g.go": quietScript})
		c.move(Dir+"/f.go", Dir+"/g.go")
		c.Do(&fs.PutTrigger{Trigger: heir, Source: []byte(quietScript)}, &fs.PutTrigger{Trigger: ended})
		c.Write("/second", "x")
		if dispatch.RuleOf(new(c.registered()["f"])).Concurrency != 0 {
			t.Error("the former name may run, and drop its events")
		}
		if last != "g" {
			c.move(Dir+"/g.go", Dir+"/"+last+".go")
		}

		c.settle(c.idleDeployer())
		c.wantWaiting(last, "/first", "/second")
		if all := c.registered(); len(all) != 1 {
			t.Errorf("registered: %+v", all)
		}
	}
}
