package cli

import (
	"context"
	"fmt"
	iofs "io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

func newTriggerWhy() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "why FILE",
		Short: "Show what each function did with a file, or why it did nothing",
		Long: `Show what each function did with a file, or why it did nothing. FILE is a path in the file
system, as in a rule, or a path in a mount.

It looks at waiting events, dead letters, the function's log and history. If none of them has the
file and the log has lost calls, it says how far back the log reaches.`,
		Example:           "  wakefs function why /inbox/people.csv\n  wakefs function why mnt/inbox/people.csv",
		Args:              args(cobra.ExactArgs(1)),
		ValidArgsFunction: cobra.FixedCompletions(nil, cobra.ShellCompDirectiveDefault),
		RunE: func(cmd *cobra.Command, a []string) error {
			i, err := newInquiry(cmd.Context(), a[0])
			if err != nil {
				return err
			}
			if asJSON {
				return printJSON(cmd.OutOrStdout(), i.outcomes())
			}
			out := tabwriter.NewWriter(cmd.OutOrStdout(), 0, 0, 2, ' ', 0)
			for _, f := range i.outcomes() {
				fmt.Fprintf(out, "%s\t%s\t%s\n", readable(f.Trigger), f.State, strings.ReplaceAll(f.Reason, "\n", "\n\t\t"))
			}
			if len(i.outcomes()) == 0 {
				fmt.Fprintf(out, "No function has a rule for %s; `wakefs function list` shows them. "+
					"Upper and lower case differ in a rule.\n", readable(i.path))
			}
			if err := out.Flush(); err != nil {
				return err
			}
			return printMaker(cmd.Context(), cmd.OutOrStdout(), i.path)
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// outcome is what one function did with a file.
type outcome struct {
	Trigger string `json:"trigger"`
	// State is the state of the newest known event ("running", "waiting" or the result of its last
	// attempt), "excluded" if a rule excludes the file, or "none".
	State      string `json:"state"`
	Invocation uint64 `json:"invocation,omitempty"`
	Reason     string `json:"reason"`
}

// inquiry collects what a node knows about a file.
type inquiry struct {
	path      string
	isUnit    bool          // path is a folder that the function in question handles as a whole
	file      iofs.FileInfo // nil if it does not exist or the node has no mount
	mounted   string        // its path below the node's mount, if there is one
	functions []admin.Function
	waiting   []admin.Invocation
	traces    map[string]admin.Trace // by function, of those that have a rule for the file
}

// whyLimit is how many waiting events are examined.
const whyLimit = 10_000

func newInquiry(ctx context.Context, name string) (*inquiry, error) {
	status, err := call(ctx, admin.GetStatus, admin.None{})
	if err != nil {
		return nil, err
	}
	at, err := locate(ctx, name)
	if err != nil {
		return nil, err
	}

	i := &inquiry{path: at.path}
	if status.Mount != "" {
		i.mounted = filepath.Join(status.Mount, i.path)
		i.file, _ = os.Lstat(i.mounted) // a missing file is reported as such
	}
	if i.functions, err = call(ctx, admin.ListFunctions, admin.None{}); err != nil {
		return nil, err
	}
	list, err := admin.ReadWaiting(admin.WaitingRequest{Limit: whyLimit}, caller(ctx, admin.ListWaiting))
	if err != nil {
		return nil, err
	}
	i.waiting = list.Invocations
	return i, i.search(ctx)
}

// about returns the inquiry for one function. That is about the folder of the file, if the function
// waits for that folder to go quiet.
func (i *inquiry) about(f *admin.Function) *inquiry {
	var spec script.Spec
	rules, _ := i.rulesOf(f)
	for _, rule := range rules {
		spec.Rules = append(spec.Rules, *rule)
	}

	unit := *i
	unit.isUnit = true
	unit.path = spec.FolderOf(i.path)
	if unit.path == "" && spec.SelectsFolder(i.path) {
		unit.path = i.path
	}
	if unit.path == "" {
		return i
	}
	return &unit
}

// search collects the traces of the file.
func (i *inquiry) search(ctx context.Context) error {
	i.traces = map[string]admin.Trace{}
	for k := range i.functions {
		f := &i.functions[k]
		i := i.about(f)
		if covers, _ := i.covered(f); !covers {
			continue
		}

		trace, err := call(ctx, admin.TraceFile, admin.TraceRequest{Trigger: f.Name, Path: []byte(i.path)})
		if fs.KindOf(err) == fs.KindUnsupported {
			trace, err = i.searchLog(ctx, f.Name)
		}
		if err != nil && fs.KindOf(err) != fs.KindNotFound { // the function has just been removed
			return err
		}
		i.traces[f.Name] = trace
	}
	return nil
}

// searchLog makes a trace from the log of a leader of release 0.7.0.
func (i *inquiry) searchLog(ctx context.Context, name string) (t admin.Trace, err error) {
	q := admin.LogsRequest{Trigger: name, Grep: "^" + regexp.QuoteMeta(i.path) + "$"}
	err = stream(ctx, admin.ReadLogs, q, func(e admin.Entry) error {
		if at := slices.Index(e.Paths, i.path); at >= 0 {
			e.Path, e.Invocation = i.path, e.Batch[at]
		}
		if e.Path == i.path { // other entries only mention the path in their output
			t.Last = &e.Entry
		}
		return nil
	})
	return t, err
}

// outcomes returns the outcome for each function that has a rule for the file, or waits for it.
func (i *inquiry) outcomes() (list []outcome) {
	for k := range i.functions {
		f := &i.functions[k]
		i := i.about(f)
		covers, excluded := i.covered(f)
		switch inv := i.waitingForIt(f); {
		case covers:
			list = append(list, i.outcomeAt(f))
		case inv != nil:
			reason := fmt.Sprintf("#%d, for %q, needs this file: %s", inv.ID, inv.Event.Path, inv.Reason)
			list = append(list, outcome{Trigger: f.Name, State: "waiting", Invocation: uint64(inv.ID), Reason: reason})
		case excluded != "":
			list = append(list, outcome{Trigger: f.Name, State: "excluded", Reason: "a rule excludes it: " + excluded})
		}
	}
	return list
}

// waitingForIt returns an event of the function that waits for the file, or nil.
func (i *inquiry) waitingForIt(f *admin.Function) *admin.Invocation {
	quoted := fmt.Sprintf("%q", i.path)
	for k := range i.waiting {
		if inv := &i.waiting[k]; inv.Trigger == f.Name && strings.Contains(inv.Reason, quoted) {
			return inv
		}
	}
	return nil
}

// covered reports whether a rule of the function matches the file, and names a rule that would
// match but for its exclusions.
func (i *inquiry) covered(f *admin.Function) (covers bool, excluded string) {
	if i.isUnit {
		return true, ""
	}

	rules, texts := i.rulesOf(f)
	for k, rule := range rules {
		all := *rule
		all.Exclude = nil
		if rule.Matches(rule.Events[0], i.path) {
			covers = true
		} else if excluded == "" && all.Matches(all.Events[0], i.path) {
			excluded = texts[k]
		}
	}
	return covers, excluded
}

// rulesOf returns a function's rules and their texts; only its arrive rules, if it has any.
func (i *inquiry) rulesOf(f *admin.Function) (rules []*script.Rule, texts []string) {
	for _, arrivals := range []bool{true, false} {
		for _, text := range f.On {
			words := script.SplitRule(text)
			rule, err := script.ParseRule(words[0], words[1:])
			// a schedule does not parse
			if err == nil && (!arrivals || slices.Contains(rule.Events, wake.Arrive)) {
				rules, texts = append(rules, rule), append(texts, text)
			}
		}
		if len(rules) > 0 {
			break
		}
	}
	return rules, texts
}

// outcomeAt returns the outcome for a function whose rule matches the file.
func (i *inquiry) outcomeAt(f *admin.Function) outcome {
	for k := range slices.Backward(i.waiting) {
		inv := &i.waiting[k]
		if inv.Trigger != f.Name || inv.Event.Path != i.path {
			continue
		}
		out := outcome{
			Trigger: f.Name, State: "waiting", Invocation: uint64(inv.ID),
			Reason: fmt.Sprintf("#%d, since %s", inv.ID, humanize.Time(time.Unix(0, inv.Event.Time))),
		}
		switch w := f.FirstWait(); {
		case !inv.Since.IsZero():
			out.State = "running"
			if inv.Output != "" {
				out.Reason += ": " + inv.Output
			}
		case w.Cause == triggers.WaitDisabled:
			out.Reason += fmt.Sprintf(": the function is disabled, see `wakefs function enable %s`", f.Name)
		case w.Cause == triggers.WaitNoScript:
			out.Reason += fmt.Sprintf(": its script is missing, see `wakefs function show %s`", f.Name)
		case w.Cause == triggers.WaitGrant:
			out.Reason += ": " + w.Text()
		case inv.Postponed != "":
			out.Reason += fmt.Sprintf(", postponed until %s: %s", time.Unix(0, inv.RetryAt).Format(time.DateTime), inv.Postponed)
		case inv.Reason != "":
			out.Reason += ": " + i.explainWait(inv)
		case inv.Error != "": // this and the next are for a leader of release 0.6.0
			out.Reason += fmt.Sprintf(", to be tried again: %s", inv.Error)
		case i.file != nil:
			out.Reason += fmt.Sprintf(", one of %d; an event also waits while a program writes the file: fuser '%s'",
				f.Backlog, i.mounted)
		}
		return out
	}
	trace := i.traces[f.Name]
	if out, ok := pastOutcome(f.Name, &trace); ok {
		return out
	}

	out := outcome{Trigger: f.Name, State: "none", Reason: "its log does not name the file"}
	if !trace.Complete {
		out.Reason += ", but " + reachText(&trace)
	}
	switch {
	case f.Version == "":
		out.Reason = "no save of the function was ever live: " + f.Refused
	case f.Backlog > 0 && len(i.waiting) == whyLimit:
		out.Reason = fmt.Sprintf("it may be among the %d events that wait for the function", f.Backlog)
	case i.mounted == "":
		out.Reason += ", and the node has no mount to look for it"
	case i.file == nil && trace.Complete:
		out.Reason = "there is no such file"
	case i.file == nil:
		out.Reason = "there is no such file; " + out.Reason
	case i.isUnit:
		out.Reason += fmt.Sprintf(". If the folder was there before the function: wakefs function run %s --over '%s/'", f.Name, i.path)
	default:
		if trace.Complete {
			out.Reason += fmt.Sprintf(". If it was there before the function: wakefs function run %s --over '%s'", f.Name, i.path)
		} else {
			out.Reason += ". The function may have handled it: look for its results"
		}
		if rule := i.withFolder(f); rule != "" {
			out.Reason += "\nIf it came in a folder that was moved, the rule has to say folder: //wake:on " + rule
		}
		if f.Owner != 0 {
			out.Reason += fmt.Sprintf("\nIf user %d may not list a folder on the way, the function gets no event: namei -l '%s'",
				f.Owner, i.mounted)
		}
		out.Reason += fmt.Sprintf("\nIf a program still writes it: fuser '%s'", i.mounted)
	}
	return out
}

// pastOutcome returns the newest outcome that a trace has, if any.
func pastOutcome(name string, t *admin.Trace) (out outcome, ok bool) {
	var at time.Time
	var detail string
	switch {
	case t.Dead != nil && !logKnowsMore(t.Last, uint64(t.Dead.ID)):
		out = outcome{State: triggers.ResultDead, Invocation: uint64(t.Dead.ID)}
		at, detail = time.Unix(0, t.Dead.Event.Time), t.Dead.Error
	case t.Last != nil:
		out = outcome{State: t.Last.Result, Invocation: t.Last.Invocation}
		at, detail = t.Last.Time, t.Last.Error
	case t.Recorded != nil:
		out = outcome{State: triggers.ResultDone, Invocation: t.Recorded.Invocation}
		at = t.Recorded.Time
		if t.Recorded.Undone {
			detail = "the call has been undone"
		}
	default:
		return out, false
	}

	out.Trigger = name
	out.Reason = fmt.Sprintf("#%d, %s", out.Invocation, humanize.Time(at))
	if detail != "" {
		out.Reason += ": " + detail
	}
	return out, true
}

// logKnowsMore reports whether an entry, which may be nil, is of a later event than a dead letter,
// or of its last attempt.
func logKnowsMore(e *triggers.Entry, letter uint64) bool {
	return e != nil && (e.Invocation > letter || e.Invocation == letter && e.Result == triggers.ResultDead)
}

// reachText says how far back an incomplete log reaches.
func reachText(t *admin.Trace) string {
	if t.Oldest.IsZero() {
		return "may lack some of the function's calls"
	}
	return "may lack some of the function's calls: it reaches back to " + t.Oldest.Local().Format(time.DateTime)
}

// explainWait returns the leader's reason for a wait, with what helps to end it.
func (i *inquiry) explainWait(inv *admin.Invocation) string {
	text := inv.Reason
	if inv.Open && i.file != nil {
		text += fmt.Sprintf("\nTo find its writer on this machine: fuser '%s'", i.mounted)
	}
	if inv.Attempt > 0 {
		text += "\nIt has failed, and is to be tried again: " + inv.Error
	}
	return text
}

// withFolder returns a rule that would also match the file when its directory is moved, or "" if
// the function has such a rule.
func (i *inquiry) withFolder(f *admin.Function) (text string) {
	rules, texts := i.rulesOf(f)
	for k, rule := range rules {
		moves := slices.Contains(rule.Events, wake.Arrive) || slices.Contains(rule.Events, wake.Rename)
		if !moves || !rule.Matches(rule.Events[0], i.path) {
			continue
		}
		if rule.Folder {
			return ""
		}
		events, globs, _ := strings.Cut(texts[k], " ")
		text = events + ",folder " + globs
	}
	return text
}
