package cli

import (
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
	"time"

	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers"
)

func newWatch() *cobra.Command {
	w := watcher{q: triggers.WatchRequest{}}
	var forget bool
	cmd := &cobra.Command{
		Use: "watch [GLOB… | '!GLOB'…]", Short: "Print what happens to files, as it happens",
		Long: `Print what happens to files anywhere in the file system, also what functions and other machines do, which
inotify does not see. Paths and globs are as in //wake:on, from the root of the file system; without any, /**.

With --name what happens while nobody watches is kept, and told to the next watch of that name: each event
until it was printed, or its command was successful. Such a watch keeps events until it is ended by --forget.

A command of --exec is run by sh for one event after the other, with WAKEFS_EVENT, WAKEFS_PATH (in the file
system), WAKEFS_FILE (below the node's mount), WAKEFS_OLD_PATH and WAKEFS_SIZE. If it fails, watch ends with
exit code 1, and by --name the next one begins with that event. With --attempts N it is run again, up to N
times in all, and then watch tells of the failure and goes on with the next event.

A watch with a --name goes on when its node was away.

A machine without a node asks one by --node, with the identity that "wakefs mount" has made there, or a --token.
Commands find files below --mount then.`,
		Example: `  wakefs watch
  wakefs watch '/in/**/*.csv' --json
  wakefs watch --node box:7400 --mount /mnt/wakefs --exec 'echo "$WAKEFS_FILE"'
  wakefs watch '/in/**' --on arrive --name backup --exec 'rsync "$WAKEFS_FILE" backup:in/'
  wakefs watch '/video/*.mov' --on arrive --name mp4 --attempts 3 --exec 'ffmpeg -y -i "$WAKEFS_FILE" "${WAKEFS_FILE%.mov}.mp4"'`,
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, globs []string) error {
			if w.q.Globs = globs; len(globs) == 0 {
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
	f.StringVar(&w.q.Events, "on", "arrive,create,rename,remove,attrib", "events, as in //wake:on; with folder also of the files in a folder that is moved")
	f.StringVar(&w.q.Name, "name", "", "keep what happens while nobody watches, under this name")
	f.BoolVar(&forget, "forget", false, "end the watch of that --name, and drop what it has kept")
	f.StringVar(&w.command, "exec", "", "run this command for each event instead of printing it")
	f.IntVar(&w.attempts, "attempts", 0, "how often the command of --exec is tried for an event before it is left out; 0: the watch ends when it fails")
	f.IntVarP(&w.count, "count", "n", 0, "end after so many events; 0: never")
	f.BoolVar(&w.once, "once", false, "end when there is nothing more to tell, for a --name that is looked at now and then")
	f.BoolVar(&w.json, "json", false, "print JSON, an event a line")
	f.StringVar(&w.at.Addr, "node", "", "the `HOST:PORT` where a node listens (default: the node of --data)")
	f.StringVar(&w.at.Token, "token", "", "with --node: what \"wakefs token\" printed there, the first time")
	f.StringVar(&w.at.State, "state", "", "with --node: folder where this machine keeps its identity for the node (default: /var/lib/wakefs, or ~/.local/state/wakefs)")
	f.StringVar(&w.mount, "mount", "", "where this machine has the files, for WAKEFS_FILE (default: the node's mount)")
	return cmd
}

// watcher is the command's side of a watch.
type watcher struct {
	q        triggers.WatchRequest
	command  string
	attempts int
	count    int
	once     bool
	json     bool
	at       node.AttachConfig // a node elsewhere; without Addr it is this machine's
	mount    string            // where the files are here; empty: the node says it
	out      io.Writer
	errs     io.Writer
	met      bool // the node has answered
	away     bool // it did not the last time
}

// ask asks this machine's node, or the one that was named.
func (w *watcher) ask(ctx context.Context, q triggers.WatchRequest) (a admin.WatchAnswer, err error) {
	if w.at.Addr == "" {
		if a, err = call[admin.WatchAnswer](ctx, "watch", q); w.mount != "" {
			a.Mount = w.mount
		}
		return a, err
	}
	there, err := node.Ask(ctx, w.at)
	if err == nil {
		defer there.Close()
		a, err = admin.Call[admin.WatchAnswer](ctx, there, "watch", q)
	}
	a.Mount = w.mount // the other machine's says nothing here
	if fs.KindOf(err) == fs.KindUnavailable {
		err = &exitError{exitNoNode, fmt.Errorf("no node answers at %s: %w", w.at.Addr, err)}
	}
	return a, err
}

func (w *watcher) run(ctx context.Context) error {
	err := w.watch(ctx)
	if err != nil && !w.met {
		return err // it never began
	}
	if !w.q.Keep || len(w.q.Done) > 0 { // what was done is not to be told again, also after ^C
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
		defer cancel()
		w.q.Forget = !w.q.Keep
		w.q.NoWait = true
		_, last := w.ask(ctx, w.q)
		err = errors.Join(err, last)
	}
	return err
}

func (w *watcher) watch(ctx context.Context) error {
	w.q.NoWait = w.once
	for told := 0; ; {
		a, err := w.ask(ctx, w.q)
		if ctx.Err() != nil {
			return nil // ^C is how watching ends
		}
		if w.outlasts(ctx, err) {
			continue
		}
		if err != nil {
			return err
		}
		w.q.Done, w.met, w.away = nil, true, false
		if w.once && len(a.Events) == 0 {
			return nil
		}
		for i := range a.Events {
			e := &a.Events[i]
			if err := w.tell(ctx, e, a.Mount); err != nil {
				return err
			}
			w.q.Done = append(w.q.Done, e.ID)
			if w.command != "" { // it may have taken hours, and is not to run again, whatever happens to this process
				w.busy(ctx)
			}
			if told++; told == w.count || ctx.Err() != nil {
				return nil
			}
		}
	}
}

// nodeBack is how often a node that is away is asked again.
const nodeBack = time.Second

// outlasts tells whether an error says that the node is away for a while, and waits a moment then. It keeps the events of a named watch.
func (w *watcher) outlasts(ctx context.Context, err error) bool {
	if e := (*exitError)(nil); !errors.As(err, &e) || e.code != exitNoNode || !w.met || !w.q.Keep || w.once {
		return false
	}
	if !w.away {
		fmt.Fprintln(printable(w.errs), "wakefs: "+err.Error()+" The watch goes on when it is back.")
	}
	w.away = true
	return fs.Sleep(ctx, nodeBack) == nil
}

// busy tells the node what is done, and that somebody still watches. If it is away the next request tells it.
func (w *watcher) busy(ctx context.Context) {
	q := w.q
	q.Busy = true
	if _, err := w.ask(ctx, q); err == nil {
		w.q.Done = nil
	}
}

// busyEvery is how often a node hears that a command is still running.
const busyEvery = time.Minute

func (w *watcher) tell(ctx context.Context, e *triggers.WatchEvent, mount string) error {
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
			return fmt.Errorf("%w. The watch has ended: %s, and with --attempts N it goes on after N tries", err, next)
		}
		if attempt >= w.attempts {
			fmt.Fprintf(w.errs, "wakefs: %v; after %d attempts the event is left out\n", err, attempt)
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
	cmd.Env = append(os.Environ(), "WAKEFS_EVENT="+e.Type, "WAKEFS_PATH="+e.Path, "WAKEFS_OLD_PATH="+e.OldPath, fmt.Sprint("WAKEFS_SIZE=", e.Size))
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

// await returns how a command ended, and tells the node meanwhile that somebody watches.
func (w *watcher) await(ctx context.Context, ended <-chan error) error {
	t := time.NewTicker(busyEvery)
	defer t.Stop()
	for {
		select {
		case err := <-ended:
			return err
		case <-t.C:
			w.busy(ctx)
		}
	}
}

func (w *watcher) forget(ctx context.Context) error {
	w.q.Forget = true
	_, err := w.ask(ctx, w.q)
	return err
}
