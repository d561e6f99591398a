package conformance

import (
	"context"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/script/object"
	"github.com/wakefs/wakefs/triggers/worker"
)

var rewrite = flag.Bool("rewrite", false, "compile the programs of testdata with Go and record what they print")

func TestMain(m *testing.M) {
	if os.Getenv(processEnv) != "" {
		os.Exit(serve())
	}
	worker.Main()
	os.Exit(m.Run())
}

// scripts returns the Runner under test: the compiler and the worker's engine, without the sandbox,
// which is slow to start.
func scripts(t testing.TB) Runner {
	ps := newProcesses(t)
	return func(ctx context.Context, p Program) (string, error) {
		file, err := compile(p)
		if err != nil {
			return "", err
		}
		return ps.run(ctx, file.Encode(), changesPackages.MatchString(p.Text))
	}
}

func compile(p Program) (*object.File, error) {
	if p.Entry != "" {
		text := p.Text
		if p.Entry != "main" {
			text += "\nfunc main() { " + p.Entry + "() }\n"
		}
		return script.CompileMain("test", map[string]string{"test.go": text})
	}
	prog, err := script.Compile("test", map[string]string{"test.go": p.Text})
	if err != nil {
		return nil, err
	}
	return object.Decode(prog.Image)
}

// check runs a program and compares its output with p.Want.
func check(t *testing.T, run Runner, p Program) {
	t.Helper()
	got, err := run(t.Context(), p)
	if err != nil {
		t.Errorf("%v\nafter:\n%s", err, got)
	} else if !Same(got, p.Want) {
		t.Errorf("%s", difference(got, p.Want))
	}
}

// difference shows the first line at which two outputs differ.
func difference(got, want string) string {
	g, w := strings.Split(got, "\n"), strings.Split(want, "\n")
	for i := range max(len(g), len(w)) {
		a, b := "(end of output)", "(end of output)"
		if i < len(g) {
			a = g[i]
		}
		if i < len(w) {
			b = w[i]
		}
		if a != b {
			return fmt.Sprintf("line %d\n got: %.1000s\nwant: %.1000s", i+1, a, b)
		}
	}
	return "no difference"
}

// compare runs programs both as scripts and compiled by Go, and compares their output.
func compare(t *testing.T, programs []Program) {
	outs, errs, err := Compiled(t.Context(), ".", 10*time.Second, programs)
	if err != nil {
		t.Fatal(err)
	}
	run := scripts(t)
	for i, p := range programs {
		if testkit.Race && i%10 != 0 {
			continue // as in TestPrograms
		}
		t.Run(p.Name, func(t *testing.T) {
			t.Parallel()
			if errs[i] != nil {
				t.Fatalf("compiled: %v", errs[i])
			}
			p.Want = outs[i]
			check(t, run, p)
		})
	}
}
