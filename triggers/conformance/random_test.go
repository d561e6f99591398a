package conformance

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/conformance/random"
)

func environ(t *testing.T, name string, or uint64) uint64 {
	s := os.Getenv(name)
	if s == "" {
		return or
	}
	n, err := strconv.ParseUint(s, 10, 63)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return n
}

// TestRandom compares WAKEFS_COUNT random programs, starting at seed WAKEFS_SEED. If WAKEFS_KEEP
// names a directory, programs that differ are minimized and saved there.
func TestRandom(t *testing.T) {
	seed, count := environ(t, "WAKEFS_SEED", 1), environ(t, "WAKEFS_COUNT", 50)
	if testkit.Race {
		count = min(count, 5)
	}
	t.Logf("rerun with WAKEFS_SEED=%d WAKEFS_COUNT=%d", seed, count)
	run := scripts(t)
	const batch = 200 // programs that are compiled together
	var wrong atomic.Int64
	for from := seed; from < seed+count; from += batch {
		var programs []Program
		for s := from; s < min(from+batch, seed+count); s++ {
			suffix := fmt.Sprint("s", s)
			text, err := random.Program(s, suffix)
			if err != nil {
				t.Fatalf("seed %d: %v", s, err)
			}
			programs = append(programs, Program{Name: fmt.Sprint(s), Text: text, Entry: "Run" + suffix, Unit: "random"})
		}
		outs, errs, err := Compiled(t.Context(), ".", 10*time.Second, programs)
		if err != nil {
			// a bug in the generator, or a problem with this machine
			t.Errorf("seeds from %d: %v", from, err)
			continue
		}
		each(len(programs), func(i int) {
			p := programs[i]
			if errs[i] != nil {
				t.Errorf("seed %s: the compiled program: %v", p.Name, errs[i])
				return
			}
			p.Want = outs[i]
			if found := differs(t.Context(), run, p); found != "" {
				wrong.Add(1)
				t.Errorf("seed %s: %s\n%s", p.Name, found, blame(t, p))
				keep(t, run, p)
			}
		})
	}
	t.Logf("%d of %d programs differ", wrong.Load(), count)
}

// differs describes how a script's output differs from the compiled program's, or returns "".
func differs(ctx context.Context, run Runner, p Program) string {
	got, err := run(ctx, p)
	if err != nil {
		return fmt.Sprintf("%.1000s", err.Error())
	}
	if !Same(got, p.Want) {
		return difference(got, p.Want)
	}
	return ""
}

// keep minimizes a failing program and writes it to the directory WAKEFS_KEEP.
func keep(t *testing.T, run Runner, p Program) {
	dir := os.Getenv("WAKEFS_KEEP")
	if dir == "" {
		return
	}
	p.Unit = ""
	small, err := Reduce(p, func(tries []Program) ([]bool, error) {
		outs, errs, err := Compiled(t.Context(), ".", time.Second, tries)
		fail := make([]bool, len(tries))
		for i := range outs {
			tries[i].Want = outs[i]
			fail[i] = errs[i] == nil && differs(t.Context(), run, tries[i]) != ""
		}
		return fail, err
	})
	if err != nil {
		t.Errorf("reducing seed %s: %v", p.Name, err)
	}
	outs, _, err := Compiled(t.Context(), ".", time.Second, []Program{small})
	if err != nil {
		t.Fatal(err)
	}
	small.Want = outs[0]
	text := small.Text + "\n/* " + differs(t.Context(), run, small) + "\n*/\n"
	if err := os.WriteFile(filepath.Join(dir, p.Name+".go"), []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}
