// Report reads the files that `go test -json` has written for the passes of the gate. It prints the
// slowest tests, and fails if a test was skipped for a reason that .ci/expected-skips lacks. With
// -complete, it also fails if a test has run in no pass. Run it at the top of the checkout.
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
	complete := flag.Bool("complete", false, "the files are those of all passes, so every test must have run")
	flag.Parse()

	if err := report(flag.Args(), *complete); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func report(files []string, complete bool) error {
	var all results
	for _, file := range files {
		events, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		pass, err := parse(strings.TrimSuffix(filepath.Base(file), ".json"), events)
		if err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
		all = append(all, pass...)
	}

	fmt.Println("\nThe slowest tests, each timed while others ran:")
	for _, r := range all.slowest(30) {
		fmt.Printf("%6.1f s  %-10s  %s\n", r.seconds, r.pass, r.test)
	}

	expected, err := os.ReadFile(".ci/expected-skips")
	if err != nil {
		return err
	}
	skips := all.checkSkips(string(expected))
	if !complete {
		return skips
	}

	declared, err := declaredTests(module + "...")
	return errors.Join(skips, err, all.checkComplete(declared))
}
