package isolate_test

import (
	"bytes"
	"encoding/json"
	"maps"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// whole is the name under which `go test -json` reports the package.
const whole = ""

// TestRun has the go command run the tests in testdata, and checks what it makes of their output.
func TestRun(t *testing.T) {
	testkit.Slow(t)
	for _, c := range []struct {
		name    string
		flags   []string
		results map[string]string // by test
		output  map[string]string // a part of it, by test
	}{
		{
			name:    "tests run at the same time in separate processes, after those that run alone",
			flags:   []string{"-run", "Left|Right|Alone"},
			results: map[string]string{whole: "pass", "TestLeft": "pass", "TestRight": "pass", "TestAlone": "pass"},
		},
		{
			name:  "subtests are reported, and do not overlap",
			flags: []string{"-run", "Subtests|Alone"},
			results: map[string]string{
				whole: "pass", "TestAlone": "pass", "TestSubtests": "pass",
				"TestSubtests/a": "pass", "TestSubtests/b": "pass", "TestSubtests/skipped": "skip",
			},
			output: map[string]string{"TestSubtests/skipped": "something is missing"},
		},
		{
			name:  "subtests can be selected",
			flags: []string{"-run", "Subtests/^[ab]$"},
			results: map[string]string{
				whole: "pass", "TestSubtests": "pass", "TestSubtests/a": "pass", "TestSubtests/b": "pass",
			},
		},
		{
			name:    "tests can be skipped",
			flags:   []string{"-run", "Left|Right|Fails", "-skip", "Fails"},
			results: map[string]string{whole: "pass", "TestLeft": "pass", "TestRight": "pass"},
		},
		{
			name:    "a single test fails",
			flags:   []string{"-run", "Fails"},
			results: map[string]string{whole: "fail", "TestFails": "fail", "TestFails/inner": "fail"},
		},
		{
			name:  "one of several tests fails",
			flags: []string{"-run", "Fails|Alone"},
			results: map[string]string{
				whole: "fail", "TestAlone": "pass", "TestFails": "fail", "TestFails/inner": "fail",
			},
			output: map[string]string{"TestFails/inner": "a wrong result"},
		},
		{
			name:    "a process panics or is killed",
			flags:   []string{"-run", "Panics|Killed|Alone"},
			results: map[string]string{whole: "fail", "TestAlone": "pass", "TestPanics": "fail", "TestKilled": "fail"},
			output:  map[string]string{"TestPanics": "panic: a bug", "TestKilled": "signal: killed"},
		},
		{
			name:  "the timeout is for all tests together",
			flags: []string{"-run", "Hangs|TooLate", "-timeout", "500ms"},
			results: map[string]string{
				whole: "fail", "TestHangs": "fail", "TestHangsToo": "fail", "TestTooLate": "fail",
			},
			output: map[string]string{"TestHangs": "timed out", "TestTooLate": "not run"},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			results, output := goTest(t, c.flags)
			if !maps.Equal(results, c.results) {
				t.Errorf("the results are %v, want %v; the output is %q", results, c.results, output)
			}
			for test, want := range c.output {
				if !strings.Contains(output[test], want) {
					t.Errorf("the output of %s lacks %q:\n%s", test, want, output[test])
				}
			}
		})
	}
}

// goTest runs tests of the suite, two at a time, and returns the result and the output of each.
func goTest(t *testing.T, flags []string) (results, output map[string]string) {
	t.Helper()
	args := append([]string{"test", "./testdata/suite", "-json", "-vet=off", "-count=1", "-parallel=2"}, flags...)
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Env = append(os.Environ(), "SUITE_DIR="+t.TempDir())
	cmd.Stderr = t.Output()
	out, runErr := cmd.Output()

	results = make(map[string]string)
	output = make(map[string]string)
	for line := range bytes.Lines(out) {
		var event struct{ Action, Test, Output string }
		err := json.Unmarshal(line, &event)
		if err != nil {
			t.Fatalf("%v: %s", err, line)
		}
		output[event.Test] += event.Output
		switch event.Action {
		case "pass", "fail", "skip":
			results[event.Test] = event.Action
		}
	}
	if (runErr == nil) != (results[whole] == "pass") {
		t.Fatalf("go test ended with %v, but its result is %q:\n%s", runErr, results[whole], out)
	}
	return results, output
}
