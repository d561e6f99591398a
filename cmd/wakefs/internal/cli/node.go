package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

func newNodes() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "node",
		Short: "See the nodes of the file system, take one out",
		Args:  args(cobra.NoArgs),
	}
	cmd.AddCommand(newList("node.list", "List the nodes, with their space and how they are", printNodes), newNodeDrain(), newNodeFar(), newNodeRemove())
	return cmd
}

func printNodes(out io.Writer, list []admin.Node) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "NODE\tID\tADDRESS\tSCORE\tFREE\tDATA\tDISKS\tMETADATA\tSTATE")
	voters, alone := 0, (*admin.Node)(nil)
	for i := range list {
		n := &list[i]
		addr := n.Addr
		if addr == "" {
			addr = "-"
		}
		state := n.State
		switch {
		case n.State == admin.NodeDraining:
			state = fmt.Sprintf("draining: %s left", plural(int(n.Left), "stripe", "stripes"))
		case n.State == admin.NodeFailing:
			state = fmt.Sprintf("%d of %d disks cannot be used", n.Failed, n.Disks)
		}
		if n.Metadata == admin.MetaLeads || n.Metadata == admin.MetaVotes {
			voters, alone = voters+1, n
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%.0f\t%s\t%s\t%d\t%s\t%s\n", n.Name, n.ID, addr, n.Score, humanize.IBytes(n.Free), humanize.IBytes(n.Stored), n.Disks, n.Metadata, state)
	}
	if err := w.Flush(); err != nil || voters != 1 || len(list) == 1 {
		return err
	}
	fmt.Fprintf(out, "\n%s must not fail: it alone decides about the metadata. %s\n", called(alone, list), wouldHelp(list))
	return nil
}

// enoughToVote is how many nodes have to be fit to vote for any one of them to fail.
const enoughToVote = 3

// wouldHelp says what it takes for any node to fail, where one alone votes.
func wouldHelp(list []admin.Node) string {
	var far []string
	for i := range list {
		if list[i].Metadata == admin.MetaFar {
			far = append(far, called(&list[i], list))
		}
	}
	switch {
	case len(list)-len(far) >= enoughToVote:
		return "Others vote too when they have been there for ten seconds; then any one may."
	case len(list) >= enoughToVote:
		return fmt.Sprintf("Any one may when three can vote, and %s cannot: let one more node join, or take that back with `wakefs node far --undo %s`.", strings.Join(far, ", "), far[0])
	}
	return "With three nodes any one may."
}

// called is a node's name, and where it is if others have that name too.
func called(n *admin.Node, list []admin.Node) string {
	if slices.ContainsFunc(list, func(o admin.Node) bool { return o.ID != n.ID && o.Name == n.Name }) {
		return fmt.Sprintf("%s (%s)", n.Name, cmp.Or(n.Addr, n.ID))
	}
	return n.Name
}

func newNodeFar() *cobra.Command {
	var undo bool
	cmd := &cobra.Command{
		Use:   "far NODE",
		Short: "Keep a node out of the metadata, because its line is slow",
		Long: `Keep a node out of the metadata, because its line is slow: it serves and stores files and
runs functions, but does not vote on changes, so that nobody waits for it. NODE is its name, ID or
address. It takes effect within seconds.`,
		Args: args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			if _, err := call[admin.Node](cmd.Context(), "node.far", admin.NodeRequest{Node: a[0], Undo: undo}); err != nil || undo {
				return err
			}
			list, err := call[[]admin.Node](cmd.Context(), "node.list", nil)
			near := slices.DeleteFunc(slices.Clone(list), func(o admin.Node) bool {
				return o.Metadata == admin.MetaFar || o.ID == a[0] || o.Name == a[0] || o.Addr == a[0]
			})
			if err == nil && len(near) < enoughToVote && len(list) >= enoughToVote {
				fmt.Fprintf(cmd.ErrOrStderr(), "Only %s left that can vote, so one alone will decide about the metadata, and must not fail: `wakefs node list` says which. With three any one may.\n",
					plural(len(near), "node is", "nodes are"))
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&undo, "undo", false, "let the node have a part in the metadata again")
	return cmd
}

// drainEvery is how often the progress of a drain is looked at.
const drainEvery = time.Second

func newNodeDrain() *cobra.Command {
	var undo, wait bool
	cmd := &cobra.Command{
		Use:   "drain NODE",
		Short: "Move what a node stores to the others",
		Long: `Move what a node stores to the others, so that it can be switched off for good. NODE is
its name, ID or address. The node goes on serving meanwhile. It ends when nothing is left; ^C ends
the waiting and not the moving.`,
		Args: args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			n, err := call[admin.Node](cmd.Context(), "node.drain", admin.NodeRequest{Node: a[0], Undo: undo})
			if err != nil || undo || !wait {
				return err
			}
			return drained(cmd.Context(), n, cmd.OutOrStdout())
		},
	}
	cmd.Flags().BoolVar(&undo, "undo", false, "let the node take data again")
	cmd.Flags().BoolVar(&wait, "wait", true, "wait until nothing is left")
	return cmd
}

// drained waits until nobody needs a node any more, and tells how far it is.
func drained(ctx context.Context, n admin.Node, out io.Writer) error {
	for last := uint64(0); ; {
		if n.State != admin.NodeDraining {
			fmt.Fprintf(out, "%s is %s; `wakefs node remove %s` takes it out\n", n.Name, n.State, n.ID)
			return nil
		}
		if n.Left != last {
			fmt.Fprintf(out, "%s left\n", plural(int(n.Left), "stripe", "stripes"))
			last = n.Left
		}
		if err := fs.Sleep(ctx, drainEvery); err != nil {
			return fmt.Errorf("%s goes on being drained; `wakefs node drain --undo %s` takes that back", n.Name, n.ID)
		}
		list, err := call[[]admin.Node](ctx, "node.list", nil)
		if err != nil {
			return err
		}
		for _, o := range list {
			if o.ID == n.ID {
				n = o
			}
		}
	}
}

func newNodeRemove() *cobra.Command {
	var lost, files bool
	cmd := &cobra.Command{
		Use:   "remove NODE",
		Short: "Take a node out that was drained, or is lost",
		Long: `Take a node out for good and shut it out. It must have been drained, or, with --lost, be
away and never come back: then what it had is rebuilt from the others. If they do not suffice
for all files, nothing is changed without --lose-files.`,
		Args: args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			_, err := call[struct{}](cmd.Context(), "node.remove", admin.NodeRequest{Node: a[0], Lost: lost, LoseFiles: files})
			return err
		},
	}
	cmd.Flags().BoolVar(&lost, "lost", false, "the node will never come back")
	cmd.Flags().BoolVar(&files, "lose-files", false, "with --lost, also if files are lost with it")
	return cmd
}
