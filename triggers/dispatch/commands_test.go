package dispatch

import (
	"errors"
	"fmt"
	iofs "io/fs"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/internal/testcluster"
	"github.com/wakefs/wakefs/triggers/run"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker"
)

// python returns a cluster, and a function that runs Python on it in one call. It returns the log
// entry, whose output is Python's.
func python(t *testing.T, source string) (*cluster, func(args string) funcapi.Entry) {
	t.Helper()
	testkit.NeedFUSE(t)
	programs, err := worker.AllowPrograms([]string{"python3"}, nil)
	must(t, err)
	pool := worker.NewPool(worker.Options{Programs: programs})
	t.Cleanup(func() { _ = pool.Close() })
	if st := pool.ProgramStatus(); len(st.Missing) > 0 {
		t.Skip("needs Python: make programs")
	}
	c := newClusterWith(t, pool)
	prog, err := script.Compile("f", map[string]string{"f.go": fmt.Sprintf(`//wake:on arrive /never
//wake:allow run python3
//wake:publish /
package main

import (
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

func Handle(c *wake.Context, e wake.Event) error {
	return c.Command("python3", append([]string{"-c", %q}, strings.Fields(e.Path)...)...).Run()
}
`, source)})
	must(t, err)
	return c, func(args string) funcapi.Entry {
		t.Helper()
		st, err := c.Disks[1].Status(t.Context()) // or a slow test would lose its disk
		must(t, err)
		_, err = c.Meta.ReportStatus(t.Context(), []fs.ServerStatus{st})
		must(t, err)
		_, err = c.Meta.KeepAlive(t.Context(), nil)
		must(t, err)
		e, err := run.Try(t.Context(), c.Meta, c.Files.Stripes(), pool, c.Clock, prog, fs.Event{Path: args})
		if err != nil {
			t.Fatalf("%v\n%s", err, e.Output)
		}
		return e
	}
}

// Random operations give the same results and leave the same files as on the local disk. Each call
// begins by listing what the previous one has committed.
func TestProgramAsOnLocalDisk(t *testing.T) {
	testkit.Slow(t)
	source, err := os.ReadFile("testdata/random_operations.py")
	must(t, err)
	c, run := python(t, string(source))
	c.Write("/dir/a", "")
	local, r := t.TempDir(), testkit.Rand(t)
	must(t, os.WriteFile(local+"/a", nil, 0o644))
	for range 6 {
		seed := fmt.Sprint(r.Uint32())
		want, err := exec.Command("/usr/bin/python3", "-c", string(source), local, seed).CombinedOutput()
		if err != nil {
			t.Fatalf("%v\n%s", err, want)
		}
		got := strings.Split(run("/dir "+seed).Output, "\n")
		for i, line := range strings.Split(string(want), "\n") {
			if i >= len(got) || got[i] != line {
				t.Fatalf("seed %s: after\n%s\nwant %s", seed, strings.Join(got[max(0, i-20):min(i+1, len(got))], "\n"), line)
			}
		}
	}
}

func TestJournalsWakeNothing(t *testing.T) {
	testkit.Slow(t)
	c, run := python(t, `import sqlite3, sys
db = sqlite3.connect(sys.argv[1], isolation_level=None)
db.execute("create table if not exists t(a)")
for i in range(100): db.execute("insert into t values(?)", [i])
print(*db.execute("pragma integrity_check"), *db.execute("select count(*) from t"))`)
	c.Do(&fs.PutTrigger{Source: []byte("x"), Trigger: fs.Trigger{
		Name: "watcher", Version: "1", On: []fs.Match{{Events: fs.EventArrive | fs.EventRemove, Globs: []string{"/db/**"}}},
	}})
	for i, want := range []string{"('ok',) (100,)\n", "('ok',) (200,)\n"} {
		e := run("/db/x.db")
		if e.Output != want || len(e.Effects) > 3 {
			t.Errorf("%s%q", e.Output, e.Effects)
		}
		must(t, c.Meta.Sync(t.Context()))
		if events, err := c.Meta.Waiting(t.Context(), "watcher", 0, 1000, false); err != nil || len(events) != i+1 {
			t.Errorf("%d events after %d calls: %v", len(events), i+1, err)
		}
	}
}

func TestOpenChecksPermissions(t *testing.T) {
	c := newCluster(t)
	c.AsRoot(func(w testcluster.World, _ *host.Host) {
		w.MakeFile("/closed", 0, 0, 0o600)
		w.MakeFile("/readable", 0, 0, 0o644)
		w.MakeFile("/letterbox", 0, 0, 0o622)
	})
	_, h := c.WorldOf(fs.Cred{UID: ada, GID: ada})
	for name, may := range map[string]wake.OpenFlag{"/closed": 0, "/readable": wake.OpenRead, "/letterbox": wake.OpenWrite} {
		for _, flag := range []wake.OpenFlag{wake.OpenRead, wake.OpenWrite} {
			_, _, err := h.Open(name, flag, 0)
			if flag == may && err != nil || flag != may && !errors.Is(err, iofs.ErrPermission) {
				t.Errorf("opening %s with %d: %v", name, flag, err)
			}
		}
	}
}

func TestDefaultACLOverridesUmask(t *testing.T) {
	c, run := python(t, `import os, sys
os.umask(0o027)
for d in sys.argv[1:]:
    open(d + "/f", "w").close()
    os.close(os.open(d + "/r", os.O_CREAT | os.O_WRONLY, 0o466))
    os.mkdir(d + "/d")`)
	c.AsRoot(func(w testcluster.World, _ *host.Host) {
		must(t, errors.Join(w.MkdirAll("/plain"), w.MkdirAll("/team"), w.SetXattr("/team", acl.Default, testcluster.ACLOf(7, 7, 7, 0))))
	})
	run("/plain /team")
	for name, want := range map[string]uint32{
		"/plain/f": 0o640, "/plain/r": 0o440, "/plain/d": 0o750, "/team/f": 0o660, "/team/r": 0o460, "/team/d": 0o770,
	} {
		a, err := c.Files.Resolve(t.Context(), name, true)
		if err != nil || a.Mode&fs.ModePerm != want {
			t.Errorf("%s has mode %o, want %o; %v", name, a.Mode, want, err)
		}
	}
}
