package cli

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/fs/node/admin"
)

func newFsck() *cobra.Command {
	var q admin.CheckRequest
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "fsck",
		Short: "Check the metadata, and the shards on the disks",
		Long: `Check that the metadata is consistent and the same on all nodes, that every extent has its
stripe, and that every stripe has all its shards. Each shard is read and verified by its checksums.
A node whose metadata differs gets the leader's. The file system stays online.
Exit code 4 means that damage was found and not all of it was repaired.

The majority decides whose metadata is right, and the leader breaks a tie.`,
		Args: args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			last, err := runFsck(cmd.Context(), q, asJSON)
			if err != nil {
				return err
			}
			out := cmd.OutOrStdout()
			if asJSON {
				err = printJSON(out, last)
			} else {
				printCheck(out, &last)
			}
			if err == nil && last.Damaged() {
				err = &exitError{exitDamaged, adviceFor(last)}
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&q.Quick, "quick", false, "only check that shards exist; do not read them")
	cmd.Flags().BoolVar(&q.Repair, "repair", false,
		"rebuild damaged shards, repair the metadata, and put files without a name into /lost+found")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// onlyInHistory is the advice for lost data that no present file has.
const onlyInHistory = "only the trash or a snapshot has the lost data; `wakefs history remove PATH` removes a file from them"

// adviceFor returns the error for a check that has found damage.
func adviceFor(r admin.CheckReport) error {
	r.OffsiteOnly = 0
	if !r.Damaged() {
		return errors.New("some data is not on the disks; `wakefs offsite status` says why")
	}
	if r.Lost > 0 && len(r.Files) == 0 {
		return errors.New("damage was found; " + onlyInHistory)
	}
	return errors.New("damage was found; `wakefs fsck --repair` rebuilds what can be rebuilt")
}

// runFsck runs the check, shows its progress on a terminal, and returns its last report.
func runFsck(ctx context.Context, q admin.CheckRequest, quiet bool) (admin.CheckReport, error) {
	var last admin.CheckReport
	progress := newProgress(quiet)
	defer progress.clear()
	err := stream(ctx, admin.RunCheck, q, func(r admin.CheckReport) error {
		progress.count(r.Phase, r.At, r.Of)
		last = r
		return nil
	})
	if err == nil && !last.Done {
		err = errors.New("the node stopped in the middle of the check: run it again")
	}
	return last, err
}

func printCheck(out io.Writer, r *admin.CheckReport) {
	fmt.Fprintf(out, "%d inodes, %d stripes, %d shards checked\n", r.Inodes, r.Stripes, r.Shards)
	m := &r.Metadata
	if len(m.Equal) > 1 {
		fmt.Fprintf(out, "the metadata is the same on %d nodes\n", len(m.Equal))
	}
	for _, name := range m.Unchecked {
		fmt.Fprintf(out, "the metadata on %s was not checked: the node is unreachable or lagging\n",
			readable(name))
	}
	for _, p := range r.Problems {
		fmt.Fprintln(out, "  "+p)
	}
	if len(r.Files) > 0 {
		fmt.Fprintf(out, "files with lost data%s:\n", firstOf(len(r.Files)))
	}
	for _, f := range r.Files {
		fmt.Fprintln(out, "  "+readable(f))
	}
	faults := m.Violations + uint64(len(m.Different))
	if faults > 0 {
		fmt.Fprintf(out, "%d faults in the metadata, %d repaired; it differs on %d nodes\n",
			m.Violations, m.Repaired, len(m.Different))
	}
	if r.OffsiteOnly > 0 {
		fmt.Fprintf(out, "%s only in the off-site bucket, which was not read\n", plural(int(r.OffsiteOnly), "stripe is", "stripes are"))
	}
	if r.Missing+r.Corrupt+r.Lost+r.Dangling == 0 {
		if faults+r.OffsiteOnly == 0 {
			fmt.Fprintln(out, "clean")
		}
		return
	}
	fmt.Fprintf(out, "%d shards missing, %d corrupt; %d stripes lost, %d extents without a stripe; %d shards repaired\n",
		r.Missing, r.Corrupt, r.Lost, r.Dangling, r.Repaired)
}

// firstOf notes that a report may have been truncated.
func firstOf(n int) string {
	if n < 100 {
		return ""
	}
	return fmt.Sprintf(" (the first %d)", n)
}
