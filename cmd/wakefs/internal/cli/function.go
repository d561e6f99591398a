package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/mountpoint"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/script"
)

func newTrigger() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "function",
		Short: "Write, inspect and control functions",
		Long: `Write, inspect and control functions. To deploy one, save its script as triggers/NAME.go in the
mounted file system: it is live when it is saved.`,
	}
	addCommands(cmd, "Write", newTriggerNew(), newTriggerTest(), newTriggerBuild(), newTriggerCheck())
	addCommands(cmd, "Install and configure", newTriggerInstall(), newTriggerUpgrade(), newTriggerSet(), newTriggerApply(),
		newTriggerAllow())
	addCommands(cmd, "Inspect", newTriggerList(), newTriggerShow(), newTriggerLogs(), newFunctionFiles(), newTriggerWhy(),
		newTriggerWait())
	addCommands(cmd, "Control", newTriggerRun(),
		newTriggerSwitch("disable", "Stop running a function; its events stay queued", true),
		newTriggerSwitch("enable", "Let a disabled function run again", false),
		newTriggerRemove())
	addCommands(cmd, "Versions", newTriggerHistory(), newTriggerDiff(), newTriggerRollback(), newTriggerUndo())
	addCommands(cmd, "Events and dead letters", newTriggerWaiting(), newTriggerDead(), newTriggerRetry(),
		newTriggerDrop(), newTriggerCancel(), newFunctionDismiss())
	return cmd
}

func newTriggerList() *cobra.Command {
	var cmd *cobra.Command
	cmd = newList(admin.ListFunctions, "List the functions with their counters", func(out io.Writer, rows []admin.Function) error {
		if err := printTriggers(out, rows); err != nil {
			return err
		}
		return noteWatches(cmd.Context(), out)
	})
	return cmd
}

func printTriggers(out io.Writer, rows []admin.Function) error {
	if len(rows) == 0 {
		fmt.Fprintln(out, "No functions yet: save a script as triggers/NAME.go in the mounted file system.")
		return nil
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "NAME\tSTATE\tVERSION\tDONE\tFAILED\tDEAD\tBACKLOG\tRATE\tP50\tP99\tON")
	for _, r := range rows {
		rate, p50, p99 := "-", "-", "-"
		if p := r.Pace; p != nil {
			rate, p50, p99 = fmt.Sprintf("%.3g/s", p.Rate), p.P50.String(), p.P99.String()
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%d\t%d\t%d\t%s\t%s\t%s\t%s\n",
			readable(r.Name), stateOf(&r), short(r.Version), r.Done, r.Failed, r.Dead, r.Backlog, rate, p50, p99,
			strings.Join(r.On, "; "))
	}
	if err := w.Flush(); err != nil {
		return err
	}
	for _, r := range rows {
		printJobs(out, &r)
		printRejections(out, &r)
		if r.Unselected > 0 {
			fmt.Fprintf(out, "\n%s\n", unselectedText(&r))
		}
		printTrouble(out, &r)
		if r.Throttled != "" && r.Outage == "" {
			fmt.Fprintf(out, "\n%s: its events wait beside idle workers: %s\n", readable(r.Name), r.Throttled)
		}
		if advice := ruleHint(r.On); advice != "" {
			fmt.Fprintf(out, "\n%s: %s\n", readable(r.Name), advice)
		}
	}
	return nil
}

// ruleHint returns the first hint about the rules: a script.CrontabHint or a mountpoint.PathHint.
func ruleHint(on []string) string {
	for _, rule := range on {
		if schedule, ok := strings.CutPrefix(rule, "every "); ok && !strings.HasPrefix(schedule, "@") {
			if advice := script.CrontabHint(schedule); advice != "" {
				return advice
			}
		}
		for _, word := range script.SplitRule(rule) {
			if advice := mountpoint.PathHint(word); advice != "" {
				return advice
			}
		}
	}
	return ""
}

// missingText explains what becomes of a function whose script has gone.
func missingText(f *admin.Function) string {
	if f.Refused != "" {
		return readable(f.Name) + ": its script was missing, so its events wait until a save is accepted."
	}
	return fmt.Sprintf("%s: its script is missing, so it does not run. Its events, versions and values are kept\n"+
		"until user %d saves the script again. To discard them: %s",
		readable(f.Name), f.Owner, admin.CommandLine("function", "remove", f.Name))
}

