package wrap

import (
	"errors"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

func TestLines(t *testing.T) {
	project(t, nil)
	const code = "could run as code"
	for line, want := range map[string]string{
		"sh¦-c¦cat {file}":                        code,
		"bash¦-euo¦pipefail¦-c¦cat {file}":        code,
		"timeout¦5¦/bin/sh¦-ec¦--¦{file}":         code,
		"python3¦-u¦-c¦open('{file}')":            code,
		"node¦--eval=f('{name}')":                 code,
		"Rscript¦-e¦x=1¦-e¦f('{file}')":           code,
		`awk¦-F¦,¦{print "{stem}"}¦{file}`:        code,
		"sed¦s/a/{name}/¦{file}":                  code,
		"sqlite3¦{out}/a.db¦.import {file} t":     code,
		"cat¦{input}":                             "no placeholder",
		"cp¦{file}¦{out}/{steam}.txt":             "no placeholder",
		"cp¦{}¦{out}":                             "no placeholder",
		"cat¦{file}¦>¦{out}/a":                    "--stdout",
		"cat¦{file}¦|¦wc":                         "sh -c",
		"cat {file}":                              "one word",
		"A=1¦cat¦{file}":                          "--env A=1",
		"{file}":                                  "name the program",
		"./gone.sh¦{file}":                        "does not exist",
		"sh¦-c¦name=$1\necho ${name}¦sh¦{file}":   "",
		"bash¦a.sh¦-c¦{file}":                     "",
		"awk¦-v¦n={name}¦{print}¦{file}":          "",
		"awk¦-f¦a.awk¦{file}":                     "",
		`jq¦--arg¦n¦{name}¦{id} + \{name}¦{file}`: "",
		"cut¦-d¦|¦-f1¦{file}":                     "",
	} {
		_, err := New(options(strings.Split(line, "¦")...))
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v; want %q", line, err, want)
		}
	}
}

func TestShellLineIsReadBack(t *testing.T) {
	words := []string{"", "{a,b}", "{out}/x", "it's", "a\n'b' \"c\"\\", "$x *", "\xff"}
	out, err := exec.Command("bash", "-c", `printf '%s\0' `+ShellLine(words)).Output()
	if err != nil || string(out) != strings.Join(words, "\x00")+"\x00" {
		t.Errorf("%v: %q", err, out)
	}
}

func TestFilesAndEnvironments(t *testing.T) {
	const program = "#!/bin/sh\n"
	dir := project(t, map[string]string{
		"conda/conda-meta/history": "", "conda/bin/align": program, "v/pyvenv.cfg": "", "v/bin/report": program,
		"bin/node": program, "bin/Rscript": program + "echo $HOME/rlib", "rlib/x": "", "node_modules/x/index.js": "",
		"package.json": "{}", "src/a.js": "require('./b')", "src/b.js": "", "conf/a.ini": "", "models/m.bin": strings.Repeat("\x00", 1<<20),
		"calls.sh": "cat $1 | align", "computes.sh": "p=$(echo al); ${p}ign", "reads.sh": ". ./.env", ".env": "",
	})
	t.Setenv("PATH", dir+"/bin:/usr/bin:/bin")

	for _, tt := range []struct{ line, files, paths, source string }{
		{"align --config=conf/a.ini", "conf/a.ini f.go", "conda", "run align=conda/bin/align"},
		{"./calls.sh", "calls.sh f.go", "conda", `"CONDA_PREFIX=conda", "PATH=conda/bin:`},
		{"sh computes.sh", "computes.sh f.go", "conda", `"CONDA_PREFIX=conda", "PATH=conda/bin:`},
		{"cat", "f.go", "conda", `"PATH=conda/bin:`},
		{"v/bin/report models/m.bin", "f.go", "models/m.bin v", "run report=v/bin/report"},
		{"node src/a.js", "f.go package.json src/a.js src/b.js", "node_modules bin", "run node=bin/node"},
		{"Rscript -e 1", "f.go", "bin rlib", `"R_LIBS=rlib"`},
		{"sh reads.sh", "f.go reads.sh", "", "run sh\n"},
	} {
		t.Setenv("CONDA_PREFIX", "")
		if tt.paths == "conda" {
			t.Setenv("CONDA_PREFIX", dir+"/conda")
		}

		f := compiled(t, options(strings.Fields(tt.line+" {file}")...))
		short := func(words ...string) string { return strings.ReplaceAll(strings.Join(words, " "), dir+"/", "") }
		delete(f.Files, f.Record)
		delete(f.Files, namesFile("f"))
		files := short(slices.Sorted(maps.Keys(f.Files))...)
		if files != tt.files || short(f.NodePaths...) != tt.paths || !strings.Contains(short(f.Files["f.go"]), tt.source) {
			t.Errorf("%s has %s:\n%s", tt.line, files, f.Files["f.go"])
		}
	}
}

