package wrap

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/command/terminal"
	"github.com/wakefs/wakefs/triggers/script"
)

// project makes a directory with files the working directory of a plain terminal, and returns it.
func project(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		at := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(at), 0o755), os.WriteFile(at, []byte(text), 0o755)); err != nil {
			t.Fatal(err)
		}
	}

	t.Chdir(dir)
	t.Setenv("PATH", "/usr/bin:/bin")
	t.Setenv("HOME", dir)
	for _, name := range []string{"VIRTUAL_ENV", "CONDA_PREFIX", "LD_LIBRARY_PATH", "PYTHONPATH", "NODE_PATH"} {
		t.Setenv(name, "")
	}
	return dir
}

func options(command ...string) Options {
	return Options{Name: "f", Line: ShellLine(command), Command: command, In: "/in", Out: "/out", Match: "*", Concurrency: 1}
}

func compiled(t *testing.T, o Options) *Function {
	t.Helper()
	f, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := script.Compile("f", f.Files); err != nil {
		t.Fatalf("%v\n%s", err, f.Files["f.go"])
	}
	return f
}

// wrapped writes files, and returns the function around the one called main.
func wrapped(t *testing.T, main string, files map[string]string) *Function {
	t.Helper()
	o := options()
	o.Script = filepath.Join(project(t, files), main)
	return compiled(t, o)
}

func TestNeighbors(t *testing.T) {
	f := wrapped(t, "job.py", map[string]string{
		"job.py": `#!/usr/bin/env python3
# usage: job.py sample.csv out/
import sys, helper
from parts.table import read
out = sys.argv[2]
rates = open("rates [2024].csv")
logo, keys, big = Path(__file__).parent / "logo.png", open(".env"), open("big.txt")
pages = glob("*.tmpl") + glob(out + "/*.html")
`,
		"helper.py": "open('templates/a')", "templates/a": "", "parts/table.py": "", "parts/__pycache__/x.pyc": "\xff",
		"rates [2024].csv": "", "page.tmpl": "", "logo.png": "\xff", ".env": "", "big.txt": strings.Repeat("x", 1<<20),
		"sample.csv": "", "out/old.html": "", "index.html": "", "bin/x": "", "other-job.py": "", "job.toml": "",
	})

	want := []string{
		"f.go", "f.terminal", "f.terminal-names",
		"helper.py", "job.py", "job.toml", "page.tmpl", "parts/table.py", "rates [2024].csv", "templates/a",
	}
	if got := slices.Sorted(maps.Keys(f.Files)); !slices.Equal(got, want) {
		t.Errorf("files %q", got)
	}
	for kind, want := range map[terminal.Kind]string{
		terminal.Copy:    "./.env ./logo.png",
		terminal.LeftOut: "./big.txt ./bin/x ./index.html ./other-job.py ./out/old.html ./sample.csv",
	} {
		if got := recorded(t, f, kind); got != want {
			t.Errorf("%s: %s", kind, got)
		}
	}
	if !slices.Equal(f.TooLarge, []string{"big.txt"}) || f.Warnings != nil {
		t.Errorf("too large are %q, with the warnings %q", f.TooLarge, f.Warnings)
	}
}

// recorded returns the paths of one kind in a function's record.
func recorded(t *testing.T, f *Function, kind terminal.Kind) string {
	t.Helper()
	r, err := terminal.Parse(f.Files[f.Record] + f.Files[namesFile("f")])
	if err != nil {
		t.Fatal(err)
	}

	var paths []string
	for _, e := range r.Entries {
		if e.Kind == kind {
			paths = append(paths, e.Path)
		}
	}
	return strings.Join(paths, " ")
}

func TestInterpreter(t *testing.T) {
	for _, tt := range []struct{ name, text, command, allowed string }{
		{"a.py", "print(1)", "python3 ./a.py {file}", "python3"},
		{"a", "#!/bin/bash -eu\r\n", "bash -eu ./a {file}", "bash"},
		{"a b.sh", "#!/usr/bin/env -S perl -w\n", "perl -w './a b.sh' {file}", "perl"},
		{"a.py", "#!/opt/v/bin/python\n", "python ./a.py {file}", "python=/opt/v/bin/python\n//wake:allow path /opt/v\n"},
	} {
		f := wrapped(t, tt.name, map[string]string{tt.name: tt.text})
		if ShellLine(f.Command) != tt.command || !strings.Contains(f.Files["f.go"], "//wake:allow run "+tt.allowed) {
			t.Errorf("%q gives\n%s", tt.text, f.Files["f.go"])
		}
	}
}

func TestPrintedIsTheResultOfAScriptWithOneArgument(t *testing.T) {
	for text, want := range map[string]string{
		"print(open(sys.argv[1]).read())": ".txt",
		"# usage: $1 $2\nwc $1":           ".txt", "a, b = sys.argv[1:3]": "", "_, a, b = sys.argv": "", "open(sys.argv[2])": "",
		"import argparse": "", `cp "$1" "${2:-.}"`: "",
	} {
		if f := wrapped(t, "a.py", map[string]string{"a.py": text}); f.Printed != want {
			t.Errorf("%q: %q", text, f.Printed)
		}
	}
}

func TestOptionForResults(t *testing.T) {
	for text, want := range map[string]string{
		`p.add_argument("-o", "--outdir")`: `"--outdir", `, `p.add_argument('-o')`: `"-o", `,
		`p.add_argument("--output-dir")`: `"--output-dir", `, `p.add_argument("out")`: "", `p.add_argument("--outline")`: "",
	} {
		src := wrapped(t, "a.py", map[string]string{"a.py": "import argparse\n" + text}).Files["f.go"]
		if !strings.Contains(src, `"{file}", `+want+`"{out}"}`) {
			t.Errorf("%s gives\n%s", text, src)
		}
	}
}

// A function's folder is hidden from its command, so it must not be one of the script's.
func TestNameOfAFolderInUseIsRefused(t *testing.T) {
	project(t, map[string]string{"f/1.rule": "one", "s.sh": "cat f/*.rule"})
	if _, err := New(options("sh", "s.sh", "{file}")); err == nil || !strings.Contains(err.Error(), "choose another name") {
		t.Errorf("the error is %v", err)
	}
}
