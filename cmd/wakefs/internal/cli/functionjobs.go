package cli

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// This file shows and ends a function's long work: its calls, steps and passes.

func newTriggerCancel() *cobra.Command {
	var passes bool
	var over string
	cmd := &cobra.Command{
		Use: "cancel NAME [INVOCATION...]", Short: "Stop running calls, or end a pass over files",
		Long: `Stop a function's running calls, on whichever node they run, and its work in steps. Given
invocation IDs, stop only the calls for those events. A canceled call changes no file, and its events
become dead letters. Waiting events still run: to hold them back, disable the function first.

With --passes or --over, end passes over files instead. Their remaining files get no call and no
dead letter. Running calls finish, and new files are handled as before.`,
		Example: `  wakefs function cancel video
  wakefs function cancel video 17
  wakefs function cancel video --over '/archive/**'`,
		Args: args(cobra.MinimumNArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			if !passes && over == "" {
				return cancelCalls(cmd, a[0], a[1:])
			}
			if len(a) > 1 {
				return usagef("a pass has no invocation ID: omit either the IDs, or --passes and --over")
			}
			return cancelPasses(cmd, admin.CancelPassesRequest{Trigger: a[0], Over: over})
		},
	}
	cmd.Flags().BoolVar(&passes, "passes", false, "end all of its passes over files")
	cmd.Flags().StringVar(&over, "over", "", "end the pass with this glob")
	return cmd
}

func cancelCalls(cmd *cobra.Command, name string, invocations []string) error {
	ids, err := parseInvocations(invocations, "waiting")
	if err != nil {
		return err
	}
	n, err := call(cmd.Context(), admin.CancelCalls, admin.CancelRequest{Trigger: name, IDs: ids})
	if err != nil {
		return err
	}

	out := cmd.OutOrStdout()
	fmt.Fprintf(out, "%d canceled\n", n)
	if n > 0 {
		fmt.Fprintf(out, "Canceled events are dead letters: `wakefs function retry %s` runs them again, "+
			"`wakefs function drop %[1]s` discards them.\n", readable(name))
	}

	list, err := call(cmd.Context(), admin.ListFunctions, admin.None{})
	for _, f := range list {
		if f.Name == name && len(f.Passes) > 0 && len(ids) == 0 {
			fmt.Fprintf(out, "Its pass over files goes on: `%s` ends that.\n", admin.CommandLine("function", "cancel", name, "--passes"))
		}
	}
	return err
}

func cancelPasses(cmd *cobra.Command, q admin.CancelPassesRequest) error {
	ended, err := call(cmd.Context(), admin.CancelPasses, q)
	if err != nil {
		return err
	}

	out := cmd.OutOrStdout()
	if len(ended) == 0 {
		fmt.Fprintln(out, "It has no pass over files.")
	}
	for _, p := range ended {
		fmt.Fprintf(out, "ended the pass over %s; %s of %s files get no call\n",
			readable(p.Over), humanize.Comma(int64(p.Canceled)), humanize.Comma(int64(p.Total)))
	}
	return nil
}

// printJobs prints how far a function's passes and steps have got.
func printJobs(out io.Writer, f *admin.Function) {
	if len(f.Passes)+len(f.Stepping) > 0 {
		fmt.Fprintln(out)
	}
	for i := range f.Passes {
		fmt.Fprintf(out, "%s: pass over %s: %s\n", readable(f.Name), readable(f.Passes[i].Over), admin.PassText(&f.Passes[i]))
	}
	for _, s := range f.Stepping {
		fmt.Fprintf(out, "%s: event #%d is at step %s\n", readable(f.Name), s.ID, humanize.Comma(int64(s.Steps+1)))
	}
}

// showPasses shows the progress of a function's oldest pass, or any function's if name is empty, on
// a terminal. It returns when ctx ends.
func showPasses(ctx context.Context, name string) {
	line := newProgress(false)
	defer line.clear()

	for line.redraws && fs.Sleep(ctx, obstaclesEvery) == nil {
		list, _ := call(ctx, admin.ListFunctions, admin.None{}) // the wait itself reports errors
		i := slices.IndexFunc(list, func(f admin.Function) bool { return (name == "" || f.Name == name) && len(f.Passes) > 0 })
		if i < 0 {
			line.clear()
			continue
		}
		line.show("pass", readable(list[i].Name)+": "+admin.PassText(&list[i].Passes[0]))
	}
}
