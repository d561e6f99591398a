package command

import (
	_ "embed"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/command/internal/sandboxinit"
)

// A script must print, write and exit as it does in an interpreter of its own.
func TestWarmStartIsLikeACold(t *testing.T) {
	t.Parallel()
	for name, script := range map[string]string{
		"names":         "import os, sys\nprint(__name__, __file__, sys.argv, sys.orig_argv, sys.path[0], os.getcwd(), sorted(globals()), sys.stdin.read())",
		"an exit code":  "import sys\nprint('buffered', end='')\nsys.exit(3)",
		"a message":     "import sys\nsys.exit('no')",
		"a signal":      "import os\nos.kill(os.getpid(), 15)",
		"an exception":  "import json\ndef f():\n    json.loads('{')\nf()",
		"the end":       "import atexit, gzip, sys, threading\natexit.register(print, 'last')\nf = open(sys.argv[1], 'w')\nf.write('open')\nthreading.Timer(0.01, print, ['late']).start()",
		"a finalizer":   "import json\nclass A:\n    def __del__(self):\n        print('gone')\na = A()",
		"a wrapper":     "import io, sys\nw = io.TextIOWrapper(sys.stdout.buffer)\nw.write('buffered')",
		"an encoding":   "import sys\nsys.stdout.reconfigure(encoding='utf-8')\nprint('ä')",
		"a kept file":   "import json, sys\njson.f = open(sys.argv[1], 'w')\njson.f.write('open')",
		"a plain end":   "import atexit, ctypes\natexit.register(print, 'last')\nprint('first')\nctypes.CDLL(None).printf(b'of C')",
		"a loud import": "import this\nprint('after')",
		"an own module": "import helper\nprint(helper.N)",
		"no module":     "import nothing_like_this",
		"processes": "import multiprocessing\ndef f(x):\n    return 2 * x\nif __name__ == '__main__':\n    for how in 'fork', 'spawn':\n" +
			"        with multiprocessing.get_context(how).Pool(2) as p:\n            print(p.map(f, [1, 2]))",
	} {
		files := map[string]string{"/.function/a.py": script + "\n", "/.function/helper.py": "import json\nN = 1\n"}
		wantLikeCold(t, name, files, "a.py")
	}
}

// wantLikeCold runs Python with some arguments, once cold and twice warm.
func wantLikeCold(t *testing.T, name string, files map[string]string, args ...string) {
	t.Helper()
	outcome := func(w *world, warm bool) string {
		out, exit, err := w.run(python(args[0], warm, append(args[1:], "/out/a", "\xff b")...))
		if err != nil {
			t.Fatal(name, err)
		}
		return strings.Join([]string{out, string(rune('0' + exit.Code)), exit.Signal, w.Files()["/out/a"]}, "|")
	}

	want := outcome(keptWorld(t, files), false)
	w := keptWorld(t, files)
	for range 2 {
		if got := outcome(w, true); got != want {
			t.Errorf("%s: got\n%s\nwant\n%s", name, got, want)
		}
	}
}

func TestWarmModuleIsLikeACold(t *testing.T) {
	t.Parallel()
	const names = "import json, sys\nprint(__name__, __file__, __spec__.name, sys.argv, sys.orig_argv, sys.path[0], sorted(globals()))\n"
	files := map[string]string{
		"/.function/single.py": names, "/.function/fails.py": "import json\njson.loads('{')\n",
		"/.function/tool/__init__.py": "import sys\nprint(sys.argv)\n", "/.function/tool/__main__.py": names,
		"/.function/folder/part.py": names, "/.function/parent.py": "import os\nprint(os.getppid())\n",
	}
	for _, module := range []string{"single", "fails", "tool", "folder.part", "missing", "json.tool"} {
		wantLikeCold(t, module, files, "-u", "-m", module)
	}

	if parent := keptWorld(t, files).ok(python("-m", true, "parent")); parent == "1\n" {
		t.Error("a module starts cold")
	}
}

