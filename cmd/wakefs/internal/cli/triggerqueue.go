package cli

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

func newTriggerWaiting() *cobra.Command {
	var q admin.WaitingRequest
	var asJSON bool
	cmd := &cobra.Command{
		Use: "waiting [NAME]", Short: "List waiting and running events, oldest first", Args: args(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			if len(a) == 1 {
				q.Trigger = a[0]
			}
			if q.Limit < 1 {
				return usagef("-n %d: at least 1", q.Limit)
			}
			list, err := call[admin.Waiting](cmd.Context(), "trigger.waiting", q)
			if err != nil {
				return err
			}
			out := cmd.OutOrStdout()
			if asJSON {
				return printJSON(out, list)
			}
			if len(list.Invocations) == 0 {
				fmt.Fprintln(out, "No events are waiting.")
				return nil
			}
			for i := range list.Invocations {
				inv := &list.Invocations[i]
				fmt.Fprintf(out, "#%d  %s  %s", inv.ID, readable(inv.Trigger), inv.Event.Type)
				if inv.Event.Path != "" {
					fmt.Fprintf(out, " %q", inv.Event.Path)
				}
				fmt.Fprintf(out, "  %s", humanize.Time(time.Unix(0, inv.Event.Time)))
				if !inv.Since.IsZero() {
					fmt.Fprintf(out, ", running for %v on %s", time.Since(inv.Since).Round(100*time.Millisecond), inv.Node)
				} else if inv.RetryAt > time.Now().UnixNano() {
					fmt.Fprintf(out, ", to run %s", humanize.Time(time.Unix(0, inv.RetryAt)))
				}
				fmt.Fprintln(out)
				if inv.Error != "" {
					fmt.Fprintf(out, "    attempt %d: %s\n", inv.Attempt, strings.ReplaceAll(inv.Error, "\n", "\n    "))
				}
			}
			if more := list.Total - min(list.Total, uint64(len(list.Invocations))); more > 0 {
				fmt.Fprintf(out, "and %s more\n", humanize.Comma(int64(more)))
			}
			return nil
		},
	}
	cmd.Flags().IntVarP(&q.Limit, "limit", "n", 100, "how many events to list")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

func newTriggerWait() *cobra.Command {
	q := admin.WaitRequest{Timeout: time.Hour}
	cmd := &cobra.Command{
		Use: "wait [NAME]", Short: "Wait until one function, or all, have no waiting or running events",
		Long: `Wait until saved scripts are live or refused, and no event is waiting or running. Use it in
scripts and tests before reading a function's results. Dead letters and events of disabled
functions do not count.`,
		Example: "  cp *.jpg mnt/photos/ && wakefs trigger wait thumbnail && ls mnt/photos/thumbs",
		Args:    args(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			if len(a) == 1 {
				q.Trigger = a[0]
			}
			_, err := call[struct{}](cmd.Context(), "trigger.wait", q)
			return err
		},
	}
	cmd.Flags().DurationVar(&q.Timeout, "timeout", q.Timeout, "give up after this time, with exit code 1")
	return cmd
}

func newTriggerDead() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use: "dead [NAME]", Short: "List dead letters: events on which a function has given up",
		Args: args(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			var q admin.FunctionRequest
			if len(a) == 1 {
				q.Trigger = a[0]
			}
			list, err := call[admin.List[admin.Invocation]](cmd.Context(), "trigger.dead", q)
			if err != nil {
				return err
			}
			out := cmd.OutOrStdout()
			if asJSON {
				return printJSON(out, list)
			}
			if len(list) == 0 {
				fmt.Fprintln(out, "No dead letters.")
				return nil
			}
			for i := range list {
				inv := &list[i]
				fmt.Fprintf(out, "#%d  %s  %s %q  %d attempts\n    %s\n",
					inv.ID, readable(inv.Trigger), inv.Event.Type, inv.Event.Path, inv.Attempt,
					strings.ReplaceAll(inv.Error, "\n", "\n    "))
			}
			functions, err := call[[]admin.Function](cmd.Context(), "trigger.list", nil)
			if err != nil {
				return err
			}
			printDeadHelp(out, list, functions)
			return nil
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// printDeadHelp explains what to do with dead letters. Those of a removed function cannot be
// retried.
func printDeadHelp(out io.Writer, list []admin.Invocation, functions []admin.Function) {
	there, gone := false, []string(nil)
	for i := range list {
		name := list[i].Trigger
		if slices.ContainsFunc(functions, func(f admin.Function) bool { return f.Name == name }) {
			there = true
		} else if !slices.Contains(gone, name) {
			gone = append(gone, name)
		}
	}
	fmt.Fprintln(out)
	if there {
		fmt.Fprintln(out, "`wakefs trigger retry NAME` runs them again, `wakefs trigger drop NAME` discards them.")
	}
	for _, name := range gone {
		fmt.Fprintf(out,
			"The function %s was removed: `wakefs trigger drop %s` discards its events. To run them, save its script again first.\n", name, name)
	}
}

func newTriggerRetry() *cobra.Command {
	return &cobra.Command{
		Use: "retry NAME [INVOCATION...]", Short: "Run dead letters again", Args: args(cobra.MinimumNArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			return requeue(cmd, a, admin.RequeueRequest{}, "%d queued to run again\n")
		},
	}
}

func newTriggerDrop() *cobra.Command {
	var q admin.RequeueRequest
	cmd := &cobra.Command{
		Use: "drop NAME [INVOCATION...]", Short: "Discard dead letters or waiting events",
		Long: `Discard a function's dead letters or, with --waiting, its waiting events. Given invocation
IDs, discard those events, whether dead or waiting.`,
		Example: "  wakefs trigger drop thumbnail\n  wakefs trigger drop thumbnail --waiting\n  wakefs trigger drop thumbnail 17 18",
		Args:    args(cobra.MinimumNArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			if q.Waiting && len(a) > 1 {
				return usagef("--waiting selects all waiting events: omit it or the invocation IDs")
			}
			q.Drop = true
			return requeue(cmd, a, q, "%d discarded\n")
		},
	}
	cmd.Flags().BoolVar(&q.Waiting, "waiting", false, "discard waiting events instead of dead letters")
	return cmd
}

func requeue(cmd *cobra.Command, a []string, q admin.RequeueRequest, say string) error {
	q.Trigger = a[0]
	for _, s := range a[1:] {
		id, err := strconv.ParseUint(strings.TrimPrefix(s, "#"), 10, 64)
		if err != nil {
			return usagef("invalid invocation ID %q: expected a number; see `wakefs trigger dead`", s)
		}
		q.IDs = append(q.IDs, fs.InvocationID(id))
	}
	n, err := call[uint64](cmd.Context(), "trigger.requeue", q)
	if err == nil {
		fmt.Fprintf(cmd.OutOrStdout(), say, n)
	}
	return err
}
