package cli

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/script"
)

func newWatch() *cobra.Command {
	w := watcher{q: funcapi.WatchRequest{}}
	var forget, list bool
	cmd := &cobra.Command{
		Use: "watch [GLOB… | '!GLOB'…]", Short: "Print file events as they happen",
		Long: `Print file events from the whole cluster, including changes by functions and other machines,
which inotify does not see. Globs are as in //wake:on, from the root of the file system; the
default is /**. To process files, use --on ready: it reports a file as "arrive" once it is whole,
and leaves out temporary names and files whose writer broke off. That is the default with --exec.

With --name the watch is durable: events are retained for the next watch of that name until they
have been printed or their command has succeeded. Each run sets its globs and --on anew, so repeat
them. The manual's reference/WATCHES.md describes outages, and two watches of one name.

--exec runs a command with sh for each event in turn, with WAKEFS_EVENT, WAKEFS_PATH (in the file
system), WAKEFS_FILE (below the node's mount), WAKEFS_OLD_PATH and WAKEFS_SIZE. If it fails, watch
exits with code 1, and a durable watch resumes at that event. With --attempts N the command is
tried up to N times, and then watch continues with the next event. A durable watch keeps the failed
one as a dead letter: see "dead", "retry" and "drop".

A read-only token, or one for a folder, allows no watch. Any other machine can read and remove every
durable watch.

A machine that only mounts uses the credentials of its mount. If it has none or several, use --node,
with the credentials that "wakefs mount" created there, or with --token. Commands then find files
below --mount.`,
		Example: `  wakefs watch
  wakefs watch '/in/**/*.csv' --json
  wakefs watch --node box:7400 --mount /mnt/wakefs --exec 'echo "$WAKEFS_FILE"'
  wakefs watch '/in/**' --name backup --exec 'rsync "$WAKEFS_FILE" backup:in/'
  wakefs watch '/video/*.mov' --name mp4 --attempts 3 --exec 'ffmpeg -y -i "$WAKEFS_FILE" "${WAKEFS_FILE%.mov}.mp4"'`,
		Args: watchArgs,
		RunE: func(cmd *cobra.Command, globs []string) error {
			if list {
				if len(globs) > 0 || forget || w.q.Name != "" || w.command != "" || w.at.Addr != "" {
					return usagef("--list shows all named watches, and runs on a node: it takes only --json and --data")
				}
				return listWatches(cmd.Context(), cmd.OutOrStdout(), w.json)
			}
			w.q.Globs = globs
			if len(globs) == 0 {
				w.q.Globs = []string{"/**"}
			}
			if w.command != "" && !cmd.Flags().Changed("on") {
				w.q.Events, w.onlyWhole = script.Ready, true
			}
			w.out, w.errs = cmd.OutOrStdout(), cmd.ErrOrStderr()
			w.q.Keep = w.q.Name != ""
			w.ownMount = cmd.Flags().Changed("mount")
			if forget {
				if !w.q.Keep {
					return usagef("--forget needs the --name of a watch")
				}
				return w.forget(cmd.Context())
			}
			if w.q.Keep {
				return w.runDurable(cmd.Context())
			}
			w.q.Name = strings.ToLower(rand.Text())
			return w.run(cmd.Context())
		},
	}
	f := cmd.Flags()
	f.StringVar(&w.q.Events, "on", "arrive,create,rename,remove,attrib",
		"events, as in //wake:on; ready, the default with --exec, is for whole files, and folder adds the files in a moved folder")
	f.StringVar(&w.q.Name, "name", "", "make the watch durable under this name")
	f.BoolVar(&list, "list", false, `the same as "wakefs watch list"`)
	f.BoolVar(&forget, "forget", false, `with --name: the same as "wakefs watch remove"`)
	f.StringVar(&w.command, "exec", "", "run this command for each event instead of printing it")
	f.IntVar(&w.attempts, "attempts", 0, "how often to try the --exec command before giving up on an event; 0 exits on failure")
	f.IntVarP(&w.count, "count", "n", 0, "exit after this many events; 0 means never")
	f.BoolVar(&w.once, "once", false, "exit when no events are left, to poll a durable watch")
	f.BoolVar(&w.json, "json", false, "print JSON, one event per line")
	f.StringVar(&w.mount, "mount", "", "the local mount point, for WAKEFS_FILE, or '' for none (default: the node's mount)")
	addFlags(cmd, "On a machine without a node", w.remoteFlags)
	cmd.AddCommand(newWatchList(), newWatchDead(), newWatchRetry(), newWatchDrop(), newWatchRelease(), newWatchRemove())
	return cmd
}

