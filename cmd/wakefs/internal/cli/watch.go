package cli

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers"
)

func newWatch() *cobra.Command {
	w := watcher{q: triggers.WatchRequest{}}
	var forget, list bool
	cmd := &cobra.Command{
		Use: "watch [GLOB… | '!GLOB'…]", Short: "Print file events as they happen",
		Long: `Print file events from the whole cluster, including changes by functions and other machines,
which inotify does not see. Globs are as in //wake:on, from the root of the file system; the
default is /**. To process files, use --on ready: it reports a file as "arrive" once it is whole,
and leaves out temporary names and files whose writer broke off.

With --name the watch is durable: events are retained for the next watch of that name until they
have been printed or their command has succeeded. Each run sets its globs and --on anew, so repeat
them. "list" shows the durable watches and how many events wait for each; "remove" removes one.

--exec runs a command with sh for each event in turn, with WAKEFS_EVENT, WAKEFS_PATH (in the file
system), WAKEFS_FILE (below the node's mount), WAKEFS_OLD_PATH and WAKEFS_SIZE. If it fails, watch
exits with code 1, and a durable watch resumes at that event. With --attempts N the command is
tried up to N times; then watch reports the failure and continues with the next event.

A durable watch survives an outage of its node.

A read-only token, or one for a folder, allows no watch. Any other machine can read and remove every
durable watch.

A machine that only mounts uses the credentials of its mount. If it has none or several, use --node,
with the credentials that "wakefs mount" created there, or with --token. Commands then find files
below --mount.`,
		Example: `  wakefs watch
  wakefs watch '/in/**/*.csv' --json
  wakefs watch --node box:7400 --mount /mnt/wakefs --exec 'echo "$WAKEFS_FILE"'
  wakefs watch '/in/**' --on ready --name backup --exec 'rsync "$WAKEFS_FILE" backup:in/'
  wakefs watch '/video/*.mov' --on ready --name mp4 --attempts 3 --exec 'ffmpeg -y -i "$WAKEFS_FILE" "${WAKEFS_FILE%.mov}.mp4"'`,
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
			w.out, w.errs = cmd.OutOrStdout(), cmd.ErrOrStderr()
			w.q.Keep = w.q.Name != ""
			if forget {
				if !w.q.Keep {
					return usagef("--forget needs the --name of a watch")
				}
				return w.forget(cmd.Context())
			}
			if !w.q.Keep {
				w.q.Name = strings.ToLower(rand.Text())
			}
			return w.run(cmd.Context())
		},
	}
	f := cmd.Flags()
	f.StringVar(&w.q.Events, "on", "arrive,create,rename,remove,attrib",
		"events, as in //wake:on; ready is for whole files, and folder adds the files in a moved folder")
	f.StringVar(&w.q.Name, "name", "", "make the watch durable under this name")
	f.BoolVar(&list, "list", false, `the same as "wakefs watch list"`)
	f.BoolVar(&forget, "forget", false, `with --name: the same as "wakefs watch remove"`)
	f.StringVar(&w.command, "exec", "", "run this command for each event instead of printing it")
	f.IntVar(&w.attempts, "attempts", 0, "how often to try the --exec command before skipping an event; 0 exits on failure")
	f.IntVarP(&w.count, "count", "n", 0, "exit after this many events; 0 means never")
	f.BoolVar(&w.once, "once", false, "exit when no events are left, to poll a durable watch")
	f.BoolVar(&w.json, "json", false, "print JSON, one event per line")
	f.StringVar(&w.mount, "mount", "", "the local mount point, for WAKEFS_FILE (default: the node's mount)")
	addFlags(cmd, "On a machine without a node", w.remoteFlags)
	cmd.AddCommand(newWatchList(), newWatchRemove())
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
		Use: "list", Short: "List the durable watches, with the number of events that wait for each",
		Args: args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return listWatches(cmd.Context(), cmd.OutOrStdout(), asJSON)
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

