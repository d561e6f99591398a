package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"os"
	"path/filepath"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/mountpoint"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/node"
)

func newUp() *cobra.Command {
	var cfg node.Config
	var writes writeFlags
	var from settings
	var tokenFile string
	cmd := &cobra.Command{
		Use:   "up",
		Short: "Run a node, in the foreground",
		Long: `Run a node, in the foreground: metadata, chunk servers on the disks, the mount, and the
functions. It prints "ready" when the mount answers; ^C unmounts and ends it. Killed and
started again it has lost nothing acknowledged. It begins a file system, or with --join
becomes one of the nodes of another.

Each flag is also a key of a YAML file (--config) and a variable: --write-buffers is
write-buffers and $WAKEFS_WRITE_BUFFERS. A flag goes before a variable, that before the file.`,
		Example: "  wakefs up --mount mnt --samples\n  wakefs up --data /srv/wakefs --mount /mnt/wakefs --disk /disk1 --disk /disk2 --disk /disk3\n  wakefs up --config /etc/wakefs/wakefs.yaml",
		Args:    args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := from.load(cmd.Flags()); err != nil {
				return err
			}
			if from.print {
				if err := from.write(cmd.OutOrStdout()); err != nil {
					return err
				}
			}
			cfg.Data = dataDir
			var err error
			if cfg.Relaxed, cfg.Buffers, err = writes.parse(); err != nil {
				return from.blame(err)
			}
			if from.print && from.file == "" {
				return from.blame(cfg.Validate())
			}
			if from.print {
				cfg.Token, err = from.token(cfg.Token, tokenFile, slog.New(slog.DiscardHandler))
				if errors.Is(err, os.ErrPermission) {
					return from.blame(cfg.Validate()) // only the node's user can know
				}
				if err == nil {
					err = cmp.Or(checkData(cfg.Data), cfg.Check(), mountpoint.Check(cfg.Mount))
				}
				return from.blame(err)
			}
			out, log := settle(cmd.OutOrStdout(), os.Stderr, cfg.Verbose)
			if cfg.Token, err = from.token(cfg.Token, tokenFile, log); err != nil {
				return err
			}
			return from.blame(up(cmd.Context(), cfg, out, log))
		},
	}
	f := cmd.Flags()
	f.SortFlags = false // they are defined in the order in which one comes to them
	from.addFile(f)
	f.StringVar(&cfg.Mount, "mount", "", "mount point: an empty directory, which is made if need be (default: no mount)")
	f.BoolVar(&cfg.Suid, "suid", false, "setuid programs on the mount get their owner's rights, as a root directory needs it (root only)")
	f.BoolVar(&cfg.Dev, "dev", false, "device files on the mount are devices, as a root directory needs it (root only)")
	f.BoolVar(&cfg.LocalLocks, "local-locks", false, "locks of files hold for the programs on this mount only, which makes databases on it up to twice as fast")
	f.IntVar(&cfg.Disks, "disks", 3, "how many folders of the data directory to use as disks")
	f.StringArrayVar(&cfg.Disk, "disk", nil, "a folder to use as a disk, one on each real disk; repeat it")
	f.BoolVar(&cfg.Replace, "replace-disks", false, "a disk's folder that is empty now replaces the lost disk")
	f.StringArrayVar(&cfg.Wipe, "wipe", nil, "a disk whose content may go if it is of another file system, or, with --replace-disks, a missing one that is gone for good; repeat it")
	f.DurationVar(&cfg.KeepDeleted, "keep-deleted", node.DefaultKeepDeleted, "how long deleted and moved data stays on the disks if there is room, so that a backup of the metadata stays good; the leader's value counts")
	f.BoolVar(&cfg.Samples, "samples", false, "install the sample functions in /triggers")
	f.StringVar(&cfg.Triggers, "triggers", "", "a folder of this host whose scripts are published as they are saved")
	writes.add(f)
	f.StringVar(&cfg.Listen, "listen", "", "TCP address to serve besides the socket in the data directory, such as 0.0.0.0:7400; other machines need a token (wakefs token)")
	f.StringVar(&cfg.Advertise, "advertise", "", "address at which other machines reach this node, such as box1:7400 (default: what --listen says)")
	f.StringVar(&cfg.Join, "join", "", "join the file system of the node that listens at this HOST:PORT; once is enough")
	f.StringVar(&cfg.Token, "token", "", "what \"wakefs token --role node\" printed there: lets this node in")
	f.StringVar(&tokenFile, "token-file", "", "a file that holds the token, in place of --token")
	f.StringVar(&cfg.Metrics, "metrics", "", "TCP address that serves metrics for Prometheus at /metrics, such as 127.0.0.1:9400")
	f.StringArrayVar(&cfg.Owner, "owner-limit", nil, "what the functions of each user but root may use together: calls=NUMBER/TIME or cpu=TIME/TIME, such as cpu=10m/1h; repeat it")
	f.IntVar(&cfg.Workers, "workers", 0, "functions that run at once (default: twice the CPUs)")
	f.StringArrayVar(&cfg.AllowHTTP, "allow-http", nil, "let functions request URLs that begin so, such as https://hooks.example.com/, or \"public\" for all hosts with a public address; repeat it (default: none)")
	f.BoolVarP(&cfg.Verbose, "verbose", "v", false, "log more")
	mark(f, isSecret, "token")
	mark(f, isOnce, "replace-disks", "wipe")
	return cmd
}

