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
		Short: "Bring lost metadata back from the data disks, or from a backup",
		Long: `Bring lost metadata back, into a data directory that has none: the newest of the copies that nodes
keep on their data disks, or that in FILE (- is the standard input). No node may run there. All disks of
the node must be given; it names those that are missing. It says what a copy cannot know: what happened after it was made.`,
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
	cmd.Flags().StringArrayVar(&cfg.Disk, "disk", nil, "a folder that the node used as a disk; repeat it (default: as the data directory says)")
	cmd.Flags().IntVar(&lost, "lost", 0, "how many of the node's disks are lost for good")
	cmd.Flags().IntVar(&cfg.Disks, "disks", 3, "how many folders of the data directory are disks")
	return cmd
}

func newRecover() *cobra.Command {
	var sure bool
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Go on with this node's metadata when most of the nodes that had it are lost",
		Long: `Go on with this node's metadata when most of the nodes that decide about it are lost for
good. The node must not run. Without --yes it says how old the metadata is, and changes nothing.`,
		Args: args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return node.Recover(cmd.Context(), dataDir, sure, cmd.OutOrStdout(), slog.New(slog.DiscardHandler))
		},
	}
	cmd.Flags().BoolVar(&sure, "yes", false, "do it")
	return cmd
}
