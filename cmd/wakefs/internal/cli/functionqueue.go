package cli

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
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
			list, err := admin.ReadWaiting(q, caller(cmd.Context(), admin.ListWaiting))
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
			printWaiting(out, &list)
			return nil
		},
	}
	cmd.Flags().IntVarP(&q.Limit, "limit", "n", 100, "how many events to list")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

func printWaiting(out io.Writer, list *admin.Waiting) {
	for i := range list.Invocations {
		inv := &list.Invocations[i]
		fmt.Fprintf(out, "#%d  %s  %s", inv.ID, readable(inv.Trigger), inv.Event.Type)
		if inv.Event.Path != "" {
			fmt.Fprintf(out, " %q", inv.Event.Path)
		}
		fmt.Fprintf(out, "  %s", humanize.Time(time.Unix(0, inv.Event.Time)))
		if inv.Event.Step > 0 {
			fmt.Fprintf(out, ", step %d", inv.Event.Step+1)
		}
		if !inv.Since.IsZero() {
			fmt.Fprintf(out, ", running for %v on %s", time.Since(inv.Since).Round(100*time.Millisecond), inv.Node)
		} else if inv.Open && inv.Reason == "" {
			fmt.Fprint(out, ", waiting until its writers have closed the file")
		} else if inv.RetryAt > time.Now().UnixNano() {
			fmt.Fprintf(out, ", to run %s", humanize.Time(time.Unix(0, inv.RetryAt)))
		}
		fmt.Fprintln(out)
		if inv.Reason != "" && inv.Reason != inv.Postponed {
			fmt.Fprintf(out, "    %s\n", strings.ReplaceAll(inv.Reason, "\n", "\n    "))
		}
		detail := func(label, text string) {
			if text != "" {
				fmt.Fprintf(out, "    %s: %s\n", label, strings.ReplaceAll(text, "\n", "\n    "))
			}
		}
		detail(fmt.Sprint("attempt ", inv.Attempt), inv.Error)
		detail("postponed", inv.Postponed)
		detail("output", inv.Output)
	}
	if more := list.Total - min(list.Total, uint64(len(list.Invocations))); more > 0 {
		fmt.Fprintf(out, "and %s more\n", humanize.Comma(int64(more)))
	}
	for _, name := range slices.Sorted(maps.Keys(list.Unrunnable)) {
		fmt.Fprintf(out, "\n%s\n", unrunnableText(name, list.Unrunnable[name]))
	}
}

// unrunnableText explains why the events of a function wait for a node.
func unrunnableText(name, why string) string {
	return fmt.Sprintf("The events of %s wait, because %s.", readable(name), why)
}

// outageText explains why events of a function wait for a server.
func outageText(f *admin.Function) string {
	return fmt.Sprintf("Events of %s have waited since %s, because %s.\nThey are tried again; see `%s`.",
		readable(f.Name), f.OutageSince.Local().Format(time.DateTime), readable(f.Outage),
		admin.CommandLine("function", "waiting", f.Name))
}

// obstaclesEvery is how often `function wait` looks for what holds events back.
const obstaclesEvery = 2 * time.Second

// reportObstacles prints once why the events of a function, or of any if name is empty, wait for a
// node, a server or a file. It returns when ctx ends.
func reportObstacles(ctx context.Context, out io.Writer, name string) {
	said := make(map[string]string)
	for fs.Sleep(ctx, obstaclesEvery) == nil {
		list, _ := call(ctx, admin.ListFunctions, admin.None{}) // the wait itself reports errors
		for _, f := range list {
			awaited := (name == "" || f.Name == name) && f.State == admin.StateLive && f.Backlog > 0
			w, text := f.FirstWait(), ""
			switch {
			case w.Cause == wait.Grant:
				text = unrunnableText(f.Name, w.Text())
			case w.Cause == wait.Outage:
				text = outageText(&f)
			case w.Cause.OfFile() && f.Postponed >= obstaclesEvery.Seconds():
				text = fmt.Sprintf("An event of %s is held back: %s.", readable(f.Name), readable(w.Text()))
			}
			if !awaited || text == "" || said[f.Name] == w.Text() {
				continue
			}

			said[f.Name] = w.Text()
			fmt.Fprintln(out, text)
		}
	}
}

