package cli

import (
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

func newProtect() *cobra.Command {
	var q admin.ProtectRequest
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "protect",
		Short: "Show or set which failures the data must survive",
		Long: `Show or set which failures the data must survive. The default is the loss of one node, or of one
disk while there is only one node. New data follows a change at once, and stored data is moved
in the background until it does; "wakefs status" is not healthy until then. A lower setting
moves nothing. Without flags, the command shows the setting and what the data survives now.

With full disks, writes fail rather than get less protection. With failed ones, they get what the
others allow. Rewriting stops when the space is 80 % full. Data that avoids a slow disk may take
more space than df has promised.`,
		Example: "  wakefs protect\n  wakefs protect --failures 2 --dry-run\n  wakefs protect --against zone",
		Args:    args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("against") && !slices.Contains(failureDomains, q.Against) {
				return usagef("--against %s: need disk, node or zone", q.Against)
			}
			if cmd.Flags().Changed("failures") && (q.Failures < 1 || q.Failures > fs.MaxFailures) {
				return usagef("--failures %d: need 1 or 2", q.Failures)
			}
			response, err := call(cmd.Context(), admin.Protect, q)
			switch {
			case err != nil:
				return err
			case asJSON:
				return printJSON(cmd.OutOrStdout(), response)
			}
			return printProtection(cmd.OutOrStdout(), &response)
		},
	}
	cmd.Flags().StringVar(&q.Against, "against", "", "what may fail: disk, node or zone (default: as it is)")
	cmd.Flags().IntVar(&q.Failures, "failures", 0, "how many may fail at once: 1 or 2 (default: as it is)")
	cmd.Flags().BoolVar(&q.DryRun, "dry-run", false, "show the space and the data to move, and change nothing")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	_ = cmd.RegisterFlagCompletionFunc("against", // fails only for an unknown flag
		cobra.FixedCompletions(failureDomains, cobra.ShellCompDirectiveNoFileComp))
	return cmd
}

var failureDomains = []string{string(fs.DiskDomain), string(fs.NodeDomain), string(fs.ZoneDomain)}

func printProtection(out io.Writer, a *admin.ProtectAnswer) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "setting\tagainst %s\n", plural(a.Failures, a.Against, a.Against+"s"))
	fmt.Fprintf(w, "target\tsurvive %v\n", a.Target)
	fmt.Fprintf(w, "data\tsurvives %v now\n", a.Survives)
	if a.Unreadable > 0 {
		fmt.Fprintf(w, "\t%s CANNOT BE READ; see `%s`\n", humanize.IBytes(a.Unreadable), commandLine("status"))
	}
	if a.Below > 0 {
		fmt.Fprintf(w, "\t%s below the target\n", humanize.IBytes(a.Below))
	}
	fmt.Fprintf(w, "metadata\tsurvives %v now\n", withoutDisks(a.Metadata))
	fmt.Fprintf(w, "space\t%s for data, %s free\n", humanize.IBytes(a.Capacity), humanize.IBytes(a.Free))
	fmt.Fprintf(w, "to move\t%s\n", toMove(&a.Protection))
	for _, disk := range a.Add {
		fmt.Fprintf(w, "to add\ta disk on node %s; %s is sure to suffice\n", disk.Node, humanize.IBytes(disk.Size))
	}
	printRemarks(w, a.Remarks)
	if err := w.Flush(); err != nil || !a.DryRun {
		return err
	}
	_, err := fmt.Fprintln(out, "\nThis was a dry run: nothing was changed.")
	return err
}

// withoutDisks leaves out the disks of the metadata's tolerance, which equal its nodes.
func withoutDisks(t admin.Tolerance) admin.Tolerance {
	t.Disks = 0
	return t
}

// toMove describes the data that must be moved to reach the target.
func toMove(p *admin.Protection) string {
	switch {
	case p.ToMove == 0:
		return "nothing"
	case p.Stalled:
		return humanize.IBytes(p.ToMove) + ", waiting for space"
	case p.Left > 0:
		return fmt.Sprintf("%s, about %v left", humanize.IBytes(p.ToMove), time.Duration(p.Left*float64(time.Second)))
	}
	return humanize.IBytes(p.ToMove)
}

// protectionLine summarizes the protection for a status.
func protectionLine(st *admin.Status) string {
	p := st.Protection
	data := "data"
	if st.Unreadable > 0 {
		data = "readable data"
	}
	line := fmt.Sprintf("%s survives %v; metadata survives %v", data, p.Survives, withoutDisks(p.Metadata))
	if p.ToMove > 0 {
		line += "; to move: " + toMove(p)
	}
	return line
}

// printRemarks adds a row for each remark to a table.
func printRemarks(w io.Writer, remarks []admin.Problem) {
	for _, r := range remarks {
		fmt.Fprintf(w, "note\t%v\n", r)
	}
}