// warnOfScripts says if a function's last save was refused, or if it has no script. Without a name
// it covers all functions, but names a missing script only if events wait for it. It returns the
// functions that it covers.
func warnOfScripts(cmd *cobra.Command, name string) (covered []admin.Function) {
	covered = warnOfRefusals(cmd, name)
	for _, f := range covered {
		if f.Missing && (name != "" || f.Backlog > 0) {
			fmt.Fprintln(cmd.ErrOrStderr(), "warning:", missingText(&f))
		}
	}
	return covered
}

// warnOfRefusals is warnOfScripts for refused saves alone.
func warnOfRefusals(cmd *cobra.Command, name string) (covered []admin.Function) {
	out := cmd.ErrOrStderr()
	list, _ := call(cmd.Context(), admin.ListFunctions, admin.None{}) // the command reports errors
	for _, f := range list {
		if name != "" && f.Name != name {
			continue
		}

		covered = append(covered, f)
		if f.Refused != "" {
			fmt.Fprintf(out, "warning: the last save of %s was refused:\n", readable(f.Name))
			for line := range strings.SplitSeq(f.Refused, "\n") {
				fmt.Fprintln(out, " ", readable(strings.ReplaceAll(line, "\t", "  ")))
			}
		}
	}
	return covered
}

// stateOf describes whether a function runs, including a refused save or a rate limit.
func stateOf(f *admin.Function) string {
	s := f.State
	if s == admin.StateLive && f.Refused != "" {
		s += " (new save refused)"
	}
	if f.Missing && f.State != admin.StateMissing {
		s += " (script missing)"
	}
	if f.Unrunnable != "" {
		s += ", no node can run it"
	}
	if f.Outage != "" {
		s += ", waiting for a server"
	}
	if !f.LimitedUntil.IsZero() {
		s += ", limited until " + f.LimitedUntil.Local().Format(time.TimeOnly)
	}
	return s
}

func short(version string) string {
	if version == "" {
		return "-"
	}
	return version[:min(10, len(version))]
}

func newTriggerShow() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use: "show NAME|INVOCATION", Short: "Show a function, or all attempts of an invocation",
		Args: args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			out := cmd.OutOrStdout()
			if id, err := strconv.ParseUint(a[0], 10, 64); err == nil {
				return showInvocation(cmd.Context(), out, id, asJSON)
			}
			d, err := call(cmd.Context(), admin.ShowFunction, admin.FunctionRequest{Trigger: a[0]})
			if err != nil {
				return err
			}
			if asJSON {
				return printJSON(out, d)
			}
			return printFunction(out, &d)
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

