//go:build libraries

package conformance

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/tools/txtar"

	"github.com/wakefs/wakefs/triggers/script"
)

// refusals has a part of the error for each job that cannot run.
var refusals = map[string]string{
	"errors":       "runtime.Callers",
	"gjson":        "unsafe.",
	"go-toml":      "reflect.",
	"jsonschema":   "os.Open",
	"lo":           "the source is larger",
	"mapstructure": "reflect.",
}

// TestLibraries downloads popular libraries, and compares the output of a job for each with that
// of compiled Go. It logs the memory of the interpreter, and the ratio of the CPU times.
func TestLibraries(t *testing.T) {
	a, err := txtar.ParseFile("testdata/libraries/jobs.txtar")
	if err != nil {
		t.Fatal(err)
	}
	dir := extract(t, a)
	goCommand(t, dir, "mod", "vendor")
	for _, f := range a.Files {
		name := path.Dir(f.Name)
		if name == "." {
			continue
		}
		t.Run(name, func(t *testing.T) {
			j := libraryJob{t: t, dir: filepath.Join(dir, name), main: string(a.Files[0].Data)}
			j.files = vendoredFiles(t, dir, name)
			j.files["job.go"] = string(f.Data)
			if want := refusals[name]; want != "" {
				_, err := j.image(1)
				if err == nil || !strings.Contains(err.Error(), want) {
					t.Fatalf("got %v, want a refusal for %s", err, want)
				}
				t.Log(strings.Split(err.Error(), "\n")[0])
				return
			}
			got, want := j.interpreted(1), j.compiled(1)
			if got.output != want.output {
				t.Fatal(difference(got.output, want.output))
			}
			t.Logf("the first job, with the start: %d MiB, %v", got.memory>>20, got.cpu.Round(time.Millisecond))
			if !testing.Short() {
				slow, fast := eachRound(got, j.interpreted), eachRound(want, j.compiled)
				t.Logf("each further job: %v, or %d times the %v of compiled Go", slow, slow/fast, fast)
			}
		})
	}
}

// vendoredFiles returns go.mod, and the files of the libraries that a job imports.
func vendoredFiles(t *testing.T, dir, job string) map[string]string {
	const format = `{{if and .DepOnly .Module}}{{range .GoFiles}}vendor/{{$.ImportPath}}/{{.}} {{end}}{{end}}`
	files := map[string]string{}
	list := goCommand(t, dir, "list", libraryTags, "-deps", "-f", format, "./"+job)
	for _, name := range append(strings.Fields(string(list)), "go.mod") {
		text, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		files[name] = string(text)
	}
	return files
}

type libraryJob struct {
	t     *testing.T
	dir   string
	main  string // the text of main.go, which lacks the constant rounds
	files map[string]string
}

// A measurement describes a process that has run a job a number of times.
type measurement struct {
	output string
	cpu    time.Duration
	memory uint64 // peak resident bytes; only for the interpreter
}

// eachRound returns the CPU time of a round after the first, from a run that dwarfs the start.
func eachRound(first measurement, run func(rounds int) measurement) time.Duration {
	enough := max(time.Second/2, 2*first.cpu)
	for rounds := 20; ; {
		more := run(1+rounds).cpu - first.cpu
		if more >= enough {
			return more / time.Duration(rounds)
		}
		rounds *= int(2 * enough / max(more, first.cpu/4))
	}
}

func (j *libraryJob) mainFile(rounds int) string {
	return fmt.Sprintf("%s\nconst rounds = %d\n", j.main, rounds)
}

func (j *libraryJob) image(rounds int) ([]byte, error) {
	j.files["main.go"] = j.mainFile(rounds)
	file, err := script.CompileMain("main", j.files)
	if err == nil {
		err = rejection(file)
	}
	if err != nil {
		return nil, err
	}
	return file.Encode(), nil
}

func (j *libraryJob) interpreted(rounds int) measurement {
	image, err := j.image(rounds)
	if err != nil {
		j.t.Fatal(err)
	}
	p, err := new(processes).take(true)
	if err != nil {
		j.t.Fatal(err)
	}
	output, _, runErr := p.run(image)
	memory, memoryErr := peakMemory(p.cmd.Process.Pid)
	if err := cmp.Or(p.end(), runErr, memoryErr); err != nil {
		j.t.Fatalf("%v: %s", err, &p.stderr)
	}
	return measurement{output, cpuTime(p.cmd), memory}
}

func (j *libraryJob) compiled(rounds int) measurement {
	if err := os.WriteFile(filepath.Join(j.dir, "main.go"), []byte(j.mainFile(rounds)), 0o644); err != nil {
		j.t.Fatal(err)
	}
	goCommand(j.t, j.dir, "build", libraryTags, "-ldflags=-s", "-o", "job")
	cmd := exec.CommandContext(j.t.Context(), filepath.Join(j.dir, "job"))
	output, err := cmd.Output()
	if err != nil {
		j.t.Fatal(err)
	}
	return measurement{output: string(output), cpu: cpuTime(cmd)}
}

func cpuTime(cmd *exec.Cmd) time.Duration {
	return cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
}

func peakMemory(pid int) (uint64, error) {
	proc, err := procfs.NewProc(pid)
	if err != nil {
		return 0, err
	}
	status, err := proc.NewStatus()
	return status.VmHWM, err
}
