package conformance

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/tools/txtar"

	"github.com/wakefs/wakefs/triggers/script"
)

// TestModules runs programs of several packages. Each archive is a module whose last file is the
// output under Go.
func TestModules(t *testing.T) {
	names, err := filepath.Glob("testdata/modules/*.txtar")
	if err != nil || len(names) == 0 {
		t.Fatalf("%d modules: %v", len(names), err)
	}
	ps := newProcesses(t)
	for _, name := range names {
		t.Run(strings.TrimSuffix(filepath.Base(name), ".txtar"), func(t *testing.T) {
			a, err := txtar.ParseFile(name)
			if err != nil {
				t.Fatal(err)
			}
			want := &a.Files[len(a.Files)-1]
			if *rewrite {
				want.Data = goRun(t, a)
				if err := os.WriteFile(name, txtar.Format(a), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			files := map[string]string{}
			for _, f := range a.Files {
				files[f.Name] = string(f.Data)
			}
			compiled, err := script.CompileMain("main", files)
			if err == nil {
				err = rejection(compiled)
			}
			if err != nil {
				t.Fatal(err)
			}
			got, err := ps.run(t.Context(), compiled.Encode(), false)
			if err != nil {
				t.Fatalf("%v\nafter:\n%s", err, got)
			}
			if !Same(got, string(want.Data)) {
				t.Error(difference(got, string(want.Data)))
			}
		})
	}
}

// goRun returns the output of a module that the Go compiler has built.
func goRun(t *testing.T, a *txtar.Archive) []byte {
	return goCommand(t, extract(t, a), "run", libraryTags, "-gcflags=example.com/...=-N -l", ".")
}

// libraryTags selects the files of a library that scripts get.
const libraryTags = "-tags=purego,noasm,safe,appengine"

// extract returns a directory with the files of an archive.
func extract(t *testing.T, a *txtar.Archive) string {
	module, err := txtar.FS(a)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, module); err != nil {
		t.Fatal(err)
	}
	return dir
}

// goCommand runs the go command in dir, and returns its output.
func goCommand(t *testing.T, dir string, args ...string) []byte {
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Dir, cmd.Env, cmd.Stderr = dir, append(os.Environ(), "CGO_ENABLED=0"), &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go %s: %v\n%s", args[0], err, &stderr)
	}
	return out
}