func printFunction(out io.Writer, d *admin.FunctionDetail) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "%s\t%s\n", readable(d.Name), stateOf(&d.Function))
	fmt.Fprintf(w, "on\t%s\n", strings.Join(d.On, "; "))
	if len(d.Needs) > 0 {
		fmt.Fprintf(w, "needs\t%s\n", readable(script.GlobsText(d.Needs, nil)))
	}
	if len(d.When) > 0 {
		fmt.Fprintf(w, "when\t%s\n", strings.Join(d.When, ", "))
	}
	if len(d.HTTP) > 0 {
		fmt.Fprintf(w, "may request\t%s\n", strings.Join(d.HTTP, " "))
	}
	if len(d.TCP) > 0 {
		fmt.Fprintf(w, "may connect\t%s\n", strings.Join(d.TCP, " "))
	}
	if len(d.Run) > 0 {
		fmt.Fprintf(w, "may run\t%s\n", strings.Join(d.Run, " "))
	}
	if len(d.Secrets) > 0 {
		fmt.Fprintf(w, "secrets\t%s\n", strings.Join(d.Secrets, " "))
	}
	for _, l := range slices.Concat(d.Rights, paramLines(d.Params)) {
		if what, ok := shownRights[l.What]; ok {
			fmt.Fprintf(w, "%s\t%s\n", what, readable(l.Text))
		}
	}
	if o := d.Installed; o != nil {
		fmt.Fprintf(w, "installed\t%s\n", originText(&o.Lock))
		if o.Differs {
			fmt.Fprintf(w, "\tthe live version has other files: it was edited or rolled back\n")
		}
	}
	if !d.Next.IsZero() {
		fmt.Fprintf(w, "next\t%s (%s)\n", d.Next.Format(time.RFC3339), humanize.Time(d.Next))
	}
	fmt.Fprintf(w, "version\t%s, %s\n", short(d.Version), ago(d.Deployed))
	fmt.Fprintf(w, "owner\tuid %d\n", d.Owner)
	if d.OwnerReason != "" {
		fmt.Fprintf(w, "\twith group %d, because %s\n", d.Group, readable(d.OwnerReason))
	}
	if len(d.Writers) > 0 {
		fmt.Fprintf(w, "writers\t%s may change the script, and so act as its owner\n", strings.Join(d.Writers, ", "))
	}
	fmt.Fprintf(w, "budget\t%s\n", budgetText(&d.Budget))
	if d.Asked != nil {
		fmt.Fprintf(w, "\tcapped by --owner-budget; the script asks for %s\n", budgetText(d.Asked))
	}
	fmt.Fprintf(w, "invocations\t%d done, %d failed attempts, %d waiting, %d dead\n", d.Done, d.Failed, d.Backlog, d.Dead)
	if d.Rejected > 0 {
		fmt.Fprintf(w, "\t%d of those that are done have rejected their files\n", d.Rejected)
	}
	if p := d.Pace; p != nil {
		fmt.Fprintf(w, "pace\t%.3g calls/s in the last minute; the last %d: p50 %s, p99 %s, woke after p50 %s, p99 %s\n",
			p.Rate, p.Calls, p.P50, p.P99, p.Wake50, p.Wake99)
		fmt.Fprintf(w, "used\tcpu %s, read %s, wrote %s, %s operations, %d conflicts since the node started\n",
			p.Used.CPU.Round(time.Millisecond), humanize.IBytes(uint64(p.Used.Read)),
			humanize.IBytes(uint64(p.Used.Written)), humanize.Comma(p.Used.Ops), p.Used.Conflicts)
		if p.Cold != "" {
			fmt.Fprintf(w, "not warm\tits last call, because %s\n", p.Cold)
		}
	}
	if err := w.Flush(); err != nil {
		return err
	}
	printJobs(out, &d.Function)
	printOwnProblems(out, &d.Function)
	if d.Missing {
		fmt.Fprintf(out, "\n%s\n", missingText(&d.Function))
	}
	if d.Refused != "" {
		fmt.Fprintf(out, "\nthe newest save was refused:\n  %s\n", strings.ReplaceAll(d.Refused, "\n", "\n  "))
	}
	if len(d.ImageOnNodes) > 0 {
		fmt.Fprintln(out)
		printImageOnNodes(out, d.ImageOnNodes)
	}
	if d.Unrunnable != "" {
		fmt.Fprintf(out, "\n%s\n", unrunnableText(d.Name, d.Unrunnable))
	}
	if d.Outage != "" {
		fmt.Fprintf(out, "\n%s\n", outageText(&d.Function))
	}
	if advice := ruleHint(d.On); advice != "" {
		fmt.Fprintf(out, "\n%s\n", advice)
	}
	if len(d.Recent) > 0 {
		fmt.Fprintln(out, "\nrecently:")
		for i := range d.Recent {
			out.Write(d.Recent[i].AppendText(nil)) // the terminal
		}
	}
	return nil
}

// shownRights has the labels of those lines of a review that printFunction does not make itself.
var shownRights = map[string]string{
	"image": "image", "loopback": "loopback", "files": "files", "reads": "may read", "writes": "may write",
	"publishes": "publishes", "usage": "usage", "history": "history", "parameter": "parameter",
}

func budgetText(b *admin.Budget) string {
	return fmt.Sprintf("cpu %s, wall %s, memory %s, read %s, write %s, %s operations",
		time.Duration(b.CPU), time.Duration(b.Wall), humanize.IBytes(uint64(b.Memory)), humanize.IBytes(uint64(b.Read)),
		humanize.IBytes(uint64(b.Write)), humanize.Comma(b.Ops))
}