// A script that looks for other copies of itself must find what it finds after a cold start.
func TestWarmParentIsNoCopyOfItsScript(t *testing.T) {
	t.Parallel()
	const script = `import glob
for at in glob.glob("/proc/[0-9]*/"):
    name, line = open(at + "comm").read(), open(at + "cmdline", "rb").read().replace(b"\0", b" ")
    if "python" in name or b"a.py" in line:
        print(name, line)
`
	wantLikeCold(t, "the processes", map[string]string{"/.function/a.py": script}, "-u", "a.py")
}

func TestWarmStartHasNewRandomNumbers(t *testing.T) {
	t.Parallel()
	w := keptWorld(t, map[string]string{"/.function/a.py": "import os, random\nprint(os.getppid(), random.random())\n"})
	first, second := w.ok(python("a.py", true)), w.ok(python("a.py", true))
	if strings.HasPrefix(first, "1 ") || first == second {
		t.Errorf("it prints %s and %s", first, second)
	}
}

//go:embed testdata/libraries.py
var librariesScript string

// Each module of the list must give the results of a cold start, and new random values.
func TestForkSafeModules(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	w := keptWorld(t, map[string]string{"/.function/a.py": librariesScript})
	modules := sandboxinit.ForkSafe
	const findAll = "import importlib.util, sys; sys.exit(not all(map(importlib.util.find_spec, sys.argv[1:])))"
	if exec.Command(search("python3"), append([]string{"-c", findAll}, modules...)...).Run() != nil {
		t.Skip("needs numpy and other libraries of Python: make programs")
	}

	var want string
	seen := map[string]bool{}
	for _, warm := range []bool{false, true, true} {
		before := w.sleeper()
		w.ok(python("a.py", warm, "/out/a"))
		parts := strings.Split(w.Files()["/out/a"], "\n\n")
		results, random, parent := parts[0], strings.Split(parts[1], "\n"), parts[2]

		if !warm {
			want = results
		}
		if results != want {
			t.Errorf("got\n%s\nwant\n%s", results, want)
		}
		if warm && (parent == "1" || before != w.sleeper()) {
			t.Errorf("the script did not start warm in the kept sandbox: its parent is %s", parent)
		}
		for _, value := range random {
			if seen[value] {
				t.Errorf("a random value repeats: %s", value)
			}
			seen[value] = true
		}
	}

	for _, module := range modules {
		if !strings.Contains("\n"+want, "\n"+module+" ") {
			t.Errorf("testdata/libraries.py does not try %s", module)
		}
	}
}

// installedWorld is a keptWorld whose Python has further libraries, in a folder of the machine. It
// returns that folder, and the command that starts a.py warm.
func installedWorld(t *testing.T, files, libraries map[string]string) (w *world, dir string, spec Spec) {
	t.Helper()
	w = keptWorld(t, files)
	dir = filepath.Join(machineDir(t), "site-packages")
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	for name, source := range libraries {
		replaceFile(t, filepath.Join(dir, name), source)
	}
	w.show(dir)

	spec = python("a.py", true, "argument")
	spec.Env = []string{"PYTHONPATH=" + dir}
	return w, dir, spec
}

