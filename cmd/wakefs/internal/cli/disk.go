package cli

import "github.com/spf13/cobra"

func newDisk() *cobra.Command {
	return &cobra.Command{Use: "disk", Short: "List, add, remove and replace disks", Args: subcommand}
}