// watchArgs takes a word that is not a glob for a mistyped subcommand. The node checks the globs.
func watchArgs(cmd *cobra.Command, a []string) error {
	if len(a) == 0 || strings.ContainsAny(a[0], "/!*.") {
		return nil
	}
	return usagef("unknown command %q%s; a glob begins with /; see `wakefs watch --help`", a[0], nearCommand(cmd, a[0]))
}

// remoteFlags defines the flags that name a node on another machine.
func (w *watcher) remoteFlags(f *pflag.FlagSet) {
	f.StringVar(&w.at.Addr, "node", "", "the `HOST:PORT` where a node listens (default: the node of --data)")
	f.StringVar(&w.at.Token, "token", "", "with --node: a token from \"wakefs token add\", needed only the first time")
	f.StringVar(&w.at.State, "state", "",
		"with --node: directory for this machine's credentials (default: /var/lib/wakefs, or ~/.local/state/wakefs)")
}

func newWatchList() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use: "list", Short: "List the durable watches, with their waiting events, dead letters and holders",
		Args: args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return listWatches(cmd.Context(), cmd.OutOrStdout(), asJSON)
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

func newWatchRemove() *cobra.Command {
	cmd := &cobra.Command{
		Use: "remove NAME", Short: "Remove a durable watch, with its waiting events and dead letters",
		Args: args(cobra.ExactArgs(1)),
	}
	return aboutWatch(cmd, func(w *watcher, _ []string) error { return w.forget(cmd.Context()) })
}

func listWatches(ctx context.Context, out io.Writer, asJSON bool) error {
	list, err := call(ctx, admin.ListWatches, admin.None{})
	switch {
	case err != nil:
		return err
	case asJSON:
		return printJSON(out, list)
	case len(list) == 0:
		_, err := fmt.Fprintln(out, "No named watches: `wakefs watch --name NAME` creates one.")
		return err
	}
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "NAME\tWAITING\tOLDEST\tON")
	for _, w := range list {
		oldest := "-"
		if !w.Oldest.IsZero() {
			oldest = humanize.Time(w.Oldest)
		}
		fmt.Fprintf(table, "%s\t%d\t%s\t%s\n", readable(w.Name), w.Waiting, oldest, readable(w.On))
	}
	if err := table.Flush(); err != nil {
		return err
	}

	for _, w := range list {
		if w.Holder.ID != "" {
			fmt.Fprintf(out, "\nThe watch %s is held by process %d on %s, which took it %s.\n",
				readable(w.Name), w.Holder.PID, readable(w.Holder.Host), humanize.Time(w.Holder.Since))
		}
		noteDeadLetters(out, &w)
	}
	return nil
}

func noteDeadLetters(out io.Writer, w *admin.Watch) {
	if w.Dead > 0 {
		fmt.Fprintf(printable(out), "\nThe watch %s has given up on %s; see `%s`.\n",
			readable(w.Name), english.Plural(int(w.Dead), "event", ""), commandLine("watch", "dead", w.Name))
	}
}

// noteWatches names the watches with dead letters or waiting events, which pile up if a watch's
// program has ended.
func noteWatches(ctx context.Context, out io.Writer) error {
	list, err := call(ctx, admin.ListWatches, admin.None{})
	for _, w := range list {
		if w.Waiting > 0 {
			fmt.Fprintf(out, "\nThe watch %s has %s waiting; see `wakefs watch list`.\n",
				readable(w.Name), english.Plural(int(w.Waiting), "event", ""))
		}
		noteDeadLetters(out, &w)
	}
	return err
}
