//go:build libraries

package conformance

import (
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/tools/txtar"

	"github.com/wakefs/wakefs/triggers/build"
	"github.com/wakefs/wakefs/triggers/examples"
	"github.com/wakefs/wakefs/triggers/internal/testhost"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
	"github.com/wakefs/wakefs/triggers/worker"
)

// jobFunction runs a job as many times as the event's size says.
const jobFunction = `//wake:compiled
//wake:on arrive /in
package main

import "github.com/wakefs/wakefs/triggers/wake"

func Handle(c *wake.Context, e wake.Event) error {
	var out string
	for range e.Size {
		out = job()
	}
	return c.WriteFile("/out", []byte(out+"\n"))
}
`

// roundsArgument completes the main.go of the jobs.
const roundsArgument = `package main

import (
	"os"
	"strconv"
)

var rounds = must(strconv.Atoi(os.Args[1]))
`

// TestCompiledLibraries runs each job of TestLibraries, those with large libraries and the Parquet
// sample, as compiled functions in their sandbox and as plain Go. It compares the outputs, and logs
// the ratios of the CPU times.
func TestCompiledLibraries(t *testing.T) {
	programs, err := worker.AllowPrograms(nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	programs.Allow(worker.Sandbox{Files: true})
	c := &comparison{pool: worker.NewPool(worker.Options{Programs: programs})}
	defer c.pool.Close()

	for _, archive := range []string{"jobs", "large"} {
		a, err := txtar.ParseFile("testdata/libraries/" + archive + ".txtar")
		if err != nil {
			t.Fatal(err)
		}
		shared := map[string]string{}
		for _, f := range a.Files {
			shared[f.Name] = string(f.Data)
		}
		for _, f := range a.Files {
			if name := path.Dir(f.Name); name != "." {
				t.Run(name, func(t *testing.T) { c.job(t, string(f.Data), shared) })
			}
		}
	}
	t.Run("csv2parquet", c.parquet)

	if n := len(c.ratios); n > 0 {
		slices.Sort(c.ratios)
		t.Logf("the median of %d ratios is %.2f; they range from %.2f to %.2f",
			n, (c.ratios[(n-1)/2]+c.ratios[n/2])/2, c.ratios[0], c.ratios[n-1])
	}
}

// A comparison collects the ratios of the CPU times of compiled functions and plain Go.
type comparison struct {
	pool   *worker.Pool
	ratios []float64
}

func (c *comparison) job(t *testing.T, job string, shared map[string]string) {
	files := map[string]string{"job.go": job, "rounds.go": roundsArgument}
	for _, name := range []string{"main.go", "go.mod", "go.sum"} {
		files[name] = shared[name]
	}
	plain := buildPlain(t, files)

	files["rounds.go"], files["library.go"] = "package main\n\nconst rounds = 0\n", jobFunction
	prog := buildFunction(t, "library", files)
	c.compare(t, plain, func(rounds int) measurement {
		return c.call(t, prog, waketest.New(t, nil), wake.Event{Size: int64(rounds)}, "/out")
	})
}

// parquetMain calls the sample with a file system in memory.
const parquetMain = `package main

import (
	"os"

	"github.com/wakefs/wakefs/triggers/examples/csv2parquet"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

func main() {
	files := map[string]string{"/inbox/a.csv": string(must(os.ReadFile(%q)))}
	var out []byte
	for range rounds {
		c := wake.NewContext(waketest.NewHost(files, nil), wake.Invocation{Budget: waketest.Budget, Log: func(string) {}})
		must(0, csv2parquet.Handle(c, wake.Event{Path: "/inbox/a.csv"}))
		out = must(c.ReadFile("/parquet/a.parquet"))
	}
	os.Stdout.Write(out)
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
`

func (c *comparison) parquet(t *testing.T) {
	var csv strings.Builder
	csv.WriteString("id,zip,price,name\n")
	for i := range 10_000 {
		fmt.Fprintf(&csv, "%d,%05d,%d.%02d,item %d\n", i, i*7, i%500, i%100, i*i)
	}
	dir := extract(t, &txtar.Archive{Files: []txtar.File{{Name: "a.csv", Data: []byte(csv.String())}}})
	sources := map[string]string{"main.go": fmt.Sprintf(parquetMain, filepath.Join(dir, "a.csv")), "rounds.go": roundsArgument}
	writeFiles(t, dir, sources)
	goCommand(t, ".", "build", "-ldflags=-s -w", "-o", dir+"/job", dir+"/main.go", dir+"/rounds.go")

	all := examples.Compiled()
	s := all[slices.IndexFunc(all, func(s examples.Sample) bool { return s.Name == "csv2parquet" })]
	prog := buildFunction(t, s.Name, s.Files())
	c.compare(t, runPlain(t, dir+"/job"), func(rounds int) (sum measurement) {
		for range rounds {
			w := waketest.New(t, map[string]string{"/inbox/a.csv": csv.String()})
			m := c.call(t, prog, w, w.Arrive("/inbox/a.csv"), "/parquet/a.parquet")
			sum = measurement{output: m.output, cpu: sum.cpu + m.cpu}
		}
		return sum
	})
}

func (c *comparison) compare(t *testing.T, plain, function func(rounds int) measurement) {
	got, want := function(1), plain(1)
	if got.output != want.output {
		t.Fatal(difference(got.output, want.output))
	}
	if testing.Short() {
		return
	}

	// The worker has started already. The plain program starts each time, so that is subtracted.
	const enough = 250 * time.Millisecond
	rounds, spent := 1, time.Duration(0)
	for spent < enough {
		rounds *= int(min(100, 1+enough/max(spent, time.Millisecond)))
		spent = plain(1+rounds).cpu - want.cpu
	}
	ratio := float64(function(rounds).cpu) / float64(spent)
	c.ratios = append(c.ratios, ratio)
	t.Logf("%.2f times the %v of plain Go", ratio, spent/time.Duration(rounds))
}

// call runs a function, and returns the file that it has written.
func (c *comparison) call(t *testing.T, prog *script.Program, w *waketest.World, e wake.Event, result string) measurement {
	budget := prog.Spec.Budget
	budget.CPU, budget.Wall = time.Hour, time.Hour
	out, err := c.pool.Invoke(t.Context(), prog, e, 1, budget, testhost.Of(w.Host))
	if err != nil || out.Failed() {
		t.Fatalf("%+v, %v", out, err)
	}
	return measurement{output: w.Read(result), cpu: out.CPU}
}

func buildFunction(t *testing.T, name string, files map[string]string) *script.Program {
	r, err := build.Run(t.Context(), build.Options{Name: name, Files: files, Architectures: []string{runtime.GOARCH}})
	if err != nil {
		t.Fatal(err)
	}
	prog, err := script.Compile(name, r.Files)
	if err != nil {
		t.Fatal(err)
	}
	if prog, err = r.Attach(prog); err != nil {
		t.Fatal(err)
	}
	return prog
}

func buildPlain(t *testing.T, files map[string]string) func(rounds int) measurement {
	dir := t.TempDir()
	writeFiles(t, dir, files)
	goCommand(t, dir, "build", "-trimpath", "-ldflags=-s -w", "-o", "job")
	return runPlain(t, dir+"/job")
}

func runPlain(t *testing.T, program string) func(rounds int) measurement {
	return func(rounds int) measurement {
		cmd := exec.CommandContext(t.Context(), program, fmt.Sprint(rounds))
		output, err := cmd.Output()
		if err != nil {
			t.Fatal(err)
		}
		return measurement{output: string(output), cpu: cpuTime(cmd)}
	}
}

func writeFiles(t *testing.T, dir string, files map[string]string) {
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}