func newTriggerWait() *cobra.Command {
	q := admin.WaitRequest{Timeout: time.Hour}
	var file string
	cmd := &cobra.Command{
		Use: "wait [NAME]", Short: "Wait until one function, or all, have no waiting or running events",
		Long: `Wait until saved scripts are live or refused, and no event is waiting or running. Use it in
scripts and tests before reading a function's results. Events of disabled or missing functions do
not count. A file that has been closed but is yet to arrive does, and so does an event that waits
for an unreachable or busy server, or for another file. So do passes over files, and work in steps.

The command prints the reason and exits with 7 if an event has failed for good during the wait, or
before it unless an earlier wait has reported that failure. A rejection is not a failure. The exit
code is also 7 if all remaining events wait for a file that has failed or was rejected at another
function.

A file counts as still open if the kernel takes over two seconds to report its last close.

With --file, wait only for the calls for the file that was sent to that path, wherever they have
moved it, and even if they have removed it. This covers the functions with ready or arrive, and all
calls that the file's results cause, through all stages. The exit code is 0 only if all of that is
done. If a file is rejected, has failed, or gets no call, the command prints the reason and exits
with 7. With NAME, only that function's call for the file counts.`,
		Example: `  cp *.jpg mnt/photos/ && wakefs function wait thumbnail && ls mnt/photos/thumbs
  cp a.csv mnt/inbox/ && wakefs function wait --file mnt/inbox/a.csv && cat mnt/json/a.json`,
		Args: args(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			if len(a) == 1 {
				q.Trigger = a[0]
			}
			if cmd.Flags().Changed("file") {
				defer warnOfScripts(cmd, q.Trigger)
				return waitForFile(cmd.Context(), cmd.ErrOrStderr(), q, file)
			}

			ctx, stop := context.WithCancel(cmd.Context())
			var reporting sync.WaitGroup
			reporting.Go(func() { reportObstacles(ctx, cmd.ErrOrStderr(), q.Trigger) })
			reporting.Go(func() { showPasses(ctx, q.Trigger) })
			end, err := call(ctx, admin.AwaitIdle, q)
			stop()
			reporting.Wait()
			if fs.KindOf(err) == fs.KindNotFound { // which names a missing script
				warnOfRefusals(cmd, q.Trigger)
				return err
			}
			for _, f := range warnOfScripts(cmd, q.Trigger) {
				if f.Unselected > 0 {
					fmt.Fprintln(cmd.ErrOrStderr(), "warning:", unselectedText(&f))
				}
			}
			if err != nil {
				return err
			}
			return reportWaitEnd(cmd.ErrOrStderr(), &end)
		},
	}
	cmd.Flags().DurationVar(&q.Timeout, "timeout", q.Timeout, "give up after this time, with exit code 1")
	cmd.Flags().StringVar(&file, "file", "", "wait for the file at this `PATH`, and exit with 7 unless it is done")
	return cmd
}

// deadListed is how many dead letters are listed by default.
const deadListed = 1000

func printMoreDead(out io.Writer, listed int) {
	fmt.Fprintf(out, "There are more dead letters than the oldest %s; `wakefs function dead -n NUMBER` lists more.\n",
		humanize.Comma(int64(listed)))
}

func newTriggerDead() *cobra.Command {
	var asJSON bool
	var limit int
	cmd := &cobra.Command{
		Use: "dead [NAME]", Short: "List dead letters: events on which a function has given up",
		Args: args(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			var q admin.FunctionRequest
			if len(a) == 1 {
				q.Trigger = a[0]
			}
			if limit < 1 {
				return usagef("-n %d: at least 1", limit)
			}
			list, more, err := admin.ReadDeadLetters(q.Trigger, limit, caller(cmd.Context(), admin.ListDeadLetters))
			if err != nil {
				return err
			}
			if more {
				defer printMoreDead(cmd.ErrOrStderr(), limit)
			}
			out := cmd.OutOrStdout()
			if asJSON {
				return printJSON(out, list)
			}
			functions, err := call(cmd.Context(), admin.ListFunctions, admin.None{})
			if err != nil {
				return err
			}
			if len(list) == 0 {
				printNoDeadLetters(out, q.Trigger, functions)
				return nil
			}
			for i := range list {
				inv := &list[i]
				attempts := fmt.Sprint(inv.Attempt, " attempts")
				if inv.Unfinished() {
					attempts = "held back"
				} else if inv.Lost() {
					attempts = "no call"
				}
				fmt.Fprintf(out, "#%d  %s  %s %q  %s\n    %s\n",
					inv.ID, readable(inv.Trigger), inv.Event.Type, inv.Event.Path, attempts,
					strings.ReplaceAll(inv.Error, "\n", "\n    "))
			}
			printDeadHelp(out, list, functions)
			return nil
		},
	}
	cmd.Flags().IntVarP(&limit, "limit", "n", deadListed, "how many dead letters to list, oldest first")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// printNoDeadLetters reports an empty list, and that a name, which may be mistyped, is unknown.
func printNoDeadLetters(out io.Writer, name string, functions []admin.Function) {
	fmt.Fprintln(out, "No dead letters.")
	known := slices.ContainsFunc(functions, func(f admin.Function) bool { return f.Name == name })
	if name != "" && !known {
		fmt.Fprintf(out, "There is no function %s; see `wakefs function list`.\n", readable(name))
	}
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
		fmt.Fprintln(out, "`wakefs function retry NAME` runs them again, `wakefs function drop NAME` discards them.")
	}
	if there && slices.ContainsFunc(list, admin.Invocation.Unfinished) {
		fmt.Fprintln(out, "To take an unfinished file as it is, add its number to the retry.")
	}
	if there && slices.ContainsFunc(list, func(inv admin.Invocation) bool { return inv.Lost() }) {
		fmt.Fprintln(out, "No retry runs a version that was overwritten or moved away. Put it back, and then drop its number.")
	}
	for _, name := range gone {
		if watch, ok := registry.NamedWatch(&fs.Trigger{Name: name}); ok {
			fmt.Fprintf(out, "For the watch %s, use `%s` or `%s`.\n",
				readable(watch), commandLine("watch", "retry", watch), commandLine("watch", "drop", watch))
			continue
		}
		fmt.Fprintf(out,
			"The function %s was removed: `wakefs function drop %s` discards its events. To run them, save its script again first.\n", name, name)
	}
}

