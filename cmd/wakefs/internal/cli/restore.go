package cli

import (
	"fmt"
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node"
)

func newRestore() *cobra.Command {
	var cfg node.Config
	var lost int
	var recovery string
	var offsite node.OffsiteRestore
	cmd := &cobra.Command{
		Use:   "restore [FILE]",
		Short: "Restore lost metadata from the disks or a backup, or everything from an off-site copy",
		Long: `Restore lost metadata into a data directory that has none, from FILE (- is standard input) or
from the newest copy on the data disks. The node must be stopped. Give all of its disks; the command
names any that are missing, and reports what has changed since the copy was made.

With --offsite, restore a whole file system from its off-site copy, into an empty data directory and
for any number of empty disks. Only the metadata is downloaded now. Once the node runs, it reads the
files from the bucket while it refills the disks.

What does not fit on the disks stays in the bucket. With --browse, the node never calls itself
healthy, and its history does not expire.`,
		Example: `  wakefs restore --data /srv/wakefs --disk /disk1 --disk /disk2 --disk /disk3
  wakefs restore --offsite recovery.json --data /srv/wakefs --disk /disk1 --disk /disk2`,
		Args: args(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			cfg.Data = dataDir
			switch {
			case recovery != "" && (len(a) > 0 || lost != 0):
				return usagef("--offsite takes neither a backup FILE nor --lost")
			case recovery != "":
				return restoreOffsite(cmd, recovery, &cfg, offsite)
			case offsite != node.OffsiteRestore{} || cmd.Flags().Changed("offsite"):
				return usagef("name the recovery file with --offsite")
			}
			file := ""
			if len(a) > 0 {
				file = a[0]
			}
			if isRecoveryFile(file) {
				return fmt.Errorf("%s is a recovery file, not a backup; name it with --offsite", file)
			}
			return node.Restore(&cfg, lost, file, cmd.InOrStdin(), cmd.OutOrStdout())
		},
	}
	cmd.Flags().StringArrayVar(&cfg.Disk, "disk", nil,
		"a folder that the node used as a disk; repeat it (default: as the data directory says)")
	cmd.Flags().IntVar(&lost, "lost", 0, "how many of the node's disks are permanently lost")
	cmd.Flags().IntVar(&cfg.Disks, "disks", 3, "how many folders of the data directory are disks")
	cmd.Flags().StringVar(&recovery, "offsite", "", "the recovery `file` of an off-site copy")
	cmd.Flags().StringVar(&offsite.Point, "point", "", "with --offsite: the `name` or number of the point (default: the newest)")
	cmd.Flags().IntVar(&offsite.Nodes, "nodes", 0, "with --offsite: refill only once the cluster has so many nodes")
	cmd.Flags().BoolVar(&offsite.Browse, "browse", false, "with --offsite: refill nothing, and disable all functions")
	return cmd
}

func newRecover() *cobra.Command {
	var sure bool
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Continue from this node's metadata after a quorum is permanently lost",
		Long: `Continue from this node's metadata after a majority of the voters is permanently lost. The node
must be stopped. Without --yes, the command shows how old the metadata is and changes nothing.
It also makes a single node accept metadata that is older than its disks.`,
		Args: args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return node.Recover(cmd.Context(), dataDir, sure, cmd.OutOrStdout(), slog.New(slog.DiscardHandler))
		},
	}
	cmd.Flags().BoolVar(&sure, "yes", false, "perform the recovery")
	return cmd
}
