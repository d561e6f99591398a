package cli

import (
	"context"
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"github.com/dustin/go-humanize"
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
			list, err := call[admin.List[admin.Explained]](cmd.Context(), "explain", admin.ExplainRequest{What: a[0]})
			if err != nil {
				return err
			}
			if asJSON {
				return printJSON(cmd.OutOrStdout(), list)
			}
			return printExplained(cmd.OutOrStdout(), list)
		},
		ValidArgsFunction: completeFirst(func(ctx context.Context) (names []string) {
			list, _ := call[[]admin.Node](ctx, "node.list", nil)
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
	admin.DiskSlow:     "; it gets no new data because the others are much faster",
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
		w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
		fmt.Fprintln(w, "TERM\tMEASURED\tFACTOR\tWHAT WOULD HELP")
		for _, t := range d.Terms {
			help := t.Help
			if help == "" {
				help = "-"
			}
			fmt.Fprintf(w, "%s\t%s\t%.0f %%\t%s\n", t.Term, measured(d, t.Term), 100*t.Worth, help)
		}
		if err := w.Flush(); err != nil {
			return err
		}
	}
	return nil
}

// measured returns the measurement behind a term of the score, with its unit.
func measured(d *admin.Explained, term string) string {
	switch term {
	case admin.TermWorks:
		if d.State == admin.DiskFailed {
			return "no: " + d.Failed
		}
		if d.State == admin.DiskAway {
			return "not known"
		}
		return "yes"
	case admin.TermSpace:
		return fmt.Sprintf("%s of %s free", humanize.IBytes(d.Free), humanize.IBytes(d.Capacity))
	case admin.TermIdle:
		return fmt.Sprintf("%.0f %% of the processors", 100*d.CPUIdle)
	case admin.TermLatency:
		return fmt.Sprintf("%.1f ms for a write", 1e3*d.Latency)
	case admin.TermQueue:
		return fmt.Sprintf("%.1f requests queued", d.Queue)
	case admin.TermErrors:
		return fmt.Sprintf("%.2g %% of requests", 100*d.Errors)
	case admin.TermSilence:
		if d.Silent == 0 && d.State == admin.DiskAway {
			return "no heartbeat since the leader changed"
		}
		return fmt.Sprintf("last heartbeat %v ago", time.Duration(d.Silent*float64(time.Second)).Round(100*time.Millisecond))
	case admin.TermRecovery:
		for _, t := range d.Terms {
			if t.Term == term && t.Worth < 0.995 {
				return "recovering from recent faults"
			}
		}
		return "no recent faults"
	}
	return "-"
}
