package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/mountpoint"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node"
	"github.com/wakefs/wakefs/fs/bytesize"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/mount/frontend"
	"github.com/wakefs/wakefs/triggers/examples"
	"github.com/wakefs/wakefs/triggers/worker"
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
functions. It prints "ready" when the mount is usable; ^C unmounts and stops it. Nothing
acknowledged is lost if it is killed. A new node creates a file system or, with --join, joins
an existing cluster.

Each flag is also a key of a YAML file (--config) and a variable: --write-buffers is
write-buffers and $WAKEFS_WRITE_BUFFERS. A flag overrides a variable, which overrides the file.

A relative path in that file starts at the working folder. Behind NAT, give --advertise. A crash
leaves no core dump, which would hold files and keys, unless GOTRACEBACK=crash is set.`,
		Example: `  wakefs up --mount mnt --sample thumbnail --web 127.0.0.1:7480
  wakefs up --data /srv/wakefs --mount /mnt/wakefs --disk /disk1 --disk /disk2 --disk /disk3
  wakefs up --config /etc/wakefs/wakefs.yaml`,
		Args: args(cobra.NoArgs),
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
			if cfg.Memory, err = writes.parseMemory(node.DefaultMemory); err != nil {
				return from.blame(err)
			}
			if from.print && from.file == "" {
				return from.blame(cfg.Validate())
			}
			if from.print {
				cfg.Token, err = from.token(cfg.Token, tokenFile, slog.New(slog.DiscardHandler))
				if errors.Is(err, os.ErrPermission) {
					return from.blame(cfg.Validate()) // only the node's user can check further
				}
				if err == nil {
					err = cmp.Or(checkData(cfg.Data), cfg.Check(), mountpoint.Check(cfg.Mount))
				}
				return from.blame(err)
			}
			out, log := setUpProcess(cmd.OutOrStdout(), os.Stderr, cfg.Verbose)
			cfg.LimitProcess()
			worker.WidenSlack()
			if cfg.Token, err = from.token(cfg.Token, tokenFile, log); err != nil {
				return err
			}
			return from.blame(up(cmd.Context(), cfg, out, log))
		},
	}
	f := cmd.Flags()
	f.StringVar(&cfg.Mount, "mount", "", "mount point: an empty directory, created if missing (default: no mount)")
	from.addFile(f)
	writes.addMemory(f, node.DefaultMemory)
	f.BoolVarP(&cfg.Verbose, "verbose", "v", false, "log more")
	addFlags(cmd, "Disks", func(f *pflag.FlagSet) {
		f.StringArrayVar(&cfg.Disk, "disk", nil, "a folder to use as a disk, one on each real disk; repeat it")
		f.IntVar(&cfg.Disks, "disks", 3, "how many folders of the data directory to use as disks")
		f.StringVar(&cfg.DiskClass, "disk-class", "",
			"fast or bulk, for all disks of this node (default: as recorded, and for a new disk as the kernel says)")
		f.BoolVar(&cfg.Replace, "replace-disks", false,
			"treat an empty disk folder as the replacement of a lost disk; ignored if the last start had it too")
		f.StringArrayVar(&cfg.Wipe, "wipe", nil,
			"a disk to erase if it belongs to another file system or, with --replace-disks, a missing disk to give up; repeat it")
		f.DurationVar(&cfg.KeepDeleted, "keep-deleted", node.DefaultKeepDeleted,
			"how long deleted and moved data stays on the disks if there is room, so that metadata backups stay usable; the leader's value applies")
	})
	addFlags(cmd, "Functions", func(f *pflag.FlagSet) {
		f.StringArrayVar(&cfg.Sample, "sample", nil,
			"a sample function to install in /triggers, such as thumbnail or csv2json; repeat it")
		f.BoolVar(&cfg.Samples, "samples", false,
			"install five samples: thumbnail, csv2json, checksum, wordindex, and chargeback, which wakes on every change")
		f.StringVar(&cfg.Triggers, "triggers", "", "a local folder whose scripts are published as they are saved")
		f.StringArrayVar(&cfg.AllowRun, "allow-run", nil,
			"let functions run this program in a sandbox: a name such as ffmpeg, or NAME=FILE; repeat it (default: none)")
		f.StringArrayVar(&cfg.RunPath, "run-path", nil,
			"a file or directory of this machine that those programs can read, besides /usr; repeat it")
		f.StringArrayVar(&cfg.AllowHTTP, "allow-http", nil,
			"let functions request URLs with this prefix, such as https://hooks.example.com/, or \"public\" for all hosts with a public address; repeat it (default: none)")
		f.StringArrayVar(&cfg.AllowTCP, "allow-tcp", nil,
			"let functions and their programs connect to this HOST:PORT, which implies --allow-loopback; repeat it (default: none)")
		f.BoolVar(&cfg.AllowLoopback, "allow-loopback", false, "let programs use TCP within their sandbox, if their script asks for it")
		f.BoolVar(&cfg.AllowRunFiles, "allow-run-files", false,
			"run compiled functions, and let functions run programs that are kept in wakefs, in the same sandbox")
		f.StringVar(&cfg.Scratch, "scratch", "",
			"a folder, best on a disk of its own, for the /tmp of programs whose script has a scratch budget (default: none)")
		f.IntVar(&cfg.Workers, "workers", 0, "functions that run at once (default: twice the CPUs, at least 4)")
		f.StringArrayVar(&cfg.Owner, "owner-limit", nil,
			"combined limit for the functions of each user except root: calls=NUMBER/TIME or cpu=TIME/TIME, such as cpu=10m/1h; repeat it")
		f.StringArrayVar(&cfg.OwnerBudget, "owner-budget", nil,
			"the most that one call of any user except root may use, such as memory=2GiB or wall=1h; repeat it")
	})
	addFlags(cmd, "Console and metrics", func(f *pflag.FlagSet) {
		f.StringVar(&cfg.Web.Listen, "web", "",
			"TCP address that serves the console, such as 127.0.0.1:7480; wakefs web prints a link that logs in")
		f.StringVar(&cfg.Web.Cert, "web-cert", "", "a PEM file with the certificate for the console over TLS; it is read again when it changes")
		f.StringVar(&cfg.Web.CertKey, "web-cert-key", "", "a PEM file with that certificate's private key")
		f.StringVar(&cfg.Web.URL, "web-url", "",
			"the URL at which browsers reach the console through a proxy, such as https://example.com/files")
		f.StringVar(&cfg.Web.Proxies, "web-proxies", "",
			"the IP addresses or networks of the proxies whose headers are believed, separated by commas")
		f.StringVar(&cfg.Web.UserHeader, "web-user-header", "",
			"the header in which those proxies name the user, for single sign-on, such as Remote-User")
		f.StringVar(&cfg.First.AdminPasswordFile, "first-admin-password-file", "",
			"a file with the password of an administrator, who is added once for the file system")
		f.StringVar(&cfg.First.Admin, "first-admin", "", "the name of that administrator (default: admin)")
		f.StringVar(&cfg.Metrics, "metrics", "",
			"TCP address that serves metrics for Prometheus at /metrics, such as 127.0.0.1:9400")
	})
	addFlags(cmd, "S3", func(f *pflag.FlagSet) {
		f.StringVar(&cfg.S3.Listen, "s3", "",
			"TCP address that serves the files over S3, such as 127.0.0.1:9000; clients need a key (wakefs s3 key add)")
		f.StringVar(&cfg.S3.Cert, "s3-cert", "", "a PEM file with the certificate for S3 over TLS; it is read again when it changes")
		f.StringVar(&cfg.S3.CertKey, "s3-cert-key", "", "a PEM file with that certificate's private key")
		f.StringVar(&cfg.S3.Domain, "s3-domain", "", "the host name of S3, such as s3.example.com; BUCKET.s3.example.com then works too")
		f.StringVar(&cfg.S3.URL, "s3-url", "",
			"the URL at which clients reach S3, such as https://s3.example.com; with http://, they need no TLS")
		f.StringVar(&cfg.First.S3KeysFile, "first-s3-keys-file", "",
			"a JSON file with access keys, which are added once for the file system")
		f.StringVar(&cfg.S3.Log, "s3-log", "", "a file that gets a line of JSON for each S3 request (default: none)")
	})
	addFlags(cmd, "Several machines", func(f *pflag.FlagSet) {
		f.StringVar(&cfg.Listen, "listen", "",
			"TCP address to serve besides the socket in the data directory, such as 0.0.0.0:7400; other machines need a token (wakefs token add)")
		f.StringVar(&cfg.Advertise, "advertise", "",
			"address at which other machines reach this node, such as box1:7400 (default: what --listen says)")
		f.StringVar(&cfg.Join, "join", "", "join the cluster of the node at this HOST:PORT; needed only the first time")
		f.StringVar(&cfg.Token, "token", "", "a token from \"wakefs token add --role node\", which admits this node")
		f.StringVar(&tokenFile, "token-file", "", "a file that holds the token, in place of --token")
		f.StringVar(&cfg.Zone, "zone", "",
			"the rack, room or site that this node shares with others, for \"wakefs protect --against zone\"; \".\" for none (default: as at the last start)")
		f.BoolVar(&cfg.WaitForNodes, "wait-for-second-copy", false,
			"while one of the only two nodes with room is down, make writes wait instead of storing their data on the other node alone; the leader's value applies")
	})
	addFlags(cmd, "History", func(f *pflag.FlagSet) {
		f.BoolVar(&cfg.History, "history", true,
			"start a new file system with snapshots, trash and undo")
		f.DurationVar(&cfg.SnapshotEvery, "snapshot-every", node.DefaultSnapshotEvery,
			"the interval between automatic snapshots; the leader's value applies")
	})
	addFlags(cmd, "Options of the mount", func(f *pflag.FlagSet) {
		writes.add(f)
		f.StringVar(&cfg.Keeper, "keeper", "", keeperUsage)
		f.BoolVar(&cfg.LocalLocks, "local-locks", false,
			"enforce file locks on this mount only, which makes databases on it faster")
		f.BoolVar(&cfg.Suid, "suid", false, "honor setuid bits on the mount, as a root file system needs (root only)")
		f.BoolVar(&cfg.Dev, "dev", false, "allow device files on the mount, as a root file system needs (root only)")
	})
	completeFlag(cmd, "sample", sampleNames(examples.Library()))
	mark(f, isSecret, "token")
	mark(f, isOnce, "replace-disks", "wipe")
	return cmd
}

const keeperUsage = "the socket of \"wakefs keep\", with which SIGTERM or a crash only pauses the mount (default: none)"

// pauses reports whether ctx was ended by a signal other than SIGINT, which always unmounts.
func pauses(ctx context.Context) bool {
	s, ok := errors.AsType[signalled](context.Cause(ctx))
	return ok && s.Signal != os.Interrupt
}

// writeFlags are the flags for writes and memory that up and mount share.
type writeFlags struct{ durability, buffers, memory string }

func (w *writeFlags) add(f *pflag.FlagSet) {
	f.StringVar(&w.durability, "durability", "close", "when writes are durable: close or fsync")
	f.StringVar(&w.buffers, "write-buffers", "",
		"memory for writes that are not on disk yet; writers block when it is full (default: a share of --memory)")
}

func (w *writeFlags) addMemory(f *pflag.FlagSet, usual uint64) {
	f.StringVar(&w.memory, "memory", "", fmt.Sprintf(
		"memory that this process aims at, without its functions; sizes its buffers and caches; at least 128MiB "+
			"(default: %s, or 40 %% of a smaller machine or container)",
		humanize.IBytes(usual)))
}

// maxMemory is more than any machine has, and keeps sums of sizes from overflowing.
const maxMemory = 1 << 50

func (w *writeFlags) parseMemory(usual uint64) (uint64, error) {
	if w.memory == "" {
		return frontend.FitMemory(usual), nil
	}
	bytes, err := sizeFlag("memory", w.memory, frontend.MinMemory, maxMemory)
	return uint64(bytes), err
}

// sizeFlag parses the value of a flag that is a size from least to most bytes.
func sizeFlag(name, text string, least, most int64) (int64, error) {
	size, err := bytesize.Parse(text)
	switch {
	case err != nil:
		return 0, usagef("--%s: %w", name, err)
	case size < least:
		return 0, usagef("--%s %s: need a size of at least %s", name, text, humanize.IBytes(uint64(least)))
	case size > most:
		return 0, usagef("--%s %s: need a size of at most %s", name, text, humanize.IBytes(uint64(most)))
	}
	return size, nil
}

func (w *writeFlags) parse() (relaxed bool, buffers uint64, err error) {
	if w.durability != "close" && w.durability != "fsync" {
		return false, 0,
			usagef("--durability %s: need close (durable when close returns) or fsync (durable only after fsync)",
				w.durability)
	}
	if w.buffers == "" {
		return w.durability == "fsync", 0, nil
	}
	size, err := sizeFlag("write-buffers", w.buffers, client.MinBuffers, maxMemory)
	return w.durability == "fsync", uint64(size), err
}

func up(ctx context.Context, cfg node.Config, out io.Writer, log *slog.Logger) error {
	if err := cmp.Or(cfg.Validate(), checkData(cfg.Data)); err != nil {
		return err
	}
	if err := abortOnCrash(); err != nil {
		log.Warn("a crash may leave a core dump with files and keys; turn core dumps off for this process", "err", err)
	}
	limitStop(ctx, log)
	undo, err := mountpoint.Prepare(cfg.Mount)
	if err != nil {
		return err
	}
	mountpoint.Seal(cfg.Mount)
	cfg.MountHides = mountpoint.AtBoot(cfg.Mount)
	n, err := node.Open(ctx, cfg, log)
	if err != nil {
		undo()
		if gone := node.FencingReason(err); gone != nil {
			return &exitError{exitRemoved, gone}
		}
		return adviseOnSocket(err)
	}
	go watchDataDir(ctx, abs(cfg.Data), log)
	err = serve(ctx, n, &cfg, out)
	if pauses(ctx) {
		n.PauseOnClose()
	}
	if err != nil {
		_ = n.Close(context.WithoutCancel(ctx)) // report the first error
		return err
	}
	return stop(ctx, out, n.Close)
}

// serve prints the node's summary and waits until the node should stop.
func serve(ctx context.Context, n *node.Node, cfg *node.Config, out io.Writer) error {
	st, err := n.Status(ctx)
	if ctx.Err() != nil { // the signal came during the start
		return nil
	}
	if err != nil {
		return err
	}
	if err := summary(&st, cfg, n, out); err != nil {
		return err
	}
	printSamples(out, cfg)
	var unmounted <-chan struct{}
	if cfg.Mount != "" {
		unmounted = mountpoint.Announce(cfg.Mount, mountpoint.Origin{Data: abs(cfg.Data)}, n.Unmounted())
	}
	fmt.Fprintln(out, "ready")
	notify("READY=1")
	select {
	case <-ctx.Done():
	case <-n.Unmounted():
		fmt.Fprintln(out, cfg.Mount, "was unmounted")
	case <-unmounted:
		fmt.Fprintln(out, cfg.Mount, "was unmounted")
	case <-n.Fenced():
		return &exitError{exitRemoved, n.FencingReason()}
	}
	return nil
}

func abs(path string) string {
	if a, err := filepath.Abs(path); err == nil {
		return a
	}
	return path
}

// adviseOnSocket adds advice to the error of a data directory that cannot hold the node's socket.
func adviseOnSocket(err error) error {
	op, ok := errors.AsType[*net.OpError](err)
	if !ok || op.Op != "listen" || op.Net != "unix" || !errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	return fmt.Errorf("%w; the data directory needs a file system with Unix sockets, which the drives of "+
		"Windows lack in WSL: give --data a folder in your Linux home folder", err)
}
