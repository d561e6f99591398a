package cli

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/mount"
	"github.com/wakefs/wakefs/mount/keeper"
)

func newKeep() *cobra.Command {
	var o keeper.Options
	cmd := &cobra.Command{
		Use:   "keep {SOCKET | -- COMMAND...}",
		Short: "Hold a mount while the process that serves it restarts",
		Long: `Hold a mount while the process that serves it restarts. Give the same SOCKET to "wakefs up" or
"wakefs mount" as --keeper, and run both as the same user. A restart, an upgrade or a crash of
that process is then a pause: open files, locks and buffered writes are kept.

A server that is stopped gives unsynced writes 15 seconds, or a minute on a single node. A keeper
that runs the server waits up to 15 seconds for it if it is stopped during a pause.

A server cannot resume the mount if the mount point, --suid, --dev, --local-locks, --read-only,
--noexec or the token's right to write has changed. Nor can it if the metadata was restored,
recovered or exchanged, the mount was unmounted, or the kept memory is unreadable. It then mounts
afresh, and programs lose their open files.

With "up" or "mount" as COMMAND, the keeper runs that process itself. It starts it again for as
long as there is a mount to hold, and otherwise exits with its exit code. SIGUSR1 restarts it from
the binary that is now on disk; ^C or SIGTERM unmounts and stops both. Any other COMMAND runs as it
does without "keep", and so does one with --keeper, --replace-disks or --wipe.`,
		Example: `  wakefs keep -- up --mount /mnt/wakefs

  wakefs keep /run/wakefs/keeper.sock &
  wakefs up --mount /mnt/wakefs --keeper /run/wakefs/keeper.sock`,
		Args: args(socketOrCommand),
		RunE: func(cmd *cobra.Command, a []string) error {
			if o.Timeout <= 0 || o.Timeout > keeper.MaxTimeout {
				return usagef("--timeout %v: need a time such as 5m, up to %v", o.Timeout, keeper.MaxTimeout)
			}
			if cmd.ArgsLenAtDash() == 0 {
				return supervise(cmd.Context(), a, o)
			}
			if err := shrinkProcess(); err != nil {
				return err
			}
			out, log := setUpProcess(cmd.OutOrStdout(), os.Stderr, true)
			o.Log = log
			k, err := keeper.Listen(a[0], o)
			if err != nil {
				return err
			}
			fmt.Fprintln(out, "ready")
			notify("READY=1")
			return keep(cmd.Context(), k)
		},
	}
	cmd.Flags().DurationVar(&o.Timeout, "timeout", keeper.DefaultTimeout,
		"how long programs wait for the next process before they get errors")
	return cmd
}

func socketOrCommand(cmd *cobra.Command, a []string) error {
	isSocket := cmd.ArgsLenAtDash() < 0 && len(a) == 1
	isCommand := cmd.ArgsLenAtDash() == 0 && len(a) > 0
	switch {
	case !isSocket && !isCommand:
		return errors.New("need either a socket, or -- and a command")
	case isSocket && (a[0] == "up" || a[0] == "mount"):
		return fmt.Errorf("need -- before a command: wakefs keep -- %s", a[0])
	case isCommand && cmd.Flags().Changed("data"):
		return errors.New("--data belongs to the command: put it after --")
	}
	return nil
}

// keep runs the keeper until ctx ends, and removes the dead mount that it may leave.
func keep(ctx context.Context, k *keeper.Keeper) error {
	dead, err := k.Run(ctx)
	if at, unseen := mount.At(dead); dead != "" && unseen == nil && at != "" {
		err = errors.Join(err, mount.Detach(dead))
	}
	return err
}
