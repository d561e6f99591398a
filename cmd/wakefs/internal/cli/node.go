package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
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
		Short: "List, drain and remove the nodes of the cluster",
		Long: `List, drain and remove the nodes of the cluster. To add one, run "wakefs token add --role node"
here, and "wakefs up --join HOST:PORT --token TOKEN" on the new machine.

In the list, METADATA is "copy" for a node that has the metadata but does not vote.`,
	}
	cmd.AddCommand(newList(admin.ListNodes, "List the nodes, with their space and state", printNodes), newNodeDrain(),
		newNodeFar(), newNodeRemove())
	return cmd
}

func printNodes(out io.Writer, list []admin.Node) error { return printNodeTable(out, list, true) }

// printNodeTable prints the nodes. Without a leader, the measurements of their disks are not known.
func printNodeTable(out io.Writer, list []admin.Node, known bool) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "NODE\tID\tADDRESS\tSCORE\tFREE\tDATA\tDISKS\tRELEASE\tMETADATA\tSTATE")
	voters, alone := 0, (*admin.Node)(nil)
	for i := range list {
		n := &list[i]
		if n.Metadata == admin.MetaLeads || n.Metadata == admin.MetaVotes {
			voters, alone = voters+1, n
		}
		measurements := "-\t-\t-\t-"
		if known {
			measurements = fmt.Sprintf("%.0f\t%s\t%s\t%d", n.Score, humanize.IBytes(n.Free), humanize.IBytes(n.Stored), n.Disks)
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n", n.Name, n.ID, cmp.Or(n.Addr, "-"), measurements,
			shownRelease(n, list), n.Metadata, nodeState(n))
	}
	if err := w.Flush(); err != nil || voters != 1 || len(list) == 1 {
		return err
	}
	fmt.Fprintf(out, "\n%s must not fail: it is the only voter. %s\n", displayName(alone, list), wouldHelp(list))
	return nil
}

// shownRelease returns a node's release, without its commit unless only that tells it from another.
func shownRelease(n *admin.Node, list []admin.Node) string {
	number, _, _ := strings.Cut(n.Release, "+")
	for _, other := range admin.Releases(list) {
		if otherNumber, _, _ := strings.Cut(other, "+"); otherNumber == number && other != n.Release {
			return readable(n.Release)
		}
	}
	return cmp.Or(readable(number), "-")
}

// replicaStates describes the states of a replica that are faults.
var replicaStates = map[string]string{
	admin.ReplicaFull:       "its metadata disk is full",
	admin.ReplicaUnwritable: "cannot write its raft log",
	admin.ReplicaDiverged:   "its metadata is being replaced",
	admin.ReplicaStalled:    "needs an upgrade",
	admin.ReplicaStopped:    "its metadata has stopped",
}

// nodeState describes a node's state, with all its faults.
func nodeState(n *admin.Node) string {
	var parts []string
	switch n.State {
	case admin.NodeOK, admin.NodeFailing, admin.NodeFull:
	case admin.NodeDraining:
		parts = append(parts, fmt.Sprintf("draining: %s left", plural(int(n.Left), "stripe", "stripes")))
		if n.Left == 0 { // a status does not count them all
			parts[0] = n.State
		}
	default:
		parts = append(parts, n.State)
	}
	if n.Unresponsive && n.State != admin.NodeAway {
		parts = append(parts, "does not respond")
	}
	isStarting := n.State == admin.NodeAway && n.Replica == ""
	if n.Failed > 0 && !n.Unresponsive && !isStarting {
		parts = append(parts, fmt.Sprintf("%d of %d disks cannot be used", n.Failed, n.Disks))
	}
	if n.Full > 0 {
		parts = append(parts, fmt.Sprintf("%d of %d disks full", n.Full, n.Disks))
	}
	if n.Slow > 0 {
		parts = append(parts, fmt.Sprintf("%d of %d disks slow", n.Slow, n.Disks))
	}
	if n.SlowMetadata {
		parts = append(parts, "its metadata disk is slow")
	}
	if fault := replicaStates[n.Replica]; fault != "" {
		parts = append(parts, fault)
	}
	return cmp.Or(strings.Join(parts, "; "), n.State)
}

