// Report reads the files that `go test -json` has written for the passes of the gate. It prints the
// slowest tests, and fails if a test was skipped for a reason that .ci/expected-skips lacks. With
// -complete, it also fails if a test has run in no pass. With -skips, it only counts the skipped
// tests by reason, for the end of `make test`. Run it at the top of the checkout.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

const module = "github.com/wakefs/wakefs/"

func main() {
	complete := flag.String("complete", "", "patterns of the packages whose tests must all have run in these passes")
	skips := flag.Bool("skips", false, "only print a line for each reason for which tests were skipped")
	flag.Parse()

	all, err := read(flag.Args())
	if err == nil && *skips {
		fmt.Print(all.summarizeSkips())
	} else if err == nil {
		err = report(all, strings.Fields(*complete))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func read(files []string) (results, error) {
	var all results
	for _, file := range files {
		events, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		pass, err := parse(strings.TrimSuffix(filepath.Base(file), ".json"), events)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		all = append(all, pass...)
	}
	return all, nil
}

func report(all results, packages []string) error {
	fmt.Println("\nThe slowest tests, each timed while others ran:")
	for _, r := range all.slowest(30) {
		fmt.Printf("%6.1f s  %-10s  %s\n", r.seconds, r.pass, r.test)
	}

	expected, err := os.ReadFile(".ci/expected-skips")
	if err != nil {
		return err
	}
	skips := all.checkSkips(string(expected))
	if len(packages) == 0 {
		return skips
	}

	declared, err := declaredTests(packages...)
	return errors.Join(skips, err, all.checkComplete(declared))
}
