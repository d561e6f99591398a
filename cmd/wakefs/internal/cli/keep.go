package cli

import (
	"errors"
	"fmt"
	"os"
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/mount"
	"github.com/wakefs/wakefs/mount/keeper"
)

func newKeep() *cobra.Command {
	var o keeper.Options
	cmd := &cobra.Command{
		Use:   "keep SOCKET",
		Short: "Hold a mount while the process that serves it restarts",
		Long: `Hold a mount while the process that serves it restarts. Give the same SOCKET to "wakefs up" or
"wakefs mount" as --keeper, and run both as the same user. A restart, an upgrade or a crash of
that process is then a pause: open files, locks and buffered writes are kept.

Each mount needs a keeper of its own. Stopping the keeper ends a mount that is paused.`,
		Example: `  wakefs keep /run/wakefs/keeper.sock &
  wakefs up --mount /mnt/wakefs --keeper /run/wakefs/keeper.sock`,
		Args: args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			if o.Timeout <= 0 || o.Timeout > keeper.MaxTimeout {
				return usagef("--timeout %v: need a time such as 5m, up to %v", o.Timeout, keeper.MaxTimeout)
			}
			out, log := setUpProcess(cmd.OutOrStdout(), os.Stderr, true)
			o.Log = log
			k, err := keeper.Listen(a[0], o)
			if err != nil {
				return err
			}
			debug.FreeOSMemory() // that of the packages' initializers
			fmt.Fprintln(out, "ready")
			notify("READY=1")
			dead, err := k.Run(cmd.Context())
			if at, unseen := mount.At(dead); dead != "" && unseen == nil && at != "" {
				err = errors.Join(err, mount.Detach(dead))
			}
			return err
		},
	}
	cmd.Flags().DurationVar(&o.Timeout, "timeout", keeper.DefaultTimeout,
		"how long programs wait for the next process before they get errors")
	return cmd
}
