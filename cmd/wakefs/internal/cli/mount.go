package cli

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"log/syslog"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/mountpoint"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node"
	"github.com/wakefs/wakefs/fs/node/admin"
)

func newMount() *cobra.Command {
	var cfg node.AttachConfig
	var writes writeFlags
	var verbose, toSyslog bool
	var wait time.Duration
	var from settings
	var tokenFile string
	cmd := &cobra.Command{
		Use:   "mount NODE DIR",
		Short: "Mount the file system of a node that runs elsewhere, in the foreground",
		Long: `Mount the file system of a node that runs elsewhere, in the foreground. NODE is the
HOST:PORT that the node listens at (wakefs up --listen), or its data directory. What one
mount has acknowledged is what every other shows next.

The first time, another machine needs a token, which "wakefs token" prints on the node. It
is then let in until that token is revoked.

While the node is away programs wait, and go on when it is back; a waiting program can
be killed. With --patience they get an error after that time.

Each flag is also a variable: --token-file is $WAKEFS_TOKEN_FILE.`,
		Example: "  wakefs mount box:7400 /mnt/wakefs --token wakefs1.…    # the first time\n  wakefs mount box:7400 /mnt/wakefs",
		Args:    args(cobra.ExactArgs(2)),
		RunE: func(cmd *cobra.Command, a []string) error {
			if err := from.load(cmd.Flags()); err != nil {
				return err
			}
			cfg.Addr, cfg.Dir = a[0], a[1]
			if st, err := os.Stat(cfg.Addr); err == nil && st.IsDir() {
				cfg.Addr = admin.Socket(cfg.Addr)
			}
			if cfg.Patience < 0 {
				return from.blame(usagef("--patience %v: need a time such as 30s, or 0 for no end", cfg.Patience))
			}
			var err error
			if cfg.Relaxed, cfg.Buffers, err = writes.parse(); err != nil {
				return from.blame(err)
			}
			logTo := io.Writer(os.Stderr)
			if toSyslog {
				if logTo, err = syslog.New(syslog.LOG_DAEMON|syslog.LOG_WARNING, "wakefs"); err != nil {
					logTo = io.Discard // there is none here, as in most containers
				}
			}
			out, log := settle(cmd.OutOrStdout(), logTo, verbose)
			if cfg.Token, err = from.token(cfg.Token, tokenFile, log); err != nil {
				return err
			}
			return from.blame(attach(cmd.Context(), cfg, wait, out, log))
		},
	}
	f := cmd.Flags()
	f.StringVar(&cfg.Token, "token", "", "what \"wakefs token\" printed on the node: lets this machine in")
	f.StringVar(&tokenFile, "token-file", "", "a file that holds the token, in place of --token")
	f.StringVar(&cfg.State, "state", "", "folder where this machine keeps its identity for the node (default: /var/lib/wakefs, or ~/.local/state/wakefs)")
	f.DurationVar(&wait, "wait", 0, "how long to ask for a node that does not answer yet, as one that starts together with this machine (default: not at all)")
	f.DurationVar(&cfg.Patience, "patience", 0, "how long programs wait while the node is away, then they get an error (default: until it is back)")
	f.BoolVar(&cfg.Suid, "suid", false, "setuid programs on the mount get their owner's rights (root only)")
	f.BoolVar(&cfg.Dev, "dev", false, "device files on the mount are devices (root only)")
	writes.add(f)
	f.BoolVarP(&verbose, "verbose", "v", false, "log more")
	f.BoolVar(&toSyslog, "syslog", false, "log there, as nobody reads standard error")
	if err := f.MarkHidden("syslog"); err != nil { // for mount(8)
		panic(err)
	}
	return cmd
}

// askAgain is how often a node is asked that is waited for.
const askAgain = time.Second

// attach mounts and waits until somebody wants it to end. A node may take some time to answer.
func attach(ctx context.Context, cfg node.AttachConfig, wait time.Duration, out io.Writer, log *slog.Logger) error {
	undo, err := mountpoint.Prepare(cfg.Dir)
	if err != nil {
		return err
	}
	mountpoint.Seal(cfg.Dir)
	cfg.Hides = mountpoint.AtBoot(cfg.Dir)
	a, err := node.Attach(ctx, cfg, log)
	for end := time.Now().Add(wait); fs.KindOf(err) == fs.KindUnavailable && time.Now().Before(end) && fs.Sleep(ctx, askAgain) == nil; {
		a, err = node.Attach(ctx, cfg, log)
	}
	if err != nil {
		undo()
	}
	if fs.KindOf(err) == fs.KindUnavailable {
		return &exitError{exitNoNode, fmt.Errorf("no node answers at %s: is it running there, with --listen? (%w)", cfg.Addr, err)}
	}
	if err != nil {
		return err
	}
	mountpoint.Announce(cfg.Dir)
	fmt.Fprintln(out, "ready")
	notify("READY=1")
	select {
	case <-ctx.Done():
	case <-a.Unmounted():
		fmt.Fprintln(out, cfg.Dir, "was unmounted")
	}
	return stop(ctx, out, a.Close)
}
