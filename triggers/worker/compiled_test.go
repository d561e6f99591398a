package worker

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/internal/testhost"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

func newCompiledPool(t testing.TB, o Options) *Pool {
	t.Helper()
	programs, err := AllowPrograms(nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	programs.Allow(Sandbox{Files: true})

	o.Programs = programs
	p := NewPool(o)
	t.Cleanup(func() { p.Close() })
	return p
}

// TestCompiled builds testdata/probe, which is hostile, and runs it.
func TestCompiled(t *testing.T) {
	testkit.Slow(t)
	if _, err := exec.LookPath("go"); err != nil {
		t.Skip("there is no go command here")
	}

	src, err := os.ReadFile("testdata/probe/probe.go")
	if err != nil {
		t.Fatal(err)
	}
	with, err := BuildForTest("probe", map[string]string{"probe.go": string(src)})
	if err != nil {
		t.Fatal(err)
	}
	prog, err := with("Word: set\n")
	if err != nil {
		t.Fatal(err)
	}

	t.Run("endings", func(t *testing.T) { checkCompiledEndings(t, prog) })
	t.Run("stopped between calls", func(t *testing.T) { checkStopped(t, prog) })
	t.Run("little memory", func(t *testing.T) {
		p := newCompiledPool(t, Options{MaxIdle: -1})
		budget := tight
		budget.Memory = 8 << 20 // less than the worker has before it becomes the function
		for range workerStarts {
			if out, err := p.Invoke(t.Context(), prog, fileEvent, 1, budget, testhost.New(nil)); err != nil || out.Failed() {
				t.Fatalf("%+v, %v", out, err)
			}
		}
	})
	t.Run("not allowed", func(t *testing.T) {
		p := NewPool(Options{})
		defer p.Close()
		_, err := p.Invoke(t.Context(), prog, fileEvent, 1, tight, testhost.New(nil))
		if err == nil || !strings.Contains(err.Error(), "wakefs function allow probe") {
			t.Error(err)
		}
	})
}

// workerStarts is how many workers must start within a small budget. `make stress` raises it.
var workerStarts = 5

func checkCompiledEndings(t *testing.T, prog *script.Program) {
	p := newCompiledPool(t, Options{})
	for _, tt := range []struct {
		name   string
		result Result
		want   string // in the reason and the output
	}{
		{"write", Succeeded, "initialized\nescaped: []\nto stderr\n"},
		{"spin", Exceeded, "cpu budget of 200ms exceeded"},
		{"allocate", Exceeded, "memory budget of 64MiB exceeded"},
		{"map", Exceeded, "memory budget of 64MiB exceeded"},
		{"panic", Panicked, "nil map\n\tprobe.go:"},
		{"exit", Crashed, "exit status 0"},
		{"socket", Failed, "wakenet.Client(c)"},
		{"open", Failed, "use c.Open"},
		{"nil", Crashed, "nil pointer dereference"},
		{"surroundings", Succeeded, "in / <nil>\nrandom: true\n"},
		{"log", Succeeded, "to descriptor 2\n"},
		{"write", Succeeded, "escaped: []\n"},
	} {
		budget := tight
		if tt.name == "spin" {
			budget.CPU = 200 * time.Millisecond
		}
		w := waketest.New(t, nil)
		out, err := p.Invoke(t.Context(), prog, wake.Event{Name: tt.name}, 1, budget, testhost.Of(w.Host))
		if err != nil || out.Result != tt.result || !strings.Contains(out.Reason+out.Output, tt.want) ||
			strings.Contains(out.Output, "start.go") {
			t.Errorf("%s: %+v, %v; want %q", tt.name, out, err, tt.want)
		}
		if tt.name == "write" && w.Read("/out") != "set" {
			t.Errorf("the parameter is %q", w.Read("/out"))
		}
	}
}

// checkStopped asks the kernel about a worker that has left a timer behind.
func checkStopped(t *testing.T, prog *script.Program) {
	p := newCompiledPool(t, Options{})
	for range 2 {
		out, err := p.Invoke(t.Context(), prog, wake.Event{Name: "timer"}, 1, tight, testhost.New(nil))
		if err != nil || out.Failed() {
			t.Fatalf("%+v, %v", out, err)
		}
	}

	p.mu.Lock()
	name := fmt.Sprintf("/proc/%d/status", p.idle[0].proc.Pid)
	p.mu.Unlock()
	testkit.Eventually(t, "the worker is stopped in its sandbox", func() error {
		status, err := os.ReadFile(name)
		for _, want := range []string{"State:\tT", "NoNewPrivs:\t1", "Seccomp:\t2", "CapEff:\t0000000000000000"} {
			if !strings.Contains(string(status), want) {
				return fmt.Errorf("no %q in\n%s%v", want, status, err)
			}
		}
		return nil
	})
}
