package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// A function wakes only for new files, so deploying says how many are there already.

// A count stops after it has found mostExisting files, or looked at mostExamined names.
const mostExisting, mostExamined = 1000, 20_000

var errCountedEnough = errors.New("there are too many files to count")

// printExisting says how to run a function over the files that it has had no event for. It is
// silent once the function has handled a file.
func printExisting(ctx context.Context, out io.Writer, f *admin.Function) {
	if f.Done > 0 || f.Backlog > mostExisting { // the node would read all waiting events
		return
	}

	for _, glob := range arrivalGlobs(f.On) {
		n, err := countExisting(ctx, f.Name, glob)
		stopped := errors.Is(err, errCountedEnough)

		var files string
		switch {
		case stopped && n > 1:
			files = fmt.Sprintf("More than %d matching files are", min(n-1, mostExisting))
		case stopped:
			files = "Matching files may be"
		case err != nil || n <= f.Queued: // the function is deployed, whatever has failed here
			continue
		default:
			files = plural(int(n), "matching file is", "matching files are")
		}
		fmt.Fprintf(out, "%s there already. To run it over what is there:\n  %s\n",
			files, readable(commandLine("function", "run", f.Name, "--over", glob)))
	}
}

// arrivalGlobs returns the globs of the rules that a new file matches.
func arrivalGlobs(on []string) (globs []string) {
	for _, text := range on {
		words := script.SplitRule(text)
		rule, err := script.ParseRule(words[0], words[1:]) // a schedule does not parse
		if err == nil && slices.Contains(rule.Events, wake.Arrive) {
			globs = append(globs, rule.Globs...)
		}
	}
	return globs
}

// countExisting counts the files that a run over a glob would handle, which are those that the
// function's owner may see. With errCountedEnough, there are at least n.
func countExisting(ctx context.Context, name, glob string) (n uint64, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	q := admin.RunRequest{Trigger: name, Over: glob, DryRun: true}
	err = stream(ctx, admin.RunFunction, q, func(r admin.RunReport) error {
		n = r.Matched
		if n > mostExisting || r.Scanned > mostExamined && !r.Done {
			return errCountedEnough
		}
		return nil
	})
	return n, err
}