func TestWriteLosesNoEdit(t *testing.T) {
	project(t, map[string]string{"a.sh": "echo a", "b.sh": "echo b"})
	write := func(name, want string) {
		t.Helper()
		_, err := compiled(t, options("sh", name, "{file}")).Write()
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Fatalf("%v; want %q", err, want)
		}
	}
	edit := func(name string) {
		t.Helper()
		text, err := os.ReadFile(name)
		if err := errors.Join(err, os.WriteFile(name, append([]byte("\n"), text...), 0o600)); err != nil {
			t.Fatal(err)
		}
	}

	write("a.sh", "")
	edit("a.sh")
	write("a.sh", "")
	write("b.sh", "")
	if exists("f/a.sh") {
		t.Error("the former script is still there")
	}

	write("f/b.sh", "own copy")
	edit("f/b.sh")
	write("b.sh", "f/b.sh differs")
	edit("b.sh")
	write("b.sh", "")
	edit("f/f.go")
	write("b.sh", "may have been edited")
}

func TestComputedProgramIsNoSurprise(t *testing.T) {
	dir := project(t, map[string]string{"bin/perl": "#!/bin/sh\n", "a.sh": "p=$(echo pe)\n${p}rl $1", "b.sh": "wc $1"})
	t.Setenv("PATH", dir+"/bin:"+strings.Join(defaultPath, ":")) // only perl differs

	if f := compiled(t, options("sh", "a.sh", "{file}")); len(f.Warnings) != 1 || !strings.Contains(f.Warnings[0], "bin/perl") {
		t.Errorf("a.sh has the warnings %q", f.Warnings)
	}
	if f := compiled(t, options("sh", "b.sh", "{file}")); len(f.Warnings) != 0 {
		t.Errorf("b.sh has the warnings %q", f.Warnings)
	}
}

func TestCommentsAndPatternsAreNoDifference(t *testing.T) {
	t.Setenv("API_TOKEN", "x")
	for name, text := range map[string]string{
		"a.sh":  "wc $1 # curl /etc/a.conf $API_TOKEN\nsed 's/a/b/' $1; echo '$API_TOKEN'",
		"a.js":  "f('a // b') // curl /etc/a.conf\n/* see\n /etc/a.conf */",
		"a.py":  "#!/usr/bin/python3\n\"\"\"curl /etc/a.conf\"\"\"\ndef f():\n    '''\n    /etc/a.conf\n    '''\n    g() # /etc/a.conf",
		"a.pl":  "die 'usage: /path/to/file'; $n++ while /N/g;\n=pod\n\n/etc/a.conf\n=cut",
		"a.php": "<?php // /etc/a.conf",
		"a.lua": "-- /etc/a.conf",
	} {
		project(t, map[string]string{name: text})
		if f := compiled(t, options("cat", name, "{file}")); f.Warnings != nil {
			t.Errorf("%s: %q", name, f.Warnings)
		}
	}
}

func TestNamesThatPeopleGive(t *testing.T) {
	project(t, map[string]string{"ocr": "#!/bin/sh\n"})
	for given, want := range map[string]string{
		"post-consume": "post-consume", "./scan.sh": "scan", "2pdf": "2pdf", "import": "import", "ocr": "ocr-function",
		"smoke_test": "smoke-test", "to pdf.v2.py": "to-pdf-v2",
	} {
		o := options("cat", "{file}")
		o.Name = NameFor(given)
		if _, err := New(o); err != nil || o.Name != want {
			t.Errorf("%s gives %s: %v", given, o.Name, err)
		}
	}
}
