package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// runByState implements `function run --state` and --missing.
func runByState(cmd *cobra.Command, run admin.RunRequest, states []string, version string, asJSON bool) (err error) {
	q := admin.StateRunRequest{RunRequest: run, Version: version}
	for _, state := range states {
		q.States = append(q.States, fs.FileState(state))
	}
	if err := admin.CheckStates(q.States); err != nil {
		return usagef("--state: %w", err)
	}
	if version != "" && !isVersion(version) {
		return usagef("--version: give at least 4 characters of one from `%s`", commandLine("function", "history", q.Trigger))
	}

	out := cmd.OutOrStdout()
	last, err := runOver(cmd.Context(), out, admin.RunByState, q, &run, asJSON)
	if err != nil {
		return err
	}

	warnOfScripts(cmd, q.Trigger)
	if asJSON {
		return printJSON(out, last)
	}
	printRunByState(out, &last, &q, strings.Join(states, " or "))
	return nil
}

func printRunByState(out io.Writer, r *admin.RunReport, q *admin.StateRunRequest, states string) {
	switch {
	case r.Matched+r.Left > 0:
		printRun(out, r, &q.RunRequest)
	case q.Over != "" || q.Version != "":
		fmt.Fprintf(out, "no such file is %s\n", states)
	default:
		fmt.Fprintf(out, "no file is %s\n", states)
	}

	if r.MovedBack > 0 {
		verb := "has been moved"
		if q.DryRun {
			verb = "would be moved"
		}
		fmt.Fprintf(out, "each file that was put aside %s back to where it was sent: %s\n",
			verb, plural(int(r.MovedBack), "file", "files"))
	}
	if r.Left > 0 {
		fmt.Fprintf(out, "%s out; see `%s`\n"+
			"A file must be whole and within the rules. A file that was put aside needs its former folder, and must be the\n"+
			"last that was sent to its path.\n",
			plural(int(r.Left), "file is left", "files are left"), readable(commandLine("function", "why", r.FirstLeft)))
	}
	if changed := r.Matched - r.Queued; changed > 0 && !q.DryRun {
		fmt.Fprintf(out, "%s meanwhile; repeat the command to look again\n", plural(int(changed), "file has changed", "files have changed"))
	}
	if slices.Contains(q.States, fs.FileMissing) {
		printUnknown(out, q.Trigger, r.Unknown)
	}
}
