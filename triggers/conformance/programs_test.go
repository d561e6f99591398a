package conformance

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/testkit"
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
			data, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			programs, err := ReadPack(data)
			if err != nil || len(programs) == 0 {
				t.Fatalf("%d programs: %v", len(programs), err)
			}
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
