package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
	"github.com/wakefs/wakefs/fs/node/admin"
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

The states are those of "function files". For events other than arrivals, this shows the last
attempt in the function's log. FILE may be the path to which a file was sent before it was moved.

Below each call are its results, and what other functions made of those, through all stages. Files
that are done are counted, as far as history has their calls.`,
		Example:           "  wakefs function why /inbox/people.csv\n  wakefs function why mnt/inbox/people.csv",
		Args:              args(cobra.ExactArgs(1)),
		ValidArgsFunction: cobra.FixedCompletions(nil, cobra.ShellCompDirectiveDefault),
		RunE: func(cmd *cobra.Command, a []string) error {
			at, err := locate(cmd.Context(), a[0])
			if err != nil {
				return err
			}
			i, err := inquire(cmd.Context(), at.path)
			if err == nil {
				err = i.explain(cmd.Context())
			}
			if err == nil {
				i.descent, err = follow(cmd.Context(), admin.FollowRequest{Path: admin.RawPath(at.path)})
			}
			if err != nil {
				return err
			}

			list := withStages(i.withLost(), i.descent.Stages)
			if asJSON {
				return printJSON(cmd.OutOrStdout(), list)
			}
			if len(list) == 0 {
				fmt.Fprintf(cmd.OutOrStdout(), "No function has a rule for %s; `wakefs function list` shows them. "+
					"Upper and lower case differ in a rule.\n", readable(i.path))
			}
			if err := printOutcomes(cmd.OutOrStdout(), list); err != nil {
				return err
			}
			if i.descent.Cut {
				fmt.Fprintln(cmd.OutOrStdout(), "The file has led to more calls than these; ask about one of its results.")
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
	// FileState is the state in `function files`, if the file has one.
	FileState fs.FileState  `json:"file_state,omitempty"`
	Cause     fs.StateCause `json:"cause,omitempty"`
	// Path is that of the file which has the state, if that has moved or is the head of the unit.
	Path string `json:"path,omitempty"`
	// Stages has the results of the call, and what has become of those.
	Stages []admin.Stage `json:"stages,omitempty"`

	depth int // of a line about a later stage
}

// label is the word that is printed for the state.
func (o *outcome) label() string {
	if o.State == "running" {
		return o.State
	}
	return cmp.Or(string(o.FileState), o.State)
}

func printOutcomes(out io.Writer, list []outcome) error {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for _, o := range list {
		for _, row := range o.lines() {
			name := strings.Repeat("  ", row.depth) + readable(row.Trigger)
			fmt.Fprintf(table, "%s\t%s\t%s\n", name, row.label(), strings.ReplaceAll(row.Reason, "\n", "\n\t\t"))
		}
	}
	return table.Flush()
}

// inquiry collects what a node knows about a file.
type inquiry struct {
	path      string
	functions []admin.Function
	records   map[string]admin.Outcome // by function, of those at which the file has a state
	// lost has the versions that were overwritten at the path before their calls. The newest one is
	// also the record of a function that has no other.
	lost    []admin.Outcome
	descent admin.Descent

	// These only explain the states.
	waiting []admin.Invocation
	traces  map[string]admin.Trace // by function, of those whose records say nothing
}

// whyLimit bounds the waiting events that concern one file. Each function has up to three.
const whyLimit = 10_000

// inquire asks for the states of the file that was sent to a path from the root of the file system.
func inquire(ctx context.Context, file string) (_ *inquiry, err error) {
	i := &inquiry{path: file, records: map[string]admin.Outcome{}}
	if i.functions, err = call(ctx, admin.ListFunctions, admin.None{}); err != nil {
		return nil, err
	}

	q := admin.FolderRequest{Folder: []byte(path.Dir(file)), Names: [][]byte{[]byte(path.Base(file))}, Related: true}
	found, err := call(ctx, admin.ShowFolder, q)
	if err != nil {
		return nil, err
	}

	for _, o := range found.Files {
		i.records[o.Function] = o
		if o.Cause == fs.CauseLost && o.Gone {
			i.lost = append(i.lost, o)
		}
		if strings.HasPrefix(o.Function, watchPrefix) && !slices.ContainsFunc(i.functions, isNamed(o.Function)) {
			i.functions = append(i.functions, admin.Function{Name: o.Function})
		}
	}
	return i, nil
}

func isNamed(name string) func(admin.Function) bool {
	return func(f admin.Function) bool { return f.Name == name }
}

// explain collects the waiting events that concern the file, and its traces if it has no record.
func (i *inquiry) explain(ctx context.Context) error {
	q := admin.WaitingRequest{File: admin.RawPath(i.path), Limit: whyLimit}
	for _, o := range i.records {
		if o.State == fs.FileWaiting && o.Invocation != 0 {
			q.IDs = append(q.IDs, o.Invocation)
		}
	}
	list, err := admin.ReadWaiting(q, caller(ctx, admin.ListWaiting))
	if err != nil {
		return err
	}
	i.waiting = list.Invocations

	i.traces = map[string]admin.Trace{}
	for k := range i.functions {
		f := &i.functions[k]
		covers, _ := i.covered(f)
		if o, has := i.records[f.Name]; !covers || has && o.State != fs.FileUnknown {
			continue
		}

		trace, err := call(ctx, admin.TraceFile, admin.TraceRequest{Trigger: f.Name, Path: []byte(i.path)})
		if err != nil && fs.KindOf(err) != fs.KindNotFound { // the function has just been removed
			return err
		}
		i.traces[f.Name] = trace
	}
	return nil
}

// outcomes returns the outcome for each function that has a rule for the file, or waits for it.
func (i *inquiry) outcomes() (list []outcome) {
	for k := range i.functions {
		f := &i.functions[k]
		covers, excluded := i.covered(f)
		record, hasRecord := i.records[f.Name]
		switch inv := i.waitingForIt(f); {
		case hasRecord:
			out := i.recordedOutcome(f, &record)
			i.relate(&out, &record)
			list = append(list, out)
		case covers:
			list = append(list, i.loggedOutcome(f))
		case inv != nil:
			reason := fmt.Sprintf("#%d, for %q, needs this file: %s", inv.ID, inv.Event.Path, inv.Reason)
			list = append(list, outcome{Trigger: f.Name, State: "waiting", Invocation: uint64(inv.ID), Reason: reason})
		case excluded != "":
			list = append(list, outcome{Trigger: f.Name, State: "excluded", Reason: "a rule excludes it: " + excluded})
		}
	}
	return list
}

// withLost returns the outcomes, after those of the earlier versions that no call has seen.
func (i *inquiry) withLost() (list []outcome) {
	for _, o := range i.lost {
		at := slices.IndexFunc(i.functions, isNamed(o.Function))
		if last := i.records[o.Function]; at >= 0 && (last.Cause != fs.CauseLost || last.Invocation != o.Invocation) {
			list = append(list, i.recordedOutcome(&i.functions[at], &o))
		}
	}
	return append(list, i.outcomes()...)
}

// relate says how the file that has a state is related to the path that was asked about.
func (i *inquiry) relate(out *outcome, o *admin.Outcome) {
	if o.ExactPath() != i.path {
		out.Path = o.Path
	}

	first, rest, hasMore := strings.Cut(out.Reason, "\n")
	switch {
	case o.Head:
		first = fmt.Sprintf("with %s: %s", readable(o.ExactPath()), first)
	case out.Path != "" && !o.Gone:
		first += "; it is now at " + readable(o.ExactPath())
	}
	if o.Gone && o.Cause == "" {
		first += "; it has been deleted"
	}

	out.Reason = strings.TrimPrefix(first, "; ")
	if hasMore {
		out.Reason += "\n" + rest
	}
}

// waitingForIt returns an event of the function that waits for the file, or nil.
func (i *inquiry) waitingForIt(f *admin.Function) *admin.Invocation {
	for k := range i.waiting {
		if inv := &i.waiting[k]; inv.Trigger == f.Name && inv.Wait.Path == i.path {
			return inv
		}
	}
	return nil
}

// covered reports whether a rule of the function matches the file, and names a rule that would
// match but for its exclusions.
func (i *inquiry) covered(f *admin.Function) (covers bool, excluded string) {
	rules, texts := i.rulesOf(f)
	for k, rule := range rules {
		all := *rule
		all.Exclude = nil
		spec := script.Spec{Rules: []script.Rule{*rule}}
		if rule.Matches(rule.Events[0], i.path) || spec.FolderOf(i.path) != "" || spec.SelectsFolder(i.path) {
			covers = true
		} else if excluded == "" && all.Matches(all.Events[0], i.path) {
			excluded = texts[k]
		}
	}
	return covers, excluded
}

// recordsArrivals reports whether a function has a rule with ready or arrive.
func (i *inquiry) recordsArrivals(f *admin.Function) bool {
	rules, _ := i.rulesOf(f)
	return len(rules) > 0 && slices.Contains(rules[0].Events, wake.Arrive)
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

// releasedStates maps the states of files to the values of outcome.State.
var releasedStates = map[fs.FileState]string{
	fs.FileWaiting: "waiting", fs.FileDone: funcapi.ResultDone, fs.FileRejected: funcapi.ResultDone,
	fs.FileFailed: funcapi.ResultDead, fs.FileSkipped: "none", fs.FileMissing: "none", fs.FileUnknown: "none",
}

// causesOfDrops are those of an arrival that was dropped.
var causesOfDrops = []fs.StateCause{fs.CauseOwn, fs.CauseDropped, fs.CauseMoved, fs.CauseRemoved, fs.CauseTaken}

// unrecordedOutcome returns what the log and history know of a file that has no record. They may
// lack its last call, so the file is unknown.
func (i *inquiry) unrecordedOutcome(f *admin.Function) (out outcome, ok bool) {
	trace := i.traces[f.Name]
	if out, ok = pastOutcome(f, &trace); ok {
		out.Reason = "it has no record, but its last known attempt is " + out.label() + ": " + out.Reason
		out.FileState = fs.FileUnknown
	}
	return out, ok
}

// recordedOutcome returns the outcome for a function at which the file has a state.
func (i *inquiry) recordedOutcome(f *admin.Function, o *admin.Outcome) outcome {
	at := slices.IndexFunc(i.waiting, func(inv admin.Invocation) bool { return inv.ID == o.Invocation })
	if o.State == fs.FileWaiting && at >= 0 {
		out := waitingOutcome(f, &i.waiting[at])
		out.FileState = o.State
		return out
	}

	if out, ok := i.unrecordedOutcome(f); ok && o.Cause != fs.CauseLost {
		return out
	}

	out := outcome{
		Trigger: f.Name, State: releasedStates[o.State], FileState: o.State, Cause: o.Cause, Invocation: uint64(o.Invocation),
	}
	switch {
	case o.Running:
		out.State = "running"
	case (o.Cause == fs.CauseUndone || o.Cause == fs.CauseDismissed || o.Late != "") && o.Invocation != 0:
		out.State = funcapi.ResultDone
	case slices.Contains(causesOfDrops, o.Cause):
		out.State = funcapi.ResultDropped
	}

	var parts []string
	if o.Invocation != 0 {
		parts = append(parts, fmt.Sprintf("#%d, %s", o.Invocation, humanize.Time(o.Time)))
	}
	if reason := reasonOf(o); reason != "" {
		parts = append(parts, reason)
	}
	out.Reason = strings.Join(parts, ": ")

	if step := nextStep(o); step != "" {
		out.Reason += "\n" + step
	}
	if o.State == fs.FileDone {
		for _, text := range holdupsOf(f) {
			out.Reason += "\nits call has committed, but " + text
		}
	}
	if rule := i.withFolder(f); rule != "" && o.State == fs.FileMissing && !o.Outside {
		out.Reason += "\nfiles in a folder that is moved here arrive only if the rule says folder: //wake:on " + rule
	}
	return out
}

// waitingOutcome returns the outcome for an event that is queued.
func waitingOutcome(f *admin.Function, inv *admin.Invocation) outcome {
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
	case w.Cause == wait.Disabled && f.OwnerIs != "":
		out.Reason += fmt.Sprintf(": the account of the function's owner is %s; %s", f.OwnerIs, f.OwnerIs.Advice())
	case w.Cause == wait.Disabled:
		out.Reason += fmt.Sprintf(": the function is disabled, see `wakefs function enable %s`", f.Name)
	case w.Cause == wait.NoScript:
		out.Reason += fmt.Sprintf(": its script is missing, see `wakefs function show %s`", f.Name)
	case w.Cause == wait.Grant:
		out.Reason += ": " + w.Text()
	case inv.Postponed != "":
		out.Reason += fmt.Sprintf(", postponed until %s: %s", time.Unix(0, inv.RetryAt).Format(time.DateTime), inv.Postponed)
	case inv.Reason != "":
		out.Reason += ": " + inv.Reason
		if inv.Wait.Cause.OfRepetition() {
			out.Reason += "\nto run the files as they are: " + runNow(f.Name, inv.Event.Path)
		}
		if inv.Attempt > 0 {
			out.Reason += "\nIt has failed, and is to be tried again: " + inv.Error
		}
	}
	return out
}

// loggedOutcome returns the outcome for a function whose rule matches a path that has no state.
func (i *inquiry) loggedOutcome(f *admin.Function) outcome {
	for k := range slices.Backward(i.waiting) {
		if inv := &i.waiting[k]; inv.Trigger == f.Name && inv.Event.Path == i.path {
			return waitingOutcome(f, inv)
		}
	}
	if out, ok := i.unrecordedOutcome(f); ok && i.recordsArrivals(f) {
		return out
	}
	trace := i.traces[f.Name]
	if out, ok := pastOutcome(f, &trace); ok {
		return out
	}

	out := outcome{Trigger: f.Name, State: "none", Reason: "no file with a record has this path, and the log does not name it"}
	switch {
	case f.Version == "":
		out.Reason = "no save of the function was ever live: " + f.Refused
	case !trace.Complete && i.traces != nil:
		out.Reason += ", but " + reachText(&trace)
	}
	return out
}

// pastOutcome returns the newest outcome that a trace has, if any.
func pastOutcome(f *admin.Function, t *admin.Trace) (out outcome, ok bool) {
	var at time.Time
	var detail string
	switch {
	case t.Dead != nil && !logKnowsMore(t.Last, uint64(t.Dead.ID)):
		out = outcome{State: funcapi.ResultDead, Invocation: uint64(t.Dead.ID)}
		at, detail = time.Unix(0, t.Dead.Event.Time), t.Dead.Error
	case t.Last != nil:
		out = outcome{State: t.Last.Result, Invocation: t.Last.Invocation}
		at, detail = t.Last.Time, t.Last.Error
		if len(t.Last.Rejected) > 0 {
			out.FileState, detail = fs.FileRejected, readable(t.Last.Rejected[0].Reason)
		} else if t.Last.Again {
			out.FileState, detail = fs.FileUnknown, "a step has committed, and the log has no later one"
		}
	case t.Recorded != nil:
		out = outcome{State: funcapi.ResultDone, Invocation: t.Recorded.Invocation}
		at = t.Recorded.Time
		if t.Recorded.Undone {
			out.FileState, detail = fs.FileSkipped, causeTexts[fs.CauseUndone]
		} else if f.Rejected > 0 { // history does not have the verdict
			out.FileState, detail = fs.FileUnknown, "its call has committed, but the log no longer says whether it rejected the file"
		}
	default:
		return out, false
	}

	out.Trigger = f.Name
	out.Reason = fmt.Sprintf("#%d, %s", out.Invocation, humanize.Time(at))
	if detail != "" {
		out.Reason += ": " + detail
	}
	return out, true
}

// logKnowsMore reports whether an entry, which may be nil, is of a later event than a dead letter,
// or of its last attempt.
func logKnowsMore(e *funcapi.Entry, letter uint64) bool {
	return e != nil && (e.Invocation > letter || e.Invocation == letter && e.Result == funcapi.ResultDead)
}

// reachText says how far back an incomplete log reaches.
func reachText(t *admin.Trace) string {
	if t.Oldest.IsZero() {
		return "may lack some of the function's calls"
	}
	return "may lack some of the function's calls: it reaches back to " + t.Oldest.Local().Format(time.DateTime)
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
