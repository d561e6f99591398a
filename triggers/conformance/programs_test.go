package conformance

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/examples"
	"github.com/wakefs/wakefs/triggers/internal/optimization"
	"github.com/wakefs/wakefs/triggers/script"
)

// TestPrograms runs the programs in testdata, each of which covers one feature.
func TestPrograms(t *testing.T) {
	packs, err := filepath.Glob("testdata/*.txtar")
	if err != nil || len(packs) == 0 {
		t.Fatalf("%d packs: %v", len(packs), err)
	}
	run := scripts(t)
	for _, file := range packs {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txtar"), func(t *testing.T) {
			programs := readPack(t, file)
			if *rewrite {
				record(t, file, programs)
			}
			for i, p := range programs {
				if testkit.Race && i%10 != 0 {
					continue // the race detector is slow and does not affect the output
				}
				t.Run(p.Name, func(t *testing.T) {
					t.Parallel()
					check(t, run, p)
				})
			}
		})
	}
}

// TestWithoutPasses checks that each optimization can be switched off, and that all can.
func TestWithoutPasses(t *testing.T) {
	testkit.SkipUnderRace(t)
	programs, ps := readPack(t, "testdata/passes.txtar"), newProcesses(t)
	sets := map[string][]optimization.Pass{"all": optimization.All()}
	for _, pass := range optimization.All() {
		sets[string(pass)] = []optimization.Pass{pass}
	}

	for name, without := range sets {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for _, p := range programs {
				if found := differs(t.Context(), ps.runner(without...), p); found != "" {
					t.Errorf("%s: %s", p.Name, found)
				}
			}
		})
	}
}

func readPack(t *testing.T, file string) []Program {
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	programs, err := ReadPack(data)
	if err != nil || len(programs) == 0 {
		t.Fatalf("%d programs: %v", len(programs), err)
	}
	return programs
}

// record compiles the programs of a pack and writes their output into it.
func record(t *testing.T, file string, programs []Program) {
	outs, errs, err := Compiled(t.Context(), ".", 10*time.Second, programs)
	if err != nil {
		t.Fatal(err)
	}
	for i := range programs {
		if errs[i] != nil {
			t.Fatalf("%s: %v", programs[i].Name, errs[i])
		}
		programs[i].Want = outs[i]
	}
	if err := os.WriteFile(file, WritePack(programs), 0o644); err != nil {
		t.Fatal(err)
	}
}

// TestSamplesShareVariables checks that no function of a sample fails the check of its variables.
func TestSamplesShareVariables(t *testing.T) {
	for _, s := range examples.Library() {
		files, err := script.WithPlaceholders(s.Name, s.Files())
		if err != nil {
			t.Fatal(err)
		}

		file, err := script.Variant{}.Compile(s.Name, files)
		if err == nil {
			err = rejection(file)
		}
		if err != nil {
			t.Errorf("%s: %v", s.Name, err)
		}
	}
}
