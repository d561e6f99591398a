package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// A testID names a test or a subtest.
type testID struct{ pkg, name string }

func (t testID) String() string { return strings.TrimPrefix(t.pkg, module) + " " + t.name }

// A result is how a test has ended in one pass.
type result struct {
	test    testID
	pass    string
	seconds float64
	skipped bool
	lastLog string // the reason, if it was skipped
}

var (
	logLine = regexp.MustCompile(`^ +\w+\.go:\d+: `)
	// postponing matches the reasons by which a test is left to another pass.
	postponing = regexp.MustCompile(`slow: runs without|the race detector`)
)

func (r result) postponed() bool { return r.skipped && postponing.MatchString(r.lastLog) }

type results []result

// parse reads the events of one pass.
func parse(pass string, events []byte) (results, error) {
	var all results
	lastLog := map[testID]string{}
	for line := range bytes.Lines(events) {
		if line[0] != '{' { // a message of the go command
			continue
		}
		var e struct {
			Action, Package, Test, Output string
			Elapsed                       float64
		}
		if err := json.Unmarshal(line, &e); err != nil {
			return nil, err
		}
		if e.Test == "" {
			continue
		}

		test := testID{e.Package, e.Test}
		switch e.Action {
		case "output":
			if logLine.MatchString(e.Output) {
				lastLog[test] = strings.TrimSpace(e.Output)
			}
		case "pass", "fail", "skip":
			all = append(all, result{test, pass, e.Elapsed, e.Action == "skip", lastLog[test]})
		}
	}
	return all, nil
}

// slowest returns up to n tests, without subtests. Go does not count parallel subtests in the time
// of their parent, so a test takes at least the sum of its subtests.
func (all results) slowest(n int) results {
	var tests results
	ofSubtests := map[testID]float64{}
	for _, r := range all { // a test ends after its subtests
		switch parts := strings.Split(r.test.name, "/"); len(parts) {
		case 1:
			r.seconds = max(r.seconds, ofSubtests[r.test])
			delete(ofSubtests, r.test)
			tests = append(tests, r)
		case 2:
			ofSubtests[testID{r.test.pkg, parts[0]}] += r.seconds
		}
	}

	slices.SortStableFunc(tests, func(a, b result) int { return cmp.Compare(b.seconds, a.seconds) })
	return tests[:min(n, len(tests))]
}

// checkSkips reports the skips whose reason contains no line of expected.
func (all results) checkSkips(expected string) error {
	reasons := slices.DeleteFunc(strings.Split(expected, "\n"), func(line string) bool {
		return line == "" || line[0] == '#'
	})

	var errs []error
	for _, r := range all {
		matches := func(reason string) bool { return strings.Contains(r.lastLog, reason) }
		if r.skipped && !r.postponed() && !slices.ContainsFunc(reasons, matches) {
			errs = append(errs, fmt.Errorf("%s was skipped (%s): install what it needs, or add the reason to "+
				".ci/expected-skips", r.test, r.lastLog))
		}
	}
	return errors.Join(errs...)
}

// checkComplete reports the declared tests that no pass has selected, and the tests and subtests
// that each pass has left to another.
func (all results) checkComplete(declared []testID) error {
	ran := map[testID]bool{}
	for _, r := range all {
		ran[r.test] = ran[r.test] || !r.postponed()
	}

	var errs []error
	for _, r := range all {
		if !ran[r.test] {
			errs = append(errs, fmt.Errorf("make %s has skipped %s (%s), and no other pass has run it: "+
				"see .ci/find-slow", r.pass, r.test, r.lastLog))
		}
	}
	for _, test := range declared {
		if _, selected := ran[test]; !selected {
			errs = append(errs, fmt.Errorf("%s has ended in no pass: unless its package has failed, "+
				"add it to a pass in the Makefile", test))
		}
	}
	return errors.Join(errs...)
}
