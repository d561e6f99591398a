package cli

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
)

type allowCommand struct {
	yes, list, revoke, asJSON bool
	scratch                   string
}

func newTriggerAllow() *cobra.Command {
	var c allowCommand
	cmd := &cobra.Command{
		Use: "allow [NAME]", Short: "Grant a function the programs, paths and servers that it asks for, on this node",
		Long: `Show what a deployed function asks for and this node does not allow yet, and grant it. The grant
takes effect at once and outlasts restarts. It serves every function that declares the same, but a
path serves only those of the same user and of root.

Run it on the node's machine, as root or as the node's user. Each node has its own grants.
"function install --allow" does this for the node on which it runs.`,
		Example: `  wakefs function allow stats
  wakefs function allow --list
  wakefs function allow stats --revoke`,
		Args: args(cobra.MaximumNArgs(1)),
		RunE: c.run,
	}

	f := cmd.Flags()
	f.BoolVar(&c.yes, "yes", false, "do not ask")
	f.BoolVar(&c.list, "list", false, "list this node's grants")
	f.BoolVar(&c.asJSON, "json", false, "with --list, print JSON")
	f.BoolVar(&c.revoke, "revoke", false, "take back what was granted for the function")
	f.StringVar(&c.scratch, "scratch", "", "a folder on a local disk, if the function asks for scratch space")
	return cmd
}

func (c *allowCommand) run(cmd *cobra.Command, names []string) error {
	switch {
	case c.list && c.revoke:
		return usagef("give either --list or --revoke")
	case c.list:
		return c.printList(cmd, names)
	case c.asJSON:
		return usagef("--json needs --list")
	case len(names) == 0:
		return usagef("name a function, or give --list")
	case c.revoke:
		return revokeGrants(cmd, names[0])
	}
	return c.allow(cmd, names[0])
}

func (c *allowCommand) allow(cmd *cobra.Command, name string) (err error) {
	q := admin.GrantRequest{Function: name}
	if c.scratch != "" {
		q.Scratch, err = filepath.Abs(c.scratch)
		if err != nil {
			return err
		}
	}
	plan, err := call(cmd.Context(), admin.PlanGrants, q)
	if err != nil {
		return err
	}

	out := cmd.OutOrStdout()
	warnOfScripts(cmd, name)
	printGrantPlan(out, &plan)
	if len(plan.New) > 0 {
		if err := c.confirm(cmd); err != nil {
			return err
		}
	}

	// With the held ones, the function keeps running when another's grants are revoked.
	q.Rights = slices.Concat(plan.New, plan.Held)
	programs, err := call(cmd.Context(), admin.AddGrants, q)
	if err != nil {
		return err
	}
	printGranted(out, &plan)

	if len(plan.Impossible) > 0 {
		return fmt.Errorf("this node cannot run %s yet; correct the above, and repeat this command", readable(name))
	}
	if programs.Error != "" && hasKind(q.Rights, admin.GrantRun, admin.GrantRunFiles) {
		return fmt.Errorf("no program can run on this node: %s", programs.Error)
	}
	if hasKind(q.Rights, admin.GrantRunFiles) {
		if err := requireImage(cmd.Context(), out, name); err != nil {
			return err
		}
	}

	printExisting(cmd.Context(), out, &plan.Function)
	return nil
}

func (c *allowCommand) confirm(cmd *cobra.Command) error {
	switch {
	case c.yes:
		return nil
	case !isTerminal(os.Stdin):
		return usagef("nothing was changed; to allow this, add --yes")
	}
	return askYes(cmd.ErrOrStderr(), "Allow this?")
}

func hasKind(rights []admin.Right, kinds ...admin.GrantKind) bool {
	return slices.ContainsFunc(rights, func(r admin.Right) bool { return slices.Contains(kinds, r.Kind) })
}

func printGrantPlan(out io.Writer, plan *admin.GrantPlan) {
	f := &plan.Function
	if len(plan.Impossible) > 0 {
		fmt.Fprintf(out, "%s asks for what this node cannot provide:\n", readable(f.Name))
		var lines []funcapi.ReviewLine
		for _, g := range plan.Impossible {
			lines = append(lines, rightLine(g.Right), funcapi.ReviewLine{Text: g.Problem})
		}
		printLines(out, lines)
	}

	if len(plan.New) > 0 {
		fmt.Fprintf(out, "%s, a function of user %d, asks this node for:\n", readable(f.Name), f.Owner)
		printRights(out, plan.New)
		fmt.Fprintln(out, "Any function that declares the same gets it too; a path, only those of this user and of root.")
	}
}

