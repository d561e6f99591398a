package deploy

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/internal/testcluster"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/script"
)

var configurableScript = strings.Replace(quietScript, "/**", "${In}/*", 1) + "\n//wake:param folder\nvar In = \"/default\"\n"

// registered returns the registrations by name.
func (c *cluster) registered() map[string]fs.Trigger {
	c.T.Helper()
	list, err := c.Meta.Triggers(c.T.Context())
	must(c.T, err)
	byName := make(map[string]fs.Trigger)
	for _, t := range list {
		byName[t.Name] = t
	}
	return byName
}

// wantRule checks the glob of a live function, and a part of why its script is refused.
func (c *cluster) wantRule(name, glob, refused string) {
	c.T.Helper()
	t := c.registered()[name]
	live := len(t.On) == 1 && slices.Equal(t.On[0].Globs, []string{glob})
	if !live || !strings.Contains(t.Refused, refused) || refused == "" && t.Refused != "" {
		c.T.Fatalf("%s has the rules %v, and is refused with %q; want %s and %q", name, t.On, t.Refused, glob, refused)
	}
}

// configured returns a cluster in which f has run with its default, and now has the value /mine.
func configured(t *testing.T) (*cluster, *Deployer) {
	c := newClusterWith(t, new(recordingPool))
	d := c.idleDeployer()
	c.Write(Dir+"/f.go", configurableScript)
	c.settle(d)
	c.wantRule("f", "/default/*", "")
	c.Write(Dir+"/f.params", "In: /mine\n")
	c.settle(d)
	c.wantRule("f", "/mine/*", "")
	return c, d
}

func (c *cluster) change(do func(w testcluster.World) error) {
	c.T.Helper()
	c.AsRoot(func(w testcluster.World, _ *host.Host) { must(c.T, do(w)) })
	c.Files.Changed(fs.Change{})
}

func TestMissingValuesAreRefused(t *testing.T) {
	for _, lose := range []func(w testcluster.World) error{
		func(w testcluster.World) error { return w.Truncate(Dir+"/f.params", 0) },
		func(w testcluster.World) error { return w.Rename(Dir+"/f.params", Dir+"/f.params~") },
	} {
		c, d := configured(t)
		c.change(lose)
		for _, d := range []*Deployer{d, c.idleDeployer()} {
			c.settle(d)
			c.wantRule("f", "/mine/*", "/triggers/f.params is missing or empty")
		}
		c.Write(Dir+"/f.params", "In: /mine\n")
		c.settle(d)
		c.wantRule("f", "/mine/*", "")
		c.Write(Dir+"/f.params", "# none\n")
		c.settle(d)
		c.wantRule("f", "/default/*", "")
	}
}

// An earlier version comes back although no file is newer than the live one, as after a rollback.
func TestRemovedFileGoesLive(t *testing.T) {
	c := newClusterWith(t, new(recordingPool))
	d := c.idleDeployer()
	c.Write(Dir+"/f/f.go", quietScript)
	c.settle(d)
	first := c.registered()["f"].Version
	c.Write(Dir+"/f/more.go", "package main\n")
	c.settle(d)
	second := c.registered()["f"].Version
	c.change(func(w testcluster.World) error { return w.Remove(Dir + "/f/more.go") })
	c.settle(c.idleDeployer())
	if now := c.registered()["f"].Version; first == second || now != first {
		t.Errorf("the versions are %.8s, %.8s and %.8s", first, second, now)
	}
}

func TestRolledBackValuesOutlastRestart(t *testing.T) {
	c, _ := configured(t)
	spec, err := script.Parse("f", map[string]string{"f.go": configurableScript})
	must(t, err)
	back, err := Rollback(new(c.registered()["f"]), spec.Version, []byte(configurableScript), c.Clock())
	must(t, err)
	c.Do(&fs.PutTrigger{Trigger: back})
	c.Write(Dir+"/neighbor.go", quietScript)
	c.settle(c.idleDeployer())
	c.wantRule("f", "/default/*", "")
}

