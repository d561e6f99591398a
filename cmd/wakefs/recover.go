package main

import (
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/fs/node"
)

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
