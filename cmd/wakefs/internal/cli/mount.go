package cli

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"log/syslog"
	"math"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/mountpoint"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/node"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/mount"
)

func newMount() *cobra.Command {
	var cfg node.AttachConfig
	var writes writeFlags
	var verbose, toSyslog bool
	var wait time.Duration
	var from settings
	var tokenFile, cacheSize string
	cmd := &cobra.Command{
		Use:   "mount NODE DIR",
		Short: "Mount the file system of a remote node, in the foreground",
		Long: `Mount the file system of a remote node, in the foreground. NODE is the HOST:PORT that the
node listens on (wakefs up --listen), or its data directory. A change that one mount has
acknowledged is visible on all others.

The first time, a HOST:PORT needs a token, which "wakefs token add" prints on the node. The
machine then stays admitted until that token is removed, and remembers the other nodes, so it no
longer depends on NODE.

An admitted machine ignores further tokens, unless its own was reusable; for other rights, give
another --state. In /etc/fstab, write suid=true and dev=true. A remount changes only ro, noexec,
nosuid and nodev.

While the cluster is unreachable, programs block and resume when it returns; a blocked program
can be killed. --patience sets a timeout after which they get an error.

Each flag is also a variable: --token-file is $WAKEFS_TOKEN_FILE.`,
		Example: `  wakefs mount box:7400 /mnt/wakefs --token wakefs1.…    # the first time
  wakefs mount box:7400 /mnt/wakefs`,
		Args: args(cobra.ExactArgs(2)),
		RunE: func(cmd *cobra.Command, a []string) error {
			if err := from.load(cmd.Flags()); err != nil {
				return err
			}
			cfg.Addr, cfg.Dir = a[0], a[1]
			if st, err := os.Stat(cfg.Addr); err == nil && st.IsDir() {
				cfg.Addr = admin.Socket(cfg.Addr)
			}
			if cfg.Patience < 0 {
				return from.blame(usagef("--patience %v: need a time such as 30s, or 0 for no timeout", cfg.Patience))
			}
			var err error
			if cfg.Relaxed, cfg.Buffers, err = writes.parse(); err != nil {
				return from.blame(err)
			}
			if cfg.Memory, err = writes.parseMemory(node.DefaultMountMemory); err != nil {
				return from.blame(err)
			}
			if cfg.CacheSize, err = parseCacheSize(cacheSize); err != nil {
				return from.blame(err)
			}
			logTo := io.Writer(os.Stderr)
			if toSyslog {
				if logTo, err = syslog.New(syslog.LOG_DAEMON|syslog.LOG_WARNING, "wakefs"); err != nil {
					logTo = io.Discard // no syslog, as in most containers
				}
			}
			out, log := setUpProcess(cmd.OutOrStdout(), logTo, verbose)
			cfg.LimitProcess()
			if cfg.Token, err = from.token(cfg.Token, tokenFile, log); err != nil {
				return err
			}
			return from.blame(attach(cmd.Context(), cfg, wait, out, log))
		},
	}
	f := cmd.Flags()
	f.StringVar(&cfg.Token, "token", "", "a token from \"wakefs token add\" on the node, which admits this machine")
	f.StringVar(&tokenFile, "token-file", "", "a file that holds the token, in place of --token")
	f.StringVar(&cfg.State, "state", "",
		"directory for this machine's credentials (default: /var/lib/wakefs, or ~/.local/state/wakefs)")
	f.DurationVar(&wait, "wait", 0, "how long to retry a node that is not up yet, for example at boot (default: no retries)")
	f.DurationVar(&cfg.Patience, "patience", 0,
		"timeout after which programs get an error while the node is unreachable (default: none)")
	f.BoolVar(&cfg.Suid, "suid", false, "honor setuid bits on the mount (root only)")
	f.BoolVar(&cfg.Dev, "dev", false, "allow device files on the mount (root only)")
	f.BoolVar(&cfg.ReadOnly, "read-only", false, "refuse changes on the mount")
	f.BoolVar(&cfg.NoExec, "noexec", false, "refuse to execute the files on the mount")
	writes.add(f)
	writes.addMemory(f, node.DefaultMountMemory)
	f.StringVar(&cfg.Cache, "cache", "",
		"directory on a local disk for copies of what programs read, which \"wakefs history erase\" does not reach")
	f.StringVar(&cacheSize, "cache-size", "10GiB", "space that the copies in --cache may take")
	f.StringVar(&cfg.Keeper, "keeper", "", keeperUsage)
	f.BoolVarP(&verbose, "verbose", "v", false, "log more")
	f.BoolVar(&toSyslog, "syslog", false, "log to syslog instead of standard error")
	if err := f.MarkHidden("syslog"); err != nil { // for mount(8)
		panic(err)
	}
	return cmd
}

func parseCacheSize(text string) (int64, error) {
	return sizeFlag("cache-size", text, client.MinStripeCache, math.MaxInt64)
}

// attachRetry is the time between attempts to reach a node with --wait.
const attachRetry = time.Second

// attach mounts the file system and serves it until it is unmounted or ctx ends. It retries an
// unreachable node for up to wait.
func attach(ctx context.Context, cfg node.AttachConfig, wait time.Duration, out io.Writer, log *slog.Logger) error {
	undo, err := mountpoint.Prepare(cfg.Dir)
	if err != nil {
		return err
	}
	mountpoint.Seal(cfg.Dir)
	cfg.Hides = mountpoint.AtBoot(cfg.Dir)
	paused := cfg.Keeper != "" && !isUnmounted(cfg.Dir)
	a, err := node.Attach(ctx, cfg, log)
	deadline := time.Now().Add(wait)
	for isUnavailable(err) && time.Now().Before(deadline) {
		if fs.Sleep(ctx, attachRetry) != nil {
			break
		}
		if paused && isUnmounted(cfg.Dir) {
			return fmt.Errorf("%s was unmounted during the start; start again to mount it", cfg.Dir)
		}
		a, err = node.Attach(ctx, cfg, log)
	}
	if err != nil {
		undo()
	}
	if isUnavailable(err) && !wire.IsHeld(err) {
		return &exitError{
			exitNoNode, fmt.Errorf("no node responds at %s: is it running there, with --listen? (%w)", cfg.Addr, err),
		}
	}
	if err != nil {
		return err
	}
	unmounted := mountpoint.Announce(cfg.Dir, originOf(&cfg), a.Unmounted())
	fmt.Fprintln(out, "ready")
	notify("READY=1")
	select {
	case <-ctx.Done():
		if pauses(ctx) {
			a.PauseOnClose()
		}
	case <-a.Unmounted():
		fmt.Fprintln(out, cfg.Dir, "was unmounted")
	case <-unmounted:
		fmt.Fprintln(out, cfg.Dir, "was unmounted")
	}
	return stop(ctx, out, a.Close)
}

// originOf returns what other commands need to reach the file system as a mount does.
func originOf(cfg *node.AttachConfig) mountpoint.Origin {
	if strings.ContainsRune(cfg.Addr, '/') {
		return mountpoint.Origin{Data: filepath.Dir(abs(cfg.Addr))}
	}
	origin := mountpoint.Origin{Node: cfg.Addr}
	if cfg.State != "" {
		origin.State = abs(cfg.State)
	}
	return origin
}

// isUnmounted reports whether wakefs is certainly not mounted at dir.
func isUnmounted(dir string) bool {
	at, err := mount.At(dir)
	return err == nil && at == ""
}