func newTriggerRetry() *cobra.Command {
	return &cobra.Command{
		Use: "retry NAME [INVOCATION...]", Short: "Run dead letters again", Args: args(cobra.MinimumNArgs(1)),
		Long: `Run a function's dead letters again, or those with the given IDs. Events that are postponed, by
wake.RetryAfter or for a server, run now too.`,
		RunE: func(cmd *cobra.Command, a []string) error {
			warnOfScripts(cmd, a[0])
			err := requeue(cmd, a, admin.RequeueRequest{}, "%d queued to run again\n")
			if err != nil || len(a) > 1 {
				return err
			}
			return printHeldBack(cmd, a[0])
		},
	}
}

// printHeldBack names the unfinished files and the lost versions, which a retry of all dead
// letters omits.
func printHeldBack(cmd *cobra.Command, name string) error {
	letters, more, err := admin.ReadDeadLetters(name, deadListed, caller(cmd.Context(), admin.ListDeadLetters))
	if more {
		defer printMoreDead(cmd.ErrOrStderr(), deadListed)
	}
	for _, letter := range letters {
		if letter.Unfinished() {
			fmt.Fprintf(cmd.OutOrStdout(), "%q is unfinished; `wakefs function retry %s %d` takes it as it is\n",
				letter.Event.Path, readable(name), letter.ID)
		}
		if letter.Lost() {
			fmt.Fprintf(cmd.OutOrStdout(), "%q is left out: %s\n", letter.Event.Path, readable(letter.Error))
		}
	}
	return err
}

func newTriggerDrop() *cobra.Command {
	var q admin.RequeueRequest
	cmd := &cobra.Command{
		Use: "drop NAME [INVOCATION...]", Short: "Discard dead letters or waiting events",
		Long: `Discard a function's dead letters or, with --waiting, its waiting events and its passes over
files. Given invocation IDs, discard those events, whether dead or waiting. A call that is running
for a discarded event is stopped within seconds, and changes no file.`,
		Example: `  wakefs function drop thumbnail
  wakefs function drop thumbnail --waiting
  wakefs function drop thumbnail 17 18`,
		Args: args(cobra.MinimumNArgs(1)),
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

// parseInvocations parses invocation IDs. list is the subcommand that shows them.
func parseInvocations(words []string, list string) (ids []fs.InvocationID, err error) {
	for _, s := range words {
		id, err := strconv.ParseUint(strings.TrimPrefix(s, "#"), 10, 64)
		if err != nil {
			return nil, usagef("invalid invocation ID %q: expected a number; see `wakefs function %s`", s, list)
		}
		ids = append(ids, fs.InvocationID(id))
	}
	return ids, nil
}

func requeue(cmd *cobra.Command, a []string, q admin.RequeueRequest, say string) (err error) {
	q.Trigger = a[0]
	if q.IDs, err = parseInvocations(a[1:], "dead"); err != nil {
		return err
	}

	var dropped uint64
	if !q.Drop {
		dropped, _ = call(cmd.Context(), admin.RetryDrops, q) // the retry reports errors
	}
	n, err := call(cmd.Context(), admin.Requeue, q)
	if err == nil {
		fmt.Fprintf(cmd.OutOrStdout(), say, n)
		printUnselected(cmd.OutOrStdout(), dropped)
	}
	return err
}
