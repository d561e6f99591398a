package command

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/triggers/command/overlay"
	"github.com/wakefs/wakefs/triggers/command/terminal"
	"github.com/wakefs/wakefs/triggers/wake"
)

func TestRefusedWriteIsNotLostAsOnAMachine(t *testing.T) {
	t.Parallel()
	dir := machineDir(t)
	replaceFile(t, dir+"/old", "old")
	w := newWorld(t, map[string]string{"/in/a": "text"}, dir)
	w.call.Version = "f@1"

	for _, tt := range []struct{ script, refused string }{
		{script: `cat $D/old >/in/copy; ls $D; mkdir -p $D; rm -f $D/none; true <>$D/old; echo >/dev/stdout; echo >$D/no/such`},
		{script: `mkdir $D/__pycache__ $D/.locks $D/cache; touch $D/old.lock $D/old-shm; echo >/tmp/a; mv /tmp/a /tmp/b`},
		{script: `cp /in/a $D/`, refused: "/a"},
		{script: `mv /in/a $D/b`, refused: "/b"},
		{script: `cd $D; echo >>old`, refused: "/old"},
		{script: `ln -s $D/old /tmp/link; echo >/tmp/link`, refused: "/old"},
		{script: `echo new 1<>$D/old`, refused: "/old"},
		{script: `mkdir -p $D/sub/sub`, refused: "/sub"},
		{script: `rm -r $D/../${D##*/}/old`, refused: "/old"},
	} {
		spec := w.commandLine("", "set +e; exec 2>/dev/null; "+tt.script+"; true", "/in")
		spec.Env, spec.NodePaths = []string{"D=" + dir}, []string{dir}

		_, _, err := w.run(spec)
		if (err == nil) != (tt.refused == "") || (err != nil && !strings.Contains(err.Error(), `it writes "`+dir+tt.refused+`"`)) {
			t.Errorf("%s: %v", tt.script, err)
		}
	}
	if entries, err := os.ReadDir(dir); err != nil || len(entries) != 1 {
		t.Errorf("the machine's folder has %v, %v", entries, err)
	}
}

// SQLite reads a database in WAL mode only if it finds or can create the log.
func TestDatabaseWithoutItsLogFailsAsOnAMachine(t *testing.T) {
	t.Parallel()
	dir := machineDir(t)
	for _, name := range []string{"idle", "busy", "busy-wal"} {
		replaceFile(t, dir+"/"+name, "")
	}
	w := newWorld(t, nil, dir)
	w.call.Version = "f@1"

	for _, tt := range []struct {
		opens string
		fails bool
	}{{"idle-wal", true}, {"busy-wal", false}, {"none-wal", false}} {
		spec := w.commandLine(`layout "terminal"`, "set +e; exec 2>/dev/null; true <>$D/"+tt.opens+"; true")
		spec.Env, spec.NodePaths = []string{"D=" + dir}, []string{dir}

		_, _, err := w.run(spec)
		if (err != nil) != tt.fails || (err != nil && !strings.Contains(err.Error(), "idle?immutable=1")) {
			t.Errorf("%s: %v", tt.opens, err)
		}
	}
}

// The node reads these files for the program, and must not lend it its own rights or paths.
func TestWatchedPathIsReadAsOnAMachine(t *testing.T) {
	t.Parallel()
	dir, outside := machineDir(t), machineDir(t)
	replaceFile(t, outside+"/a", "outside")
	for i := range 300 {
		replaceFile(t, fmt.Sprint(dir, "/", strings.Repeat("n", 100), i), "")
	}
	if err := errors.Join(os.Symlink(outside+"/a", dir+"/link"), os.WriteFile(dir+"/closed", []byte("closed"), 0o060)); err != nil {
		t.Fatal(err)
	}
	w := newWorld(t, nil, dir)
	w.call.Version = "f@1"

	for _, text := range []string{"first", "other", "the last"} {
		replaceFile(t, dir+"/a", text)
		spec := w.commandLine("", "cd $D; cat a link closed 2>/dev/null || true; ls | wc -l")
		spec.Env, spec.NodePaths = []string{"D=" + dir}, []string{dir}
		if got := w.ok(spec); got != text+"303\n" {
			t.Errorf("it prints %q, and the machine has %q", got, text)
		}
	}
}

func TestInstallationsAreNotWatched(t *testing.T) {
	spec := &Spec{
		Terminal: &wake.Terminal{}, File: "/opt/tool/bin/tool", Env: []string{"PATH=/v/bin:/srv/lab/bin", "R_LIBS=/r", "TO_PATH=/srv/to"},
		NodePaths: []string{"/opt/tool", "/v", "/r", "/job/node_modules", "/srv/lab", "/srv/lab/bin", "/srv/to"},
	}
	record := &terminal.Record{Machine: []string{"/opt/lab", "/usr/share/lab", "/usr/share/lab/sub"}}
	got := watchedPaths(spec, &typed{Terminal: &overlay.Terminal{Record: record}})
	if !slices.Equal(got, []string{"/srv/lab", "/srv/to", "/usr/share/lab"}) {
		t.Errorf("%q", got)
	}
}

// The judge is the machine's kernel, which holds this test's locks.
func TestLocksReachTheMachineAsOnAMachine(t *testing.T) {
	t.Parallel()
	dir := machineDir(t)
	replaceFile(t, dir+"/a", "old")
	file, err := os.OpenFile(dir+"/a", os.O_RDWR, 0)
	if err == nil {
		defer file.Close()
		err = errors.Join(unix.Flock(int(file.Fd()), unix.LOCK_EX),
			unix.FcntlFlock(file.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_WRLCK}))
	}
	if err != nil {
		t.Fatal(err)
	}

	// The script has the old content in its cache when it asks for the lock.
	w := newWorld(t, nil, dir)
	spec := w.commandLine("", `exec 8<$D/a 9<$D/a; head -c 1 <&8 >/dev/null
		flock -ns 9 && exit 1; flock -s -w 0.05 9 && exit 2; $SELF act share $D/a >/dev/null && exit 3
		echo waits; flock -s 9; cat <&9; $SELF act share $D/a`)
	self, _ := w.launcher.Policy.Find("self")
	spec.Env, spec.NodePaths, spec.Combined = []string{"D=" + dir, "SELF=" + self}, []string{dir}, true
	p, err := w.launcher.Start(&spec, w.call)
	if err != nil {
		t.Fatal(err)
	}

	var out string
	for e := p.Next(time.Hour); e.Kind != Ended; e = p.Next(time.Hour) {
		out += string(e.Data)
		if out == "waits\n" {
			_, err := file.WriteAt([]byte("new"), 0)
			err = errors.Join(err, unix.FcntlFlock(file.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_UNLCK}))
			if err := errors.Join(err, unix.Flock(int(file.Fd()), unix.LOCK_UN)); err != nil {
				t.Fatal(err)
			}
		}
	}
	if exit, err := p.Wait(); err != nil || exit.Code != 0 || out != "waits\nnew" {
		t.Errorf("%+v, %v, after %q", exit, err, out)
	}
}
