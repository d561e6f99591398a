// Package isolate runs the tests of a package at the same time, each in a process of its own:
//
//	func TestMain(m *testing.M) { os.Exit(isolate.Run(m, isolate.Order{})) }
//
// It takes the place of t.Parallel for tests that open files and start programs. From its fork to
// its exec, a child process has a copy of every descriptor of its parent, whichever test opened it.
// For that time the other test's close is not the last one: its lock stays, its program is busy
// (ETXTBSY), its mount is in use, and its file has not arrived. The time has no bound, because the
// child flushes each descriptor that it closes, also on a mount whose node a third test has frozen.
package isolate

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// Order names the tests that start before the others.
type Order struct {
	Alone []string // first, one after another
	Long  []string // next, so that they do not end long after the rest
}

// Run is m.Run with one process for each test, and -test.parallel processes at a time. A test's
// output is printed when it ends.
//
// If -test.run and -test.skip leave a single test or name subtests, or -test.parallel is 1, the
// tests run in this process. Within a process no two tests or subtests ever overlap.
func Run(m *testing.M, order Order) int {
	flag.Parse()
	processes := flagValue[int]("test.parallel")
	pattern := flagValue[string]("test.run")
	skip := flagValue[string]("test.skip")
	if processes <= 1 || strings.Contains(pattern+skip, "/") || flagValue[string]("test.list") != "" {
		return runHere(m)
	}
	program, err := os.Executable()
	if err != nil {
		return fail(err)
	}
	tests, err := list(program, pattern)
	if err != nil {
		return fail(err)
	}
	if skip != "" {
		skipped, err := list(program, skip)
		if err != nil {
			return fail(err)
		}
		tests = slices.DeleteFunc(tests, func(name string) bool { return slices.Contains(skipped, name) })
	}
	if len(tests) <= 1 {
		return runHere(m)
	}

	var alone, long, rest []string
	for _, name := range tests {
		switch {
		case slices.Contains(order.Alone, name):
			alone = append(alone, name)
		case slices.Contains(order.Long, name):
			long = append(long, name)
		default:
			rest = append(rest, name)
		}
	}

	r := newRunner(program)
	r.runAll(alone, 1)
	r.runAll(append(long, rest...), processes)
	return r.finish()
}

func flagValue[T any](name string) T {
	return flag.Lookup(name).Value.(flag.Getter).Get().(T)
}

func fail(err error) int {
	fmt.Fprintln(os.Stderr, "cannot run the tests:", err)
	return 2
}

// runHere runs the tests in this process, one at a time.
func runHere(m *testing.M) int {
	err := flag.Set("test.parallel", "1")
	if err != nil {
		return fail(err)
	}
	return m.Run()
}

// list returns the names of the tests that match a pattern, in the order of the source.
func list(program, pattern string) ([]string, error) {
	if pattern == "" {
		pattern = "."
	}
	cmd := exec.Command(program, "-test.list="+pattern)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("listing those that match %q: %w", pattern, err)
	}
	return strings.Fields(string(out)), nil
}

// runner starts the processes, and joins their reports into what one process would have printed.
type runner struct {
	program  string
	deadline time.Time // of all tests together; zero if there is none
	marker   string    // begins the lines that `go test -json` reads as results

	mu     sync.Mutex // also keeps the reports apart
	failed bool
}

func newRunner(program string) *runner {
	r := &runner{program: program}
	timeout := flagValue[time.Duration]("test.timeout")
	if timeout > 0 {
		r.deadline = time.Now().Add(timeout)
	}
	if flagValue[any]("test.v") == "test2json" {
		r.marker = "\x16"
	}
	return r
}

// runAll runs the tests in a number of processes at a time, and returns when all have ended.
func (r *runner) runAll(tests []string, processes int) {
	var running sync.WaitGroup
	slots := make(chan struct{}, processes)
	for _, name := range tests {
		slots <- struct{}{}
		running.Go(func() {
			out, err := r.run(name)
			r.report(name, out, err)
			<-slots
		})
	}
	running.Wait()
}

// run runs one test with the flags of this process, and returns its output.
func (r *runner) run(name string) ([]byte, error) {
	// Without the log of files that the tests read, `go test` does not cache the result.
	args := append(slices.Clone(os.Args[1:]), "-test.run=^"+name+"$", "-test.parallel=1", "-test.testlogfile=")
	if !r.deadline.IsZero() {
		left := time.Until(r.deadline)
		if left <= 0 {
			return nil, errors.New("not run: the tests have timed out")
		}
		args = append(args, "-test.timeout="+left.String())
	}

	// A pipe would stay open for as long as any process that a crashed test has left behind.
	output, err := os.CreateTemp("", "wakefs-test-output-")
	if err != nil {
		return nil, err
	}
	defer os.Remove(output.Name())
	defer output.Close()

	cmd := exec.Command(r.program, args...)
	cmd.Stdout = output
	cmd.Stderr = output
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	runErr := cmd.Run()
	out, readErr := os.ReadFile(output.Name())
	return out, errors.Join(runErr, readErr)
}

// verdict is the line with which a test binary ends its output.
var verdict = regexp.MustCompile(`(?m)^\x16?(PASS|FAIL)\n`)

// report prints a test's output. If its process has failed without saying so, as after a timeout or
// a signal, report adds the test's result.
func (r *runner) report(name string, out []byte, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fmt.Printf("%s", verdict.ReplaceAll(out, nil))
	if err == nil {
		return
	}
	r.failed = true
	result := "--- FAIL: " + name + " ("
	if !bytes.Contains(out, []byte(result)) {
		fmt.Printf("\n%s%s0.00s)\n    %v\n", r.marker, result, err)
	}
}

// finish prints the verdict on all tests, and returns the exit code.
func (r *runner) finish() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.failed {
		fmt.Println(r.marker + "FAIL")
		return 1
	}
	fmt.Println(r.marker + "PASS")
	return 0
}
