package conformance

import (
	"context"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/internal/optimization"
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
// which is slow to start. WAKEFS_WITHOUT lists optimizations to switch off, with commas between
// them.
func scripts(t testing.TB) Runner {
	var without []optimization.Pass
	for name := range strings.FieldsFuncSeq(os.Getenv("WAKEFS_WITHOUT"), func(r rune) bool { return r == ',' }) {
		if !slices.Contains(optimization.All(), optimization.Pass(name)) {
			t.Fatalf("WAKEFS_WITHOUT names %q, which is none of %q", name, optimization.All())
		}
		without = append(without, optimization.Pass(name))
	}
	return newProcesses(t).runner(without...)
}

func (ps *processes) runner(without ...optimization.Pass) Runner {
	return func(ctx context.Context, p Program) (string, error) {
		file, err := compile(p, without)
		if err != nil {
			return "", err
		}
		return ps.run(ctx, file.Encode(), changesPackages.MatchString(p.Text))
	}
}

func compile(p Program, without []optimization.Pass) (*object.File, error) {
	text := p.Text
	if p.Entry != "" && p.Entry != "main" {
		text += "\nfunc main() { " + p.Entry + "() }\n"
	}

	file, err := script.Variant{Main: p.Entry != "", Without: without}.Compile("test", map[string]string{"test.go": text})
	if err != nil {
		return nil, err
	}
	return file, rejection(file)
}

// rejection returns an error if the check of the variables has rejected a function.
func rejection(file *object.File) error {
	if len(file.Rejected) == 0 {
		return nil
	}
	return fmt.Errorf("variables are shared wrongly in %s", strings.Join(file.Rejected, "\nand in "))
}

// check runs a program and compares its output with p.Want.
func check(t *testing.T, run Runner, p Program) {
	t.Helper()
	got, err := run(t.Context(), p)
	if err != nil {
		t.Errorf("%v\nafter:\n%s\n%s", err, got, blame(t, p))
	} else if !Same(got, p.Want) {
		t.Errorf("%s\n%s", difference(got, p.Want), blame(t, p))
	}
}

// blame names each optimization without which a failing program is right.
func blame(t *testing.T, p Program) string {
	ps := newProcesses(t)
	var guilty []optimization.Pass
	for _, pass := range optimization.All() {
		if differs(t.Context(), ps.runner(pass), p) == "" {
			guilty = append(guilty, pass)
		}
	}

	if guilty == nil {
		return "switching off one optimization does not correct the program"
	}
	return fmt.Sprintf("the program is right without any one of the optimizations %q", guilty)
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
