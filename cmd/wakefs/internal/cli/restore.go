package cli

import (
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/fs/node"
)

func newRestore() *cobra.Command {
	var cfg node.Config
	var lost int
	cmd := &cobra.Command{
		Use:   "restore [FILE]",
		Short: "Restore lost metadata from the data disks or from a backup",
		Long: `Restore lost metadata into a data directory that has none, from FILE (- is standard input) or
from the newest copy on the data disks. The node must be stopped. Give all of its disks; the command
names any that are missing, and reports what has changed since the copy was made.`,
		Example: "  wakefs restore --data /srv/wakefs --disk /disk1 --disk /disk2 --disk /disk3",
		Args:    args(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			cfg.Data = dataDir
			file := ""
			if len(a) > 0 {
				file = a[0]
			}
			return node.Restore(&cfg, lost, file, cmd.InOrStdin(), cmd.OutOrStdout())
		},
	}
	cmd.Flags().StringArrayVar(&cfg.Disk, "disk", nil,
		"a folder that the node used as a disk; repeat it (default: as the data directory says)")
	cmd.Flags().IntVar(&lost, "lost", 0, "how many of the node's disks are permanently lost")
	cmd.Flags().IntVar(&cfg.Disks, "disks", 3, "how many folders of the data directory are disks")
	return cmd
}

func newRecover() *cobra.Command {
	var sure bool
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Continue from this node's metadata after a quorum is permanently lost",
		Long: `Continue from this node's metadata after a majority of the voters is permanently lost. The node
must be stopped. Without --yes, the command shows how old the metadata is and changes nothing.`,
		Args: args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return node.Recover(cmd.Context(), dataDir, sure, cmd.OutOrStdout(), slog.New(slog.DiscardHandler))
		},
	}
	cmd.Flags().BoolVar(&sure, "yes", false, "perform the recovery")
	return cmd
}