// machineDir returns a new folder that is not below /tmp, where it would keep no sandbox.
func machineDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("/var/tmp", "wakefs-test-")
	if err == nil {
		err = os.Chmod(dir, 0o755)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

// show lets programs see a path of the machine.
func (w *world) show(at string) {
	w.t.Helper()
	var err error
	if w.launcher.Policy, err = NewPolicy([]string{"sh", "python3"}, []string{at}); err != nil {
		w.t.Fatal(err)
	}
}

func replaceFile(t *testing.T, name, content string) {
	t.Helper()
	err := os.WriteFile(name+".new", []byte(content), 0o644)
	if err == nil {
		err = os.Rename(name+".new", name)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// importer is a module that remembers which process has imported it.
const importer = "import os\nPID = os.getpid()\n"

func TestWarmParentImportsOnlyItsList(t *testing.T) {
	t.Parallel()
	const script = "import getopt, numpy, unknown, yaml, os\nfrom lib import settings\n" +
		"print([m.PID == os.getpid() for m in (unknown, numpy, yaml, settings)], unknown.ARGS)\n"
	w, _, spec := installedWorld(t,
		map[string]string{"/.function/a.py": script, "/.function/lib/settings.py": importer},
		map[string]string{"numpy.py": importer, "yaml.py": importer, "unknown.py": importer + "import sys\nARGS = sys.argv[1:]\n"})

	for range 2 {
		if got, want := w.ok(spec), "[True, False, True, True] ['argument']\n"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestWarmStartSeesAnUpgradedLibrary(t *testing.T) {
	t.Parallel()
	w, dir, spec := installedWorld(t, map[string]string{"/.function/a.py": "import numpy\nprint(numpy.V)\n"}, nil)
	for _, version := range []string{"1\n", "2\n"} {
		replaceFile(t, filepath.Join(dir, "numpy.py"), "V = "+version)
		if got := w.ok(spec); got != version {
			t.Errorf("got version %s, want %s", got, version)
		}
	}
}

func TestWarmStartGivesWay(t *testing.T) {
	t.Parallel()
	for library, want := range map[string]string{
		"import threading, time\nthreading.Thread(target=time.sleep, args=[1000], daemon=True).start()": "starts a thread",
		"import helper": "its own module helper",
		"N = 1":         "",
	} {
		files := map[string]string{"/.function/a.py": "import numpy\nprint('ran')\n", "/.function/helper.py": ""}
		w, _, spec := installedWorld(t, files, map[string]string{"numpy.py": library + "\n"})

		p, err := w.launcher.Start(&spec, w.call)
		if err != nil {
			t.Fatal(err)
		}
		var out []byte
		for e := p.Next(time.Hour); e.Kind != Ended; e = p.Next(time.Hour) {
			out = append(out, e.Data...)
		}
		_, err = p.Wait()

		notes := strings.Join(p.Notes(), "\n")
		if err != nil || string(out) != "ran\n" || !strings.Contains(notes, want) || strings.Contains(notes, "start warm") != (want != "") {
			t.Errorf("%s: %v, %q\n%s", library, err, out, notes)
		}
	}
}

func TestWarmStartSeesChangedSettings(t *testing.T) {
	t.Parallel()
	const library = "import glob, os\nPID = os.getpid()\n" +
		"SETTINGS = [open(f).read() for f in ['rc'] + sorted(glob.glob(os.path.expanduser('~/.config/styles/*'))) if os.path.exists(f)]\n"
	const script = "import numpy, os\nopen('%d.log' % os.getpid(), 'w')\nprint(numpy.PID, *numpy.SETTINGS)\n"
	files := map[string]string{"/.function/a.py": script, "/.function/rc": "own", "/.function/record": `at "./" "/home/ada/job"`}
	w, _, spec := installedWorld(t, files, map[string]string{"numpy.py": library})
	spec.Terminal.Record = "record"

	var parent string
	for _, step := range []struct{ file, text, want string }{
		{want: "own"},
		{"/state/rc", "copied", "copied"},
		{"/state/rc", "changed", "changed"},
		{"/state/.home/.config/styles/a", "a", "changed a"},
		{"/state/.home/.config/styles/b", "b", "changed a b"},
	} {
		if step.file != "" {
			w.Write(step.file, step.text)
		}
		for _, isRepeated := range []bool{false, true} {
			pid, got, _ := strings.Cut(strings.TrimSpace(w.ok(spec)), " ")
			if got != step.want || (isRepeated && pid != parent) {
				t.Errorf("%+v: got %q from the parent %s, after %s", step, got, pid, parent)
			}
			parent = pid
		}
	}
}