// minVoters is the smallest number of voters that keeps a quorum when one fails.
const minVoters = 3

// wouldHelp explains what a cluster with a single voter needs to survive the loss of any node.
func wouldHelp(list []admin.Node) string {
	var far []string
	var farID string
	for i := range list {
		if list[i].Metadata == admin.MetaFar {
			far = append(far, displayName(&list[i], list))
			farID = cmp.Or(farID, list[i].ID)
		}
	}
	switch {
	case len(list)-len(far) >= minVoters:
		return "The others become voters after ten seconds in the cluster; then any one node may fail."
	case len(list) >= minVoters:
		return fmt.Sprintf("Surviving a failure takes three voters, and %s cannot vote: add a node, or run `%s`.",
			strings.Join(far, ", "), commandLine("node", "far", "--undo", farID))
	}
	return "With three nodes, any one may fail."
}

// displayName returns a node's name, with its address if the name is ambiguous.
func displayName(n *admin.Node, list []admin.Node) string {
	if slices.ContainsFunc(list, func(o admin.Node) bool { return o.ID != n.ID && o.Name == n.Name }) {
		return fmt.Sprintf("%s (%s)", n.Name, cmp.Or(n.Addr, n.ID))
	}
	return n.Name
}

func newNodeFar() *cobra.Command {
	var undo bool
	cmd := &cobra.Command{
		Use:   "far NODE",
		Short: "Exclude a node with a slow link from metadata replication",
		Long: `Exclude a node with a slow link from metadata replication. It still serves and stores files
and runs functions, but it is not part of the quorum, so no commit waits for it. NODE is its name,
ID or address. The change takes effect within seconds.`,
		Args: args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			if _, err := call(cmd.Context(), admin.SetFar,
				admin.NodeRequest{Node: a[0], Undo: undo}); err != nil || undo {
				return err
			}
			list, err := call(cmd.Context(), admin.ListNodes, admin.None{})
			near := slices.DeleteFunc(slices.Clone(list), func(o admin.Node) bool {
				return o.Metadata == admin.MetaFar || o.ID == a[0] || o.Name == a[0] || o.Addr == a[0]
			})
			if err == nil && len(near) < minVoters && len(list) >= minVoters {
				fmt.Fprintf(cmd.ErrOrStderr(),
					"Only %s left that can vote, so the cluster will have a single voter, which must not fail: `wakefs node list` shows which. With three voters, any one may fail.\n", plural(len(near), "node is", "nodes are"))
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&undo, "undo", false, "let the node replicate the metadata again")
	return cmd
}

// drainEvery is how often the progress of a drain is polled.
const drainEvery = time.Second

func newNodeDrain() *cobra.Command {
	var undo, wait bool
	cmd := &cobra.Command{
		Use:   "drain NODE",
		Short: "Move a node's data to the other nodes",
		Long: `Move a node's data to the other nodes, so that it can be removed. NODE is its name, ID or
address. The node keeps serving meanwhile. The command returns when no data is left; ^C stops
waiting, but not the drain.`,
		Args: args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			n, err := call(cmd.Context(), admin.DrainNode, admin.NodeRequest{Node: a[0], Undo: undo})
			if err != nil || undo || !wait {
				return err
			}
			return awaitDrained(cmd.Context(), n, cmd.OutOrStdout())
		},
	}
	cmd.Flags().BoolVar(&undo, "undo", false, "let the node receive new data again")
	cmd.Flags().BoolVar(&wait, "wait", true, "wait until nothing is left")
	return cmd
}

