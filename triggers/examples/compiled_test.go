package examples

import (
	"os"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/mod/modfile"

	"github.com/wakefs/wakefs/triggers/build"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/worker"
)

// TestModulesAgree checks that a compiled sample is installed with the libraries that its test has
// used.
func TestModulesAgree(t *testing.T) {
	ours, sums := sample(t, "../../go.mod"), sample(t, "../../go.sum")
	for _, s := range Compiled() {
		files := s.Files()
		m, err := modfile.Parse(s.Name, []byte(files["go.mod"]), nil)
		if err != nil || len(m.Require) == 0 || !script.IsCompiled(s.Name, files) {
			t.Fatalf("%s is not compiled, or has no libraries: %v", s.Name, err)
		}

		for _, r := range m.Require {
			module := r.Mod.Path + " " + r.Mod.Version
			if !strings.Contains(ours, "\t"+module+"\n") && !strings.Contains(ours, "\t"+module+" ") {
				t.Errorf("%s/go.mod.txt has %s, but our go.mod has another version", s.Name, module)
			}
			_, sum, _ := strings.Cut(sums, module+" ")
			sum, _, _ = strings.Cut(sum, "\n")
			if !strings.Contains(files["go.sum"], module+" "+sum+"\n") {
				t.Errorf("%s/go.sum.txt lacks our sum of %s", s.Name, module)
			}
		}
	}
}

// prepare returns a sample to run: interpreted, or compiled if WAKEFS_COMPILED is set.
func prepare(t *testing.T, s Sample) *script.Program {
	t.Helper()
	if os.Getenv("WAKEFS_COMPILED") == "" {
		prog, err := script.Compile(s.Name, s.Files())
		if err != nil {
			t.Fatal(err)
		}
		return prog
	}

	s.Source = append([]byte("//wake:compiled\n"), s.Source...)
	r, err := build.Run(t.Context(), build.Options{Name: s.Name, Files: s.Files(), Architectures: []string{runtime.GOARCH}})
	if err != nil {
		t.Fatal(err)
	}
	prog, err := script.Compile(s.Name, r.Files)
	if err != nil {
		t.Fatal(err)
	}
	if prog, err = r.Attach(prog); err != nil {
		t.Fatal(err)
	}
	return prog
}

// newPool returns a pool that runs functions of both kinds.
func newPool(t *testing.T) *worker.Pool {
	t.Helper()
	programs, err := worker.AllowPrograms(nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	programs.Allow(worker.Sandbox{Files: true})

	pool := worker.NewPool(worker.Options{Programs: programs})
	t.Cleanup(func() { pool.Close() })
	return pool
}