func printGranted(out io.Writer, plan *admin.GrantPlan) {
	f := &plan.Function
	if len(plan.New) > 0 {
		fmt.Fprintln(out, "Allowed on this node.")
	} else if len(plan.Impossible) == 0 {
		fmt.Fprintf(out, "This node already allows all that %s asks for.\n", readable(f.Name))
	}

	printOtherNodes(out, plan.Elsewhere)
	if len(plan.Elsewhere) > 0 && hasKind(slices.Concat(plan.New, plan.Held), admin.GrantHTTP) {
		fmt.Fprintln(out, "Leave none out: functions send requests only from nodes that allow the same as the leader.")
	}
	if len(plan.New) > 0 && f.Dead > 0 {
		fmt.Fprintf(out, "To run its dead letters again: %s\n", commandLine("function", "retry", f.Name))
	}
}

func printOtherNodes(out io.Writer, nodes []string) {
	if len(nodes) > 0 {
		fmt.Fprintln(out, "Repeat this command on:")
	}
	for _, node := range nodes {
		fmt.Fprintln(out, " ", readable(node))
	}
}

func printRights(out io.Writer, rights []admin.Right) {
	var lines []funcapi.ReviewLine
	for _, r := range rights {
		lines = append(lines, rightLine(r))
	}
	printLines(out, lines)
}

func rightLine(r admin.Right) funcapi.ReviewLine {
	line := funcapi.ReviewLine{What: string(r.Kind), Text: r.Value}
	switch {
	case r.Kind == admin.GrantRunFiles:
		line.Text = "compiled functions, and programs and images that are kept in wakefs"
	case r.Kind == admin.GrantLoopback:
		line.Text = "a network within the sandbox"
	case r.Target != "" && r.Target != r.Value:
		line.Text += ", which leads to " + r.Target
	}
	return line
}

func revokeGrants(cmd *cobra.Command, name string) error {
	revoked, err := call(cmd.Context(), admin.RevokeGrants, admin.GrantRequest{Function: name})
	if err != nil {
		return err
	}

	out := cmd.OutOrStdout()
	fmt.Fprintf(out, "Revoked for %s on this node:\n", readable(name))
	printRights(out, revoked.Removed)

	var kept []funcapi.ReviewLine
	for _, g := range revoked.Kept {
		line := rightLine(g.Right)
		if g.Function == "" {
			line.Text += " (by a flag of the node)"
		} else {
			line.Text += " (granted for " + g.Function + ")"
		}
		kept = append(kept, line)
	}
	if len(kept) > 0 {
		fmt.Fprintln(out, "It can still use:")
		printLines(out, kept)
	}

	printOtherNodes(out, revoked.Elsewhere)
	return nil
}

// printList prints the grants for the named functions, or for all.
func (c *allowCommand) printList(cmd *cobra.Command, names []string) error {
	list, err := call(cmd.Context(), admin.ListGrants, admin.None{})
	if err != nil {
		return err
	}
	if len(names) > 0 {
		list = slices.DeleteFunc(list, func(g admin.Grant) bool { return !slices.Contains(names, g.Function) })
	}

	out := cmd.OutOrStdout()
	if c.asJSON {
		return printJSON(out, list)
	}
	if len(list) == 0 {
		fmt.Fprintln(out, "No grants on this node.")
		return nil
	}

	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "FUNCTION\tKIND\tWHAT\tSINCE\tBY")
	for _, g := range list {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n",
			readable(g.Function), g.Kind, readable(rightLine(g.Right).Text), g.Time.Local().Format(time.DateTime), g.By)
	}
	for _, g := range list {
		if g.Problem != "" {
			fmt.Fprintf(w, "\n%s cannot use %s %s: %s\n", readable(g.Function), g.Kind, readable(g.Value), readable(g.Problem))
		}
	}
	return w.Flush()
}
