package cli

import (
	"context"
	"fmt"
	"io"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/fs/node/admin"
)

func newExplain() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "explain NODE|DISK",
		Short: "Show why a disk has its score, and what would help",
		Long: `Show why a disk has its score, which decides how much new data it gets. The score is 100 times
the product of its terms. Give a node's name or ID for all of its disks, or a disk's number.`,
		Args: args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			list, err := call(cmd.Context(), admin.Explain, admin.ExplainRequest{What: a[0]})
			if err != nil {
				return err
			}
			if asJSON {
				return printJSON(cmd.OutOrStdout(), admin.List[admin.Explained](list))
			}
			return printExplained(cmd.OutOrStdout(), list)
		},
		ValidArgsFunction: completeFirst(func(ctx context.Context) (names []string) {
			list, _ := call(ctx, admin.ListNodes, admin.None{})
			for i := range list {
				names = append(names, list[i].Name)
			}
			return names
		}),
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// states explains the disk states that a score does not show.
var states = map[string]string{
	admin.DiskSlow:     "; it gets no new data because the others are much faster, unless the protection needs it or they fill up",
	admin.DiskFull:     "; it gets no new data because it is full",
	admin.DiskDraining: "; it gets no new data because it is being drained",
	admin.DiskFailed:   "; it gets no new data because it has failed",
	admin.DiskAway:     "; it gets no new data because it is unreachable",
}

func printExplained(out io.Writer, list []admin.Explained) error {
	if len(list) == 0 {
		fmt.Fprintln(out, "the node has no disks")
	}
	for i := range list {
		d := &list[i]
		if i > 0 {
			fmt.Fprintln(out)
		}
		fmt.Fprintf(out, "disk %d of %s: %.0f of 100%s\n", d.ID, d.Node, d.Score, states[d.State])
		const paces = "its fastest %s takes %.1f ms, and that of most other disks %.1f ms\n"
		if d.PeersPace > 0 {
			fmt.Fprintf(out, paces, "write", 1000*d.Pace, 1000*d.PeersPace)
		}
		if d.PeersReadPace > 0 {
			fmt.Fprintf(out, paces, "read", 1000*d.ReadPace, 1000*d.PeersReadPace)
		}
		w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
		fmt.Fprintln(w, "TERM\tMEASURED\tFACTOR\tWHAT WOULD HELP")
		for _, t := range d.Terms {
			help := t.Help
			if help == "" {
				help = "-"
			}
			fmt.Fprintf(w, "%s\t%s\t%.0f %%\t%s\n", t.Term, d.Measured(t.Term), 100*t.Worth, help)
		}
		if err := w.Flush(); err != nil {
			return err
		}
	}
	return nil
}