func ago(t time.Time) string {
	if t.IsZero() || t.Unix() == 0 {
		return "never deployed"
	}
	return humanize.Time(t)
}

func newTriggerLogs() *cobra.Command {
	var q admin.LogsRequest
	var asJSON bool
	var since string
	cmd := &cobra.Command{
		Use: "logs [NAME]", Short: "Print what functions did and printed; -f follows",
		Example: `  wakefs function logs thumbnail -f
  wakefs function logs --failed --since 24h
  wakefs function logs --grep 'holiday.*jpg'`,
		Args: args(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			if len(a) == 1 {
				q.Trigger = a[0]
			}
			if since != "" {
				var ok bool
				if q.Since, ok = parseSince(since, time.Now()); !ok {
					return usagef("--since %s: give a date (2026-01-31), a time (2026-01-31T12:00:00Z) or an age (24h)",
						since)
				}
			}
			if _, err := regexp.Compile(q.Grep); err != nil {
				return usagef("--grep: %w", err)
			}

			printed := 0
			err := stream(cmd.Context(), admin.ReadLogs, q, func(e admin.Entry) error {
				printed++
				return printEntry(cmd.OutOrStdout(), &e, asJSON, false)
			})
			if cmd.Context().Err() != nil {
				return nil // ^C is the normal way to stop
			}
			if err == nil && printed == q.Last && !cmd.Flags().Changed("last") {
				fmt.Fprintf(cmd.ErrOrStderr(), "These are the newest %d entries; -n 0 prints all.\n", printed)
			}
			return err
		},
	}
	cmd.Flags().BoolVarP(&q.Follow, "follow", "f", false, "keep printing new entries")
	cmd.Flags().IntVarP(&q.Last, "last", "n", 100, "how many past entries to print; 0 prints all")
	cmd.Flags().StringVar(&since, "since", "", "only entries since a date, a time (RFC 3339) or an age such as 24h")
	cmd.Flags().BoolVar(&q.Failed, "failed", false, "only attempts that failed, dead letters and refused scripts")
	cmd.Flags().StringVar(&q.Grep, "grep", "", "only entries whose path, error or output matches this regular expression")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON, one entry per line")
	return cmd
}

func printEntry(out io.Writer, e *admin.Entry, asJSON, whole bool) error {
	if asJSON {
		return json.NewEncoder(out).Encode(e)
	}
	if e.Gap {
		fmt.Fprintln(out, "… earlier entries are left out: they are too many, or too large. --grep and --failed select fewer.")
	}
	if _, err := out.Write(e.AppendText(nil)); err != nil {
		return err
	}
	if whole {
		out.Write(e.AppendFiles(nil)) // the terminal
		fmt.Fprintf(out, "    version %s, chain %v, woke after %s\n",
			short(e.Version), e.Chain, e.Latency.Round(10*time.Microsecond))
		fmt.Fprintf(out, "    used: cpu %s, wall %s, memory %s, read %s, wrote %s, %s\n",
			e.CPU.Round(10*time.Microsecond), e.Wall.Round(10*time.Microsecond), humanize.IBytes(uint64(e.Memory)),
			humanize.IBytes(uint64(e.Read)), humanize.IBytes(uint64(e.Written)), english.Plural(int(e.Ops), "operation", ""))
		for _, line := range e.Network() {
			fmt.Fprintf(out, "    %s\n", line)
		}
		if e.CallChanges != nil {
			printChanges(out, e.CallChanges)
			return nil
		}
		for _, s := range e.Effects { // the log has only the first few, and without their paths
			fmt.Fprintf(out, "    effect: %s\n", s)
		}
	}
	return nil
}

