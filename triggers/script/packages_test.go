package script

import (
	"go/token"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/txtar"
)

// withPackages returns the files of a script that imports one package, and those of an archive.
func withPackages(imported, archive string) map[string]string {
	files := map[string]string{
		"go.mod": "module example.com/s\n",
		"s.go": "//wake:on arrive /**\npackage s\nimport \"" + WakePath + "\"\nimport _ \"" + imported + "\"\n" +
			"func Handle(*wake.Context, wake.Event) error { return nil }\n",
	}
	for _, f := range txtar.Parse([]byte(strings.ReplaceAll(archive, "|", "\n"))).Files {
		files[f.Name] = string(f.Data)
	}
	return files
}

func TestPackagesRefused(t *testing.T) {
	const (
		a, inA = "example.com/s/a", "-- a/a.go --|package a|"
		inDep  = "-- vendor/example.org/dep/dep.go --|package dep|"
	)
	for _, tt := range []struct{ name, imported, archive, want string }{
		{
			"a chain", a, inA + `import _ "example.org/dep"|` + inDep + `import _ "reflect"`,
			`vendor/example.org/dep/dep.go:2:10: package "reflect" is not available to scripts: the interpreter has no reflection; ` + UseCompiled + " " +
				"(s imports example.com/s/a, which imports example.org/dep, which imports reflect)",
		},
		{"a syntax error", a, inA + "func {", "a/a.go:2:6: expected"},
		{"a type error", a, inA + `var _ int = ""`, "a/a.go:2:13: cannot use"},
		{"two packages in a folder", a, inA + "-- a/b.go --|package b", "a/b.go:1:1: package b; expected package a"},
		{"a hidden name", a, inA + `import "time"|var _ = time.AfterFunc`, "a/a.go:3:14: time.AfterFunc is not available"},
		{"cgo", a, inA + `import "C"`, "scripts run without cgo"},
		{"assembly", a, inA + "func F()", "a/a.go:2:1: func F has no body: scripts run without assembly"},
		{"embed", a, inA + "//go:embed x|var X string", "a/a.go:2:1: //go:embed is not available"},
		{"linkname", a, inA + "//go:linkname F os.Exit|func F() {}", "a/a.go:2:1: //go:linkname is not available"},
		{"a directive", a, inA + "//wake:allow run sh", "a/a.go:2:1: an imported package cannot have directives"},
		{"a bad constraint", a, "-- a/a.go --|//go:build (||package a", "a/a.go: parsing //go:build line"},
		{"only for one architecture", a, "-- a/a_amd64.go --|package a|-- a/a_arm64.go --|package a", "has no Go file in a"},
		{"a program", a, "-- a/a.go --|package main", "is a program"},
		{"not vendored", "example.org/dep", "", "s.go:4:10: package \"example.org/dep\" has no Go file in vendor/example.org/dep"},
		{"no module line", a, inA + "-- go.mod --|go 1.26", "go.mod needs a line such as: module example.com/s"},
		{
			"a cycle", a, inA + `import _ "example.com/s/b"|-- b/b.go --|package b|import _ "example.com/s/a"`,
			"b/b.go:2:10: import cycle not allowed (s imports " + a + ", which imports example.com/s/b, which imports " + a + ")",
		},
		{"the function", a, inA + `import _ "example.com/s"`, "it is the function itself"},
		{"internal", "example.org/dep/internal", "-- vendor/example.org/dep/internal/i.go --|package i", "use of internal package"},
		{"internal of a subfolder", a + "/internal/i", "-- a/internal/i/i.go --|package i", "use of internal package"},
		{"a relative path", "./a", inA, "write the module's path"},
		{"through vendor", "example.com/s/vendor/example.org/dep", inDep, "without vendor"},
		{"a vendored syscall", "syscall", "-- vendor/syscall/s.go --|package syscall", `package "syscall" is not available`},
		{"a vendored main", "main", "-- vendor/main/m.go --|package m", `package "main" is not available`},
		{"a module in the library", "internal/abi", "-- go.mod --|module internal|-- abi/a.go --|package abi", "standard library"},
		{
			"a part of wake", WakePath + "/waketest", "-- vendor/" + WakePath + "/waketest/w.go --|package waketest",
			"its module is built in",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			_, err := Compile("s", withPackages(tt.imported, tt.archive))
			if err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("got %v\nwant %s", err, tt.want)
			}
		})
	}
}

func TestBuiltInPackagesCannotBeReplaced(t *testing.T) {
	for _, path := range Packages() {
		if _, err := Compile("s", withPackages(path, "-- vendor/"+path+"/x.go --|not Go")); (err == nil) != IsBuiltIn(path) {
			t.Errorf("%s: %v", path, err)
		}
		if _, err := Compile("s", withPackages(path, "")); err != nil {
			t.Errorf("%s: %v", path, err)
		}
	}
	// By now the library has every package whose types a script can meet.
	for path := range shared.packages {
		for _, m := range []Module{"example.com/s", Module(strings.Split(path, "/")[0])} {
			if dir, err := m.Folder(path); err == nil && !isReplaceable(path) {
				t.Errorf("module %s could declare %s in %s", m, path, dir)
			}
		}
	}
}

// TestTextComesFromOnePlace checks that a script with its own copy of a part of x/text meets no
// compiled type of that module, whose unexported fields the copy could use.
func TestTextComesFromOnePlace(t *testing.T) {
	const charmap = textRoot + "/encoding/charmap"
	for _, archive := range []string{
		"-- vendor/" + textRoot + "/encoding/internal/identifier/i.go --|package identifier",
		"-- go.mod --|module " + textRoot,
		"-- go.mod --|module " + textRoot + "/encoding/internal",
		"-- go.mod --|module golang.org/x|-- text/transform/t.go --|package transform",
	} {
		if _, err := Compile("s", withPackages(charmap, archive)); err == nil || !strings.Contains(err.Error(), "has no Go file") {
			t.Errorf("%s: %v", archive, err)
		}
	}

	lib := openLibrary(t)
	for _, path := range slices.DeleteFunc(Packages(), isReplaceable) {
		importFrom(t, lib, path)
	}
	for path := range lib.packages {
		if isReplaceable(path) {
			t.Errorf("another built-in package has types of %s", path)
		}
	}
}

func TestPackagesStayInTheirCompilation(t *testing.T) {
	const dep, inDep = "example.org/dep", "-- vendor/example.org/dep/dep.go --|package dep|"
	for _, text := range []string{"var X int", "func {", "var X = Y", `import _ "syscall"`} {
		_, err := Compile("s", withPackages(dep, inDep+text))
		if (err == nil) != (text == "var X int") {
			t.Fatalf("%s: %v", text, err)
		}
		if _, err := Compile("s", withPackages(dep, "")); err == nil {
			t.Errorf("after %s, a script without the package compiles", text)
		}
		shared.fset.Iterate(func(f *token.File) bool {
			if strings.Contains(f.Name(), dep) {
				t.Errorf("after %s, the library holds %s", text, f.Name())
			}
			return true
		})
	}
}
