package command

import (
	"maps"
	"strings"
	"testing"
	"time"
)

// A script must print, write and exit as it does in an interpreter of its own.
func TestWarmStartIsLikeACold(t *testing.T) {
	t.Parallel()
	for name, script := range map[string]string{
		"names":         "import os, sys\nprint(__name__, __file__, sys.argv, sys.path[0], os.getcwd(), sorted(globals()), sys.stdin.read())",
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
		outcome := func(w *world, warm bool) string {
			out, exit, err := w.run(python("a.py", warm, "/out/a", "\xff b"))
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
}

func TestWarmStartHasNewRandomNumbers(t *testing.T) {
	t.Parallel()
	w := keptWorld(t, map[string]string{"/.function/a.py": "import os, random\nprint(os.getppid(), random.random())\n"})
	first, second := w.ok(python("a.py", true)), w.ok(python("a.py", true))
	if strings.HasPrefix(first, "1 ") || first == second {
		t.Errorf("it prints %s and %s", first, second)
	}
}

func TestWarmStartGivesWay(t *testing.T) {
	t.Parallel()
	for library, want := range map[string]string{
		"import threading, time\nthreading.Thread(target=time.sleep, args=[1000], daemon=True).start()": "starts a thread",
		"import subprocess\np = subprocess.Popen(['sleep', '1000'])":                                    "starts a process",
		"f = open('/usr/bin/env')":           "keeps /usr/bin/env open",
		"import mmap\nm = mmap.mmap(-1, 10)": "maps",
		"N = 1":                              "",
	} {
		files := map[string]string{"/.function/a.py": "import library\nprint('ran')\n", "/libs/library.py": library + "\n"}
		w := keptWorld(t, maps.Clone(files))
		spec := python("a.py", true)
		spec.Env, spec.Paths = []string{"PYTHONPATH=/libs"}, []string{"/libs"}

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
		if err != nil || string(out) != "ran\n" || !strings.Contains(notes, want) || strings.Contains(notes, "--warm") != (want != "") {
			t.Errorf("%s: %v, %q\n%s", library, err, out, notes)
		}
	}
}