// awaitDrained prints the progress of a drain until it is complete.
func awaitDrained(ctx context.Context, n admin.Node, out io.Writer) error {
	for last, changed := uint64(0), time.Now(); ; {
		if n.State != admin.NodeDraining {
			fmt.Fprintf(out, "%s is %s; `%s` removes it\n", n.Name, n.State, commandLine("node", "remove", n.ID))
			return nil
		}
		if n.Left != last {
			fmt.Fprintf(out, "%s left\n", plural(int(n.Left), "stripe", "stripes"))
			last, changed = n.Left, time.Now()
		} else if time.Since(changed) > removalStall {
			fmt.Fprintf(out, "no progress for %v; `%s` shows if something is missing\n", removalStall, commandLine("status"))
			changed = time.Now()
		}
		if err := fs.Sleep(ctx, drainEvery); err != nil {
			return fmt.Errorf("%s is still being drained; `%s` cancels that", n.Name,
				commandLine("node", "drain", "--undo", n.ID))
		}
		list, err := call(ctx, admin.ListNodes, admin.None{})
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
	var lost, files, yes bool
	cmd := &cobra.Command{
		Use:   "remove NODE",
		Short: "Remove a drained or lost node from the cluster",
		Long: `Remove a node permanently and revoke its access. It must have been drained or, with --lost,
be unreachable for good; its data is then rebuilt from the other nodes. If they cannot rebuild
every file, the command changes nothing unless --lose-files is given.

With --lost, the command first says what the rebuild costs. If the other nodes lack the room for it,
add the node's successor first. On a terminal, the command then asks before it removes the node.`,
		Args: args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			fits := true
			if lost {
				var err error
				if fits, err = confirmRebuild(cmd, a[0], yes); err != nil {
					return err
				}
			}

			_, err := call(cmd.Context(), admin.RemoveNode,
				admin.NodeRequest{Node: a[0], Lost: lost, LoseFiles: files})
			if err == nil && lost {
				rebuilt := "Its data is being rebuilt."
				if !fits {
					rebuilt = "The node is removed, and its data is rebuilt as far as there is room. Add its successor now."
				}
				fmt.Fprintf(cmd.ErrOrStderr(), "%s Keep its disks, if they still exist, until `%s` is healthy.\n",
					rebuilt, commandLine("status"))
				fmt.Fprintln(cmd.ErrOrStderr(), "The keys in its data directory still work: with them, anybody can act as a node. "+
					"If it was stolen,\nfollow \"After a theft\" in the manual's ACCESS.md.")
			} else if err == nil {
				fmt.Fprintln(cmd.ErrOrStderr(), "Its data directory and its disks are not erased: they still have file data, "+
					"names and small files.")
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&lost, "lost", false, "the node will never come back")
	cmd.Flags().BoolVar(&files, "lose-files", false, "with --lost: remove it even if files are lost")
	cmd.Flags().BoolVar(&yes, "yes", false, "with --lost: do not ask if the rebuild lacks room")
	return cmd
}

// confirmRebuild prints what the loss of a node costs, and asks on a terminal if that does not fit.
// A script is not stopped, because the removal also revokes the node's access. The removal itself
// reports a name that is wrong or ambiguous, and a node that is not lost.
func confirmRebuild(cmd *cobra.Command, name string, yes bool) (fits bool, err error) {
	st, err := call(cmd.Context(), admin.GetStatus, admin.None{})
	if err != nil {
		return false, err
	}
	named := slices.DeleteFunc(slices.Clone(st.Nodes), func(n admin.Node) bool {
		return !slices.Contains([]string{n.ID, n.Name, n.Addr, displayName(&n, st.Nodes)}, name)
	})
	if len(named) != 1 || named[0].Rebuild == nil || named[0].Failed < named[0].Disks {
		return true, nil
	}

	cost := named[0].Rebuild
	fmt.Fprintln(cmd.ErrOrStderr(), cost)
	if cost.Fits || yes || !isTerminal(os.Stdin) {
		return cost.Fits, nil
	}
	return false, askYes(cmd.ErrOrStderr(), "Remove the node now?")
}