func newTriggerHistory() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use: "history NAME", Short: "List the retained versions of a function, newest first", Args: args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			d, err := call(cmd.Context(), admin.ShowFunction, admin.FunctionRequest{Trigger: a[0]})
			if err != nil {
				return err
			}
			slices.SortStableFunc(d.Versions, func(a, b admin.Version) int { return b.Saved.Compare(a.Saved) })
			if asJSON {
				return printJSON(cmd.OutOrStdout(), d.Versions)
			}
			w := tabwriter.NewWriter(cmd.OutOrStdout(), 0, 0, 2, ' ', 0)
			fmt.Fprintln(w, "VERSION\tSIZE\tDEPLOYED\t")
			for _, v := range d.Versions {
				live := ""
				if v.Version == d.Version {
					live = "live"
				}
				fmt.Fprintf(w, "%s\t%d\t%s\t%s\n", short(v.Version), v.Size, ago(time.Unix(0, v.Deployed)), live)
			}
			return w.Flush()
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

func newTriggerRollback() *cobra.Command {
	var bySave bool
	cmd := &cobra.Command{
		Use: "rollback NAME [VERSION]", Short: "Make the previous version, or a named one, live again",
		Long: `Make a version live again: the named one, or else the older version that was live most recently.
That skips versions that you rolled back before. Repeated rollbacks step further back, down to the
oldest version. A version that a user other than root or the present owner has saved is refused.

Running calls of other versions are stopped, and none of them commits after this command. The live
version gets their events, and no attempt is used up.`,
		Example: `  wakefs function history thumbnail
  wakefs function rollback thumbnail
  wakefs function rollback thumbnail 1f0c36d2`,
		Args: args(cobra.RangeArgs(1, 2)),
		RunE: func(cmd *cobra.Command, a []string) error {
			if bySave && len(a) == 2 {
				return usagef("give either a VERSION or --previous-save")
			}
			q := admin.FunctionRequest{Trigger: a[0], LastLive: !bySave}
			if len(a) == 2 {
				q.Version = a[1]
			}
			dropped, _ := call(cmd.Context(), admin.RollbackDrops, q) // the rollback reports errors
			v, err := call(cmd.Context(), admin.RollBackFunction, q)
			if err == nil {
				reportRollback(cmd, a[0], v)
				printUnselected(cmd.OutOrStdout(), dropped)
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&bySave, "previous-save", false, "go back exactly one save, even to a version that was rolled back")
	return cmd
}

// reportRollback says which version is in place, and warns if nothing shows who has saved it.
func reportRollback(cmd *cobra.Command, name, version string) {
	q := admin.FunctionRequest{Trigger: name, Version: version, Brief: true}
	d, err := call(cmd.Context(), admin.ShowFunction, q)
	printLive(cmd.OutOrStdout(), &admin.Installed{
		Plan: funcapi.Plan{Name: name, Version: version}, Disabled: d.State == admin.StateDisabled,
	})
	known := func(v admin.Version) bool { return v.Version == version && v.SavedBy != nil }
	if err != nil || !slices.ContainsFunc(d.Versions, known) {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: nothing shows who saved this version, and it runs as the present owner; "+
			"read it with `%s`\n", admin.CommandLine("function", "show", name, "--json"))
	}
}

func newTriggerSwitch(use, what string, disabled bool) *cobra.Command {
	return &cobra.Command{
		Use: use + " NAME", Short: what, Args: args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			_, err := call(cmd.Context(), admin.SetFunction, admin.FunctionRequest{Trigger: a[0], Drop: disabled})
			if err == nil && !disabled {
				warnOfScripts(cmd, a[0])
			}
			return err
		},
	}
}

func newTriggerRemove() *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:   "remove NAME",
		Short: "Remove a function: its script, its versions, its waiting events",
		Args:  args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			before, err := call(cmd.Context(), admin.ListFunctions, admin.None{})
			if err != nil {
				return err
			}
			for _, f := range before {
				if f.Name != a[0] || f.Backlog+f.Dead == 0 {
					continue
				}
				fmt.Fprintf(cmd.ErrOrStderr(), "This drops %s and %s, whose files get no call.\n",
					plural(int(f.Backlog), "waiting event", "waiting events"), plural(int(f.Dead), "dead letter", "dead letters"))
				if err := confirm(cmd, yes, "Go on?"); err != nil {
					return err
				}
			}

			_, err = call(cmd.Context(), admin.RemoveFunction, admin.FunctionRequest{Trigger: a[0]})
			return err
		},
	}
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask if events would be dropped")
	return cmd
}
