package cli

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// This file has the subcommands of watch for what needs a person: dead letters and lost holders.

// aboutWatch completes a command whose first argument is the name of a durable watch.
func aboutWatch(cmd *cobra.Command, run func(w *watcher, more []string) error) *cobra.Command {
	var w watcher
	cmd.RunE = func(cmd *cobra.Command, a []string) error {
		w.q = funcapi.WatchRequest{Name: a[0], Keep: true}
		w.out = printable(cmd.OutOrStdout())
		w.errs = cmd.ErrOrStderr()

		return run(&w, a[1:])
	}
	cmd.ValidArgsFunction = cobra.NoFileCompletions
	addFlags(cmd, "On a machine without a node", w.remoteFlags)
	return cmd
}

func newWatchDead() *cobra.Command {
	var asJSON bool
	var limit int
	cmd := &cobra.Command{
		Use: "dead NAME", Short: "List dead letters: events on which a durable watch has given up",
		Args: args(cobra.ExactArgs(1)),
	}
	cmd.Flags().IntVarP(&limit, "limit", "n", deadListed, "how many dead letters to list, oldest first")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")

	return aboutWatch(cmd, func(w *watcher, _ []string) error {
		if limit < 1 {
			return usagef("-n %d: at least 1", limit)
		}
		list, more, err := admin.ReadDeadLetters(w.q.Name, limit, func(q admin.FunctionRequest) (admin.List[admin.Invocation], error) {
			return callFor(cmd.Context(), w, admin.ListWatchLetters, q)
		})
		if err != nil {
			return err
		}
		if more {
			defer w.say("there are more dead letters than the oldest %d; -n NUMBER lists more", limit)
		}
		if asJSON {
			return printJSON(w.out, list)
		}
		w.printLetters(list)
		return nil
	})
}

func (w *watcher) printLetters(list []admin.Invocation) {
	if len(list) == 0 {
		fmt.Fprintln(w.out, "No dead letters.")
		return
	}
	for i := range list {
		inv := &list[i]
		fmt.Fprintf(w.out, "#%d  %s %q  %s\n    %s\n",
			inv.ID, inv.Event.Type, inv.Event.Path, english.Plural(int(inv.Attempt), "attempt", ""), readable(inv.Error))
	}
	fmt.Fprintf(w.out, "\n`%s` queues them again, `%s` discards them.\n", w.commandLine("retry"), w.commandLine("drop"))
}

func newWatchRetry() *cobra.Command {
	cmd := &cobra.Command{Use: "retry NAME [EVENT...]", Short: "Queue the dead letters of a durable watch again"}
	return requeueLetters(cmd, false, "%d queued again\n")
}

func newWatchDrop() *cobra.Command {
	cmd := &cobra.Command{Use: "drop NAME [EVENT...]", Short: "Discard the dead letters of a durable watch"}
	return requeueLetters(cmd, true, "%d discarded\n")
}

func requeueLetters(cmd *cobra.Command, drop bool, say string) *cobra.Command {
	cmd.Args = args(cobra.MinimumNArgs(1))
	return aboutWatch(cmd, func(w *watcher, events []string) error {
		q := funcapi.WatchRequeueRequest{Name: w.q.Name, Drop: drop}
		for _, word := range events {
			id, err := strconv.ParseUint(strings.TrimPrefix(word, "#"), 10, 64)
			if err != nil {
				return usagef("invalid event %q: expected a number; see `%s`", word, w.commandLine("dead"))
			}
			q.IDs = append(q.IDs, fs.InvocationID(id))
		}

		n, err := callFor(cmd.Context(), w, admin.RequeueWatch, q)
		if err != nil {
			return err
		}
		_, err = fmt.Fprintf(w.out, say, n)
		return err
	})
}

func newWatchRelease() *cobra.Command {
	cmd := &cobra.Command{
		Use: "release NAME", Short: "Let another watch take over from one whose machine is gone",
		Long: `Declare that the holder of a durable watch has ended, and so has its command. A watch that stands
by then takes over, and begins with the event that the holder had.

That is needed only if the holder could not report its end, and the next watch runs on another
machine. Make sure that the holder is gone: one that is merely cut off goes on with its command
until it reaches the cluster again.`,
		Args: args(cobra.ExactArgs(1)),
	}
	return aboutWatch(cmd, func(w *watcher, _ []string) error {
		was, err := callFor(cmd.Context(), w, admin.ReleaseWatch, funcapi.WatchReleaseRequest{Name: w.q.Name})
		if err != nil {
			return err
		}
		if was.ID == "" {
			return fmt.Errorf("no process holds a watch named %s; see `wakefs watch list`", readable(w.q.Name))
		}
		_, err = fmt.Fprintf(w.out, "Released: %s.\n", heldText(w.q.Name, was))
		return err
	})
}
