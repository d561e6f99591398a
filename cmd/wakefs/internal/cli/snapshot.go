package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/fs/node/admin"
)

func newSnapshot() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "snapshot",
		Short: "List, add and remove snapshots of the whole file system",
		Long: `A snapshot keeps the whole file system as it is, and takes no time or space until files change.
It appears read-only as .past/NAME in the root of every mount, where mkdir and rmdir do the same as
these commands. Data that programs have written but not yet closed or synced may be missing from it.`,
		Example: `  wakefs snapshot add before-upgrade
  cp -a mnt/.past/before-upgrade/project mnt/    # shares the data`,
	}
	cmd.AddCommand(newList(admin.ListSnapshots, "List the snapshots, oldest first", printSnapshots))
	var asJSON bool
	each := func(method admin.Method[admin.SnapshotRequest, admin.Snapshot], done string) func(*cobra.Command, []string) error {
		return func(cmd *cobra.Command, names []string) (all error) {
			for _, name := range names {
				s, err := call(cmd.Context(), method, admin.SnapshotRequest{Name: []byte(name)})
				if err == nil && asJSON {
					err = printJSON(cmd.OutOrStdout(), s)
				} else if err == nil {
					fmt.Fprintf(cmd.OutOrStdout(), "%s %s\n", done, readable(s.Path))
				}
				all = errors.Join(all, err)
			}
			return all
		}
	}
	for _, sub := range []*cobra.Command{{
		Use:   "add NAME",
		Short: "Take a snapshot, which stays until it is removed",
		Args:  args(cobra.ExactArgs(1)), RunE: each(admin.AddSnapshot, "created"),
		ValidArgsFunction: cobra.NoFileCompletions,
	}, {
		Use:   "remove NAME...",
		Short: "Remove snapshots; their space is freed in the background",
		Args:  args(cobra.MinimumNArgs(1)), RunE: each(admin.RemoveSnapshot, "deleted"),
		ValidArgsFunction: completeSnapshots,
	}} {
		sub.Flags().BoolVar(&asJSON, "json", false, "print JSON")
		cmd.AddCommand(sub)
	}
	return cmd
}

func completeSnapshots(cmd *cobra.Command, _ []string, _ string) (names []string, _ cobra.ShellCompDirective) {
	ctx, cancel := context.WithTimeout(cmd.Context(), 2*time.Second)
	defer cancel()
	list, _ := call(ctx, admin.ListSnapshots, admin.None{}) // no node, no names
	for _, s := range list {
		names = append(names, s.Name)
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}

func printSnapshots(out io.Writer, list []admin.Snapshot) error {
	if len(list) == 0 {
		fmt.Fprintln(out, "No snapshots. `wakefs snapshot add NAME` takes one.")
		return nil
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "NAME\tTAKEN\tKEPT")
	for _, s := range list {
		kept := "until it is deleted"
		if s.Automatic {
			kept = "automatically"
		}
		fmt.Fprintf(w, "%s\t%s\t%s\n", readable(s.Name), humanize.Time(s.Taken), kept)
	}
	return w.Flush()
}