func newWatchRemove() *cobra.Command {
	var w watcher
	cmd := &cobra.Command{
		Use: "remove NAME", Short: "Remove a durable watch, and the events that wait for it",
		Args: args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			w.q = triggers.WatchRequest{Name: a[0], Keep: true}
			return w.forget(cmd.Context())
		},
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	addFlags(cmd, "On a machine without a node", w.remoteFlags)
	return cmd
}

func listWatches(ctx context.Context, out io.Writer, asJSON bool) error {
	list, err := call(ctx, admin.ListWatches, admin.None{})
	switch {
	case unknownCall(err):
		return errors.New("this node or the leader runs an older release, which cannot list watches; upgrade it")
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
	return table.Flush()
}

// noteWatches names the watches for which events wait. They pile up if a watch's program has ended.
func noteWatches(ctx context.Context, out io.Writer) error {
	list, err := call(ctx, admin.ListWatches, admin.None{})
	if unknownCall(err) {
		return nil
	}
	for _, w := range list {
		if w.Waiting > 0 {
			fmt.Fprintf(out, "\nThe watch %s has %s waiting; see `wakefs watch list`.\n",
				readable(w.Name), english.Plural(int(w.Waiting), "event", ""))
		}
	}
	return err
}

// unknownCall reports whether err comes from a node of a release that lacks the call.
func unknownCall(err error) bool { return fs.KindOf(err) == fs.KindUnsupported }

// watcher is the client side of a watch.
type watcher struct {
	q           triggers.WatchRequest
	command     string
	attempts    int
	count       int
	once        bool
	json        bool
	at          node.AttachConfig // a remote node; the local one if Addr is empty
	mount       string            // the local mount point; the node's if empty
	out         io.Writer
	errs        io.Writer
	unreachable bool // the last request failed to reach it
}

// send sends a request to the local node, or to the one named by --node.
func (w *watcher) send(ctx context.Context, q triggers.WatchRequest) (a admin.WatchAnswer, err error) {
	if w.at.Addr == "" {
		a, err = call(ctx, admin.PollWatch, q)
		if through != nil {
			a.Mount, a.RawMount = through.dir, nil
		}
		a.Mount = cmp.Or(w.mount, string(a.RawMount), a.Mount)
		return a, err
	}
	there, err := node.Ask(ctx, w.at)
	if err == nil {
		defer there.Close()
		w.at.Token = "" // it is spent, or was not needed
		a, err = admin.PollWatch.Call(ctx, there, q)
	}
	a.Mount = w.mount // the remote node's mount point is meaningless here
	if fs.KindOf(err) == fs.KindUnavailable {
		err = &exitError{exitNoNode, fmt.Errorf("no node responds at %s: %w", w.at.Addr, err)}
	}
	return a, err
}

func (w *watcher) run(ctx context.Context) error {
	err := w.watch(ctx)
	if err != nil && !w.q.Started {
		return err // the watch never started
	}
	if !w.q.Keep || len(w.q.Done) > 0 { // acknowledge handled events, even after ^C
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
		defer cancel()
		w.q.Forget = !w.q.Keep
		w.q.NoWait = true
		_, last := w.send(ctx, w.q)
		err = errors.Join(err, last)
	}
	return err
}

func (w *watcher) watch(ctx context.Context) error {
	w.q.NoWait = w.once
	for delivered := 0; ; {
		a, err := w.send(ctx, w.q)
		if ctx.Err() != nil {
			return nil // ^C is the normal way to stop
		}
		if w.shouldRetry(ctx, err) {
			continue
		}
		if err != nil {
			return err
		}
		w.q.Done, w.q.Started, w.unreachable = nil, true, false
		if w.once && len(a.Events) == 0 {
			return nil
		}
		for i := range a.Events {
			e := &a.Events[i]
			e.Path, e.OldPath = e.Paths()
			if err := w.deliver(ctx, e, a.Mount); err != nil {
				return err
			}
			w.q.Done = append(w.q.Done, e.ID)
			// Acknowledge at once: the command may have taken hours, and must not run again if this
			// process dies.
			if w.command != "" {
				w.heartbeat(ctx)
			}
			delivered++
			if delivered == w.count || ctx.Err() != nil {
				return nil
			}
		}
	}
}

// watchRetry is the time between attempts to reach an unreachable node.
const watchRetry = time.Second

// shouldRetry reports whether err is a temporary outage of the node, and if so waits before
// returning. The node retains the events of a named watch in the meantime.
func (w *watcher) shouldRetry(ctx context.Context, err error) bool {
	if e := (*exitError)(nil); !errors.As(err, &e) || e.code != exitNoNode || !w.q.Started || !w.q.Keep || w.once {
		return false
	}
	if !w.unreachable {
		fmt.Fprintln(printable(w.errs), "wakefs: "+err.Error()+" The watch resumes when it returns.")
	}
	w.unreachable = true
	return fs.Sleep(ctx, watchRetry) == nil
}

// heartbeat acknowledges handled events and keeps the watch alive. If it fails, the next request
// carries the acknowledgements.
func (w *watcher) heartbeat(ctx context.Context) {
	q := w.q
	q.Busy = true
	if _, err := w.send(ctx, q); err == nil {
		w.q.Done = nil
	}
}

// heartbeatEvery is the time between heartbeats while a command runs.
const heartbeatEvery = time.Minute

func (w *watcher) deliver(ctx context.Context, e *triggers.WatchEvent, mount string) error {
	switch {
	case w.command != "":
		return w.exec(ctx, e, mount)
	case w.json:
		return json.NewEncoder(printable(w.out)).Encode(e)
	case e.OldPath != "" && e.Type == fs.EventRename.String():
		_, err := fmt.Fprintf(w.out, "%s %s → %s\n", e.Type, readable(e.OldPath), readable(e.Path))
		return err
	}
	_, err := fmt.Fprintf(w.out, "%s %s\n", e.Type, readable(e.Path))
	return err
}

func (w *watcher) exec(ctx context.Context, e *triggers.WatchEvent, mount string) error {
	for attempt := 1; ; attempt++ {
		err := w.runCommand(ctx, e, mount)
		if err == nil || ctx.Err() != nil {
			return err
		}
		if w.attempts == 0 {
			next := "with --name the next watch would begin with this event"
			if w.q.Keep {
				next = "the next watch of this name begins with this event"
			}
			return fmt.Errorf("%w. The watch has ended: %s, and with --attempts N it skips an event after N tries",
				err, next)
		}
		if attempt >= w.attempts {
			fmt.Fprintf(w.errs, "wakefs: %v; after %d attempts the event is skipped\n", err, attempt)
			return nil
		}
		if err := fs.Sleep(ctx, min(time.Second<<(attempt-1), time.Minute)); err != nil {
			return err
		}
	}
}

func (w *watcher) runCommand(ctx context.Context, e *triggers.WatchEvent, mount string) error {
	cmd := exec.CommandContext(ctx, "sh", "-c", w.command)
	cmd.Stdout, cmd.Stderr = w.out, w.errs
	cmd.Env = append(os.Environ(), "WAKEFS_EVENT="+e.Type, "WAKEFS_PATH="+e.Path, "WAKEFS_OLD_PATH="+e.OldPath,
		fmt.Sprint("WAKEFS_SIZE=", e.Size))
	if mount != "" {
		cmd.Env = append(cmd.Env, "WAKEFS_FILE="+filepath.Join(mount, e.Path))
	}
	err := cmd.Start()
	if err == nil {
		ended := make(chan error, 1)
		go func() { ended <- cmd.Wait() }()
		err = w.await(ctx, ended)
	}
	if err != nil {
		return fmt.Errorf("the command of --exec failed for %s %s: %w", e.Type, readable(e.Path), err)
	}
	return nil
}

// await waits for a command to exit, and sends heartbeats meanwhile.
func (w *watcher) await(ctx context.Context, ended <-chan error) error {
	t := time.NewTicker(heartbeatEvery)
	defer t.Stop()
	for {
		select {
		case err := <-ended:
			return err
		case <-t.C:
			w.heartbeat(ctx)
		}
	}
}

func (w *watcher) forget(ctx context.Context) error {
	w.q.Forget = true
	_, err := w.send(ctx, w.q)
	return err
}
