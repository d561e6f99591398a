package command

import (
	"fmt"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
)

func TestFoldersHaveTheirPathsAsOnAMachine(t *testing.T) {
	t.Parallel()
	const inHome = `at "./" "/home/ada/job"
at "~/" "/home/ada"
layout "terminal"
link "~/job" "/.function"
link "~/mnt" "/"
link "./inbox" "/home/ada/mnt/in"`
	const inMount = `at "./" "/home/ada/mnt/in"` + "\n"
	mount := []wake.Volume{{Path: "/home/ada/mnt", Folder: "/", Direct: true}, {Path: "/srv/in", Folder: "/in"}}
	binds := []wake.Volume{{Path: "/data/a", Folder: "/in", Direct: true}, {Path: "/data/b", Folder: "/out", Direct: true}}
	inTmp := []wake.Volume{{Path: "/tmp/x/mnt", Folder: "/", Direct: true}}

	for _, tt := range []struct {
		record       string
		volumes      []wake.Volume
		script, want string
	}{
		{inHome, mount, "cp inbox/a ~/mnt/out/; echo ~ $PWD; pwd -P", "/home/ada /home/ada/job /home/ada/job"},
		{inHome, mount, "cp /srv/in/a ../mnt/out; realpath inbox/a /srv/in /in", "/home/ada/mnt/in/a /home/ada/mnt/in /home/ada/mnt/in"},
		{inHome, mount, "ls /out/b 2>&- || mv inbox/a ~/mnt/out/b; mv /out/b /out/a; ls inbox/; ls ~/mnt/out", "a"},
		{"", binds, "cp /data/a/a /data/b; realpath /in/a /out/a", "/data/a/a /data/b/a"},
		{"", inTmp, "cp /tmp/x/mnt/in/a /tmp/x/mnt/out", ""},
		{inMount + `pinned "own.sh"`, mount, "cp a ../out; sh own.sh; pwd -P", "own /home/ada/mnt/in"},
		{inMount, mount, "cp a ../out; ls", "a"},
	} {
		w := newWorld(t, map[string]string{"/in/a": "text", wake.FilesDir + "/own.sh": "echo own"})
		if strings.Contains(tt.script, "own.sh") {
			w.Write("/in/own.sh", "echo sent")
		}
		spec := w.commandLine(tt.record, tt.script)
		spec.Paths, spec.Results, spec.Terminal.Volumes = []string{"/in", "/out"}, "/out", tt.volumes

		if got := strings.Join(strings.Fields(w.ok(spec)), " "); got != tt.want || w.Files()["/out/a"] != "text" {
			t.Errorf("%s\nprints %q, and leaves %q", tt.script, got, w.Files())
		}
	}
}

func TestSentModuleInTheCurrentFolderIsNotRead(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"json.py", "json/__init__.py"} {
		w := newWorld(t, map[string]string{"/in/" + name: "sent"})
		spec := w.commandLine(`at "./" "/mnt/in"`, "cat "+name+" || true")
		spec.Paths, spec.Terminal.Volumes = []string{"/in"}, []wake.Volume{{Path: "/mnt", Folder: "/", Direct: true}}
		if out, _, err := w.run(spec); !strings.Contains(fmt.Sprint(err), "a sender may have chosen") {
			t.Errorf("%s: %q, %v", name, out, err)
		}
	}
}