func TestScriptRenamedWithoutValues(t *testing.T) {
	c, d := configured(t)
	c.Write("/mine/waits", "x")
	c.change(func(w testcluster.World) error { return w.Rename(Dir+"/f.go", Dir+"/g.go") })
	for _, d := range []*Deployer{d, d, c.idleDeployer()} {
		c.settle(d)
		c.wantRule("f", "/mine/*", "move them to /triggers/g.params")
		if len(c.registered()) != 1 {
			t.Fatalf("registered: %v", c.registered())
		}
	}
	c.change(func(w testcluster.World) error { return w.Rename(Dir+"/f.params", Dir+"/g.params") })
	c.settle(d)
	c.wantRule("g", "/mine/*", "")
	if paths, _ := c.waitingFor("g"); len(c.registered()) != 1 || !slices.Equal(paths, []string{"/mine/waits"}) {
		t.Errorf("waiting: %q; registered: %v", paths, c.registered())
	}
}

// Whoever controls a function's values or files controls the function.
func TestOtherFilesAreJudgedLikeScripts(t *testing.T) {
	for want, change := range map[string]func(w testcluster.World) error{
		"must have the same owner": func(w testcluster.World) error { return w.Chown(Dir+"/f.params", ada, ada) },
		"every user may write":     func(w testcluster.World) error { return w.Chmod(Dir+"/lib/run.sh", 0o666) },
		"could have put it there": func(w testcluster.World) error {
			return errors.Join(w.Chown(Dir+"/f.go", bob, bob), w.Chown(Dir+"/lib", ada, ada))
		},
		"may not read": func(w testcluster.World) error {
			return errors.Join(w.Chown(Dir+"/f.go", bob, bob), w.Chmod(Dir+"/lib/run.sh", 0o600))
		},
	} {
		c, d := configured(t)
		c.Write(Dir+"/lib/run.sh", "true")
		c.Write(Dir+"/f.go", "//wake:files lib/*\n"+configurableScript)
		c.settle(d)
		c.change(change)
		c.settle(d)
		c.wantRule("f", "/mine/*", want)
	}
}

func TestRemoval(t *testing.T) {
	c := newCluster(t)
	declaring := "//wake:files lib/**\n" + configurableScript
	before := map[string]string{
		"f.go": declaring, "f.params": "", "lib/shared": "",
		"a/a.go": declaring, "a/b.go": "", "a/a.params": "", "a/a.lock": "", "a/lib/x/y": "",
		"b/b.go": declaring, "b/lib/x": "", "b/lib/nested.go": "", "b/notes": "",
	}
	for name, text := range before {
		c.Write(Dir+"/"+name, text)
	}
	for _, main := range []string{"f.go", "a/a.go", "b/b.go"} {
		ops, err := Removal(t.Context(), c.Files, Dir+"/"+main)
		must(t, err)
		_, err = c.Meta.Propose(t.Context(), &fs.Tx{Time: c.Clock(), Ops: ops}, fs.Committed)
		must(t, err)
	}
	w, _ := c.WorldOf(fs.Cred{})
	maps.DeleteFunc(before, func(name, _ string) bool { return !w.Exists(Dir + "/" + name) })
	left := slices.Sorted(maps.Keys(before))
	if !slices.Equal(left, []string{"b/lib/nested.go", "b/notes", "lib/shared"}) || w.Exists(Dir+"/a") {
		t.Errorf("left: %q", left)
	}
}

// An undo of `wakefs function remove` brings back the very file that the deployer has seen.
func TestRemovedFunctionComesBack(t *testing.T) {
	c, d := configured(t)
	c.change(func(w testcluster.World) error { return w.Rename(Dir+"/f.go", "/trash") })
	c.Do(&fs.DropTrigger{Name: "f"})
	c.settle(d)
	c.change(func(w testcluster.World) error { return w.Rename("/trash", Dir+"/f.go") })
	c.settle(d)
	c.wantRule("f", "/mine/*", "")
}