// writeFlags are the flags of every mount about what is written to it.
type writeFlags struct{ durability, buffers string }

func (w *writeFlags) add(f *pflag.FlagSet) {
	f.StringVar(&w.durability, "durability", "close", "when writes are durable: close or fsync")
	f.StringVar(&w.buffers, "write-buffers", humanize.IBytes(client.DefaultBuffers), "memory for what was written and is not on disks yet; writers wait for it")
}

func (w *writeFlags) parse() (relaxed bool, buffers uint64, err error) {
	if w.durability != "close" && w.durability != "fsync" {
		return false, 0, usagef("--durability %s: close (what a close has returned is durable) or fsync (only what an fsync has)", w.durability)
	}
	if buffers, err = humanize.ParseBytes(w.buffers); err != nil || buffers < client.MinBuffers || buffers > math.MaxInt64 {
		return false, 0, usagef("--write-buffers %s: need a size such as 128MiB, at least %s", w.buffers, humanize.IBytes(client.MinBuffers))
	}
	return w.durability == "fsync", buffers, nil
}

func up(ctx context.Context, cfg node.Config, out io.Writer, log *slog.Logger) error {
	if err := cmp.Or(cfg.Validate(), checkData(cfg.Data)); err != nil {
		return err
	}
	undo, err := mountpoint.Prepare(cfg.Mount)
	if err != nil {
		return err
	}
	mountpoint.Seal(cfg.Mount)
	cfg.MountHides = mountpoint.AtBoot(cfg.Mount)
	n, err := node.Open(ctx, cfg, log)
	if err != nil {
		undo()
		if gone := node.Gone(err); gone != nil {
			return &exitError{exitRemoved, gone}
		}
		return err
	}
	go missData(ctx, abs(cfg.Data), log)
	if err := serve(ctx, n, &cfg, out); err != nil {
		_ = n.Close(context.WithoutCancel(ctx)) // the first error is the one that tells
		return err
	}
	return stop(ctx, out, n.Close)
}

// serve prints what there is and waits until somebody wants the node to end.
func serve(ctx context.Context, n *node.Node, cfg *node.Config, out io.Writer) error {
	st, err := n.Status(ctx)
	if err != nil {
		return err
	}
	if err := summary(&st, cfg, n.MetricsAddr(), out); err != nil {
		return err
	}
	if cfg.Samples {
		printSamples(out)
	}
	if cfg.Mount != "" {
		mountpoint.Announce(cfg.Mount)
	}
	fmt.Fprintln(out, "ready")
	notify("READY=1")
	select {
	case <-ctx.Done():
	case <-n.Unmounted():
		fmt.Fprintln(out, cfg.Mount, "was unmounted")
	case <-n.Removed():
		return &exitError{exitRemoved, n.Why()}
	}
	return nil
}

func abs(path string) string {
	if a, err := filepath.Abs(path); err == nil {
		return a
	}
	return path
}
