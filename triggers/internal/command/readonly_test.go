package command

import (
	"os"
	"slices"
	"strings"
	"testing"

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

func TestInstallationsAreNotWatched(t *testing.T) {
	spec := &Spec{
		Terminal: &wake.Terminal{}, File: "/opt/tool/bin/tool", Env: []string{"PATH=/v/bin:/srv/lab/bin", "R_LIBS=/r", "TO_PATH=/srv/to"},
		NodePaths: []string{"/opt/tool", "/v", "/r", "/job/node_modules", "/srv/lab", "/srv/lab/bin", "/srv/to"},
	}
	if got := watchedPaths(spec); !slices.Equal(got, []string{"/srv/lab", "/srv/to"}) {
		t.Errorf("%q", got)
	}
}
