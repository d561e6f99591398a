package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path"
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

The states are those of "function files". For a file that no longer exists or has no record, and
for events other than arrivals, it shows the last attempt in the function's log.`,
		Example:           "  wakefs function why /inbox/people.csv\n  wakefs function why mnt/inbox/people.csv",
		Args:              args(cobra.ExactArgs(1)),
		ValidArgsFunction: cobra.FixedCompletions(nil, cobra.ShellCompDirectiveDefault),
		RunE: func(cmd *cobra.Command, a []string) error {
			at, err := locate(cmd.Context(), a[0])
			if err != nil {
				return err
			}
			i, err := inquire(cmd.Context(), at.path)
			if err != nil {
				return err
			}
			if asJSON {
				return printJSON(cmd.OutOrStdout(), i.outcomes())
			}
			if len(i.outcomes()) == 0 {
				fmt.Fprintf(cmd.OutOrStdout(), "No function has a rule for %s; `wakefs function list` shows them. "+
					"Upper and lower case differ in a rule.\n", readable(i.path))
			}
			if err := printOutcomes(cmd.OutOrStdout(), i.outcomes()); err != nil {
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
	// FileState is the state in `function files`, if the file has one. For a file that has left its
	// path, it is set if State is "done" although the file is not.
	FileState fs.FileState `json:"file_state,omitempty"`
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
		fmt.Fprintf(table, "%s\t%s\t%s\n", readable(o.Trigger), o.label(), strings.ReplaceAll(o.Reason, "\n", "\n\t\t"))
	}
	return table.Flush()
}

// inquiry collects what a node knows about a file.
type inquiry struct {
	path      string
	isUnit    bool // path is a folder that the function in question handles as a whole
	functions []admin.Function
	waiting   []admin.Invocation
	records   map[string]admin.Outcome // by function, of those at which the file has a state
	traces    map[string]admin.Trace   // by function, of those whose records say nothing
}

// whyLimit is how many waiting events are examined for the reason of a wait.
const whyLimit = 10_000

// inquire asks about a path from the root of the file system.
func inquire(ctx context.Context, file string) (_ *inquiry, err error) {
	i := &inquiry{path: file}
	if i.functions, err = call(ctx, admin.ListFunctions, admin.None{}); err != nil {
		return nil, err
	}
	list, err := admin.ReadWaiting(admin.WaitingRequest{Limit: whyLimit}, caller(ctx, admin.ListWaiting))
	if err != nil {
		return nil, err
	}
	i.waiting = list.Invocations

	if err := i.readRecords(ctx); err != nil {
		return nil, err
	}
	return i, i.search(ctx)
}

// readRecords collects the states of the file, and of the quiet folders that it is a part of.
func (i *inquiry) readRecords(ctx context.Context) error {
	i.records = map[string]admin.Outcome{}
	byPath := map[string][]admin.Outcome{}
	paths := []string{i.path}
	for k := range i.functions {
		paths = append(paths, i.about(&i.functions[k]).path)
	}
	for _, p := range paths {
		if _, asked := byPath[p]; !asked {
			q := admin.FolderRequest{Folder: []byte(path.Dir(p)), Names: [][]byte{[]byte(path.Base(p))}, Related: true}
			found, err := call(ctx, admin.ShowFolder, q)
			if err != nil && fs.KindOf(err) != fs.KindUnsupported { // a leader of release 0.8.0
				return err
			}
			byPath[p] = found.Files
		}
	}

	for _, o := range byPath[i.path] {
		if strings.HasPrefix(o.Function, watchPrefix) && !slices.ContainsFunc(i.functions, isNamed(o.Function)) {
			i.functions = append(i.functions, admin.Function{Name: o.Function})
		}
	}
	for k := range i.functions {
		f := &i.functions[k]
		found := byPath[i.about(f).path] // the file's own come first
		if at := slices.IndexFunc(found, func(o admin.Outcome) bool { return o.Function == f.Name }); at >= 0 {
			i.records[f.Name] = found[at]
		}
	}
	return nil
}

func isNamed(name string) func(admin.Function) bool {
	return func(f admin.Function) bool { return f.Name == name }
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
		covers, _ := i.covered(f)
		if o, has := i.records[f.Name]; !covers || has && o.State != fs.FileUnknown {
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
		record, hasRecord := i.records[f.Name]
		switch inv := i.waitingForIt(f); {
		case hasRecord && record.ExactPath() != i.path:
			out := i.recordedOutcome(f, &record)
			out.Reason = fmt.Sprintf("as a mate of %s: %s", readable(record.ExactPath()), out.Reason)
			list = append(list, out)
		case hasRecord:
			list = append(list, i.recordedOutcome(f, &record))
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

// releasedStates maps the states of files to the values of outcome.State.
var releasedStates = map[fs.FileState]string{
	fs.FileWaiting: "waiting", fs.FileDone: triggers.ResultDone, fs.FileRejected: triggers.ResultDone,
	fs.FileFailed: triggers.ResultDead, fs.FileSkipped: "none", fs.FileMissing: "none", fs.FileUnknown: "none",
}

// recordedOutcome returns the outcome for a function at which the file has a state.
func (i *inquiry) recordedOutcome(f *admin.Function, o *admin.Outcome) outcome {
	at := slices.IndexFunc(i.waiting, func(inv admin.Invocation) bool { return inv.ID == o.Invocation })
	if o.State == fs.FileWaiting && at >= 0 {
		out := waitingOutcome(f, &i.waiting[at])
		out.FileState = o.State
		return out
	}

	trace := i.traces[f.Name]
	if out, ok := pastOutcome(f, &trace); ok {
		out.Reason = "it has no record, but its last known attempt is " + out.label() + ": " + out.Reason
		out.FileState = o.State
		return out
	}

	out := outcome{Trigger: f.Name, State: releasedStates[o.State], FileState: o.State, Invocation: uint64(o.Invocation)}
	switch {
	case o.Running:
		out.State = "running"
	case o.Cause == fs.CauseUndone && o.Invocation != 0:
		out.State = triggers.ResultDone
	case o.Cause == fs.CauseOwn || o.Cause == fs.CauseDropped:
		out.State = triggers.ResultDropped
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
	if rule := i.withFolder(f); rule != "" && o.State == fs.FileMissing {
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
	case w.Cause == triggers.WaitDisabled:
		out.Reason += fmt.Sprintf(": the function is disabled, see `wakefs function enable %s`", f.Name)
	case w.Cause == triggers.WaitNoScript:
		out.Reason += fmt.Sprintf(": its script is missing, see `wakefs function show %s`", f.Name)
	case w.Cause == triggers.WaitGrant:
		out.Reason += ": " + w.Text()
	case inv.Postponed != "":
		out.Reason += fmt.Sprintf(", postponed until %s: %s", time.Unix(0, inv.RetryAt).Format(time.DateTime), inv.Postponed)
	case inv.Reason != "":
		out.Reason += ": " + inv.Reason
		if inv.Attempt > 0 {
			out.Reason += "\nIt has failed, and is to be tried again: " + inv.Error
		}
	case inv.Error != "": // for a leader of release 0.6.0
		out.Reason += fmt.Sprintf(", to be tried again: %s", inv.Error)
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
	trace := i.traces[f.Name]
	if out, ok := pastOutcome(f, &trace); ok {
		return out
	}

	out := outcome{Trigger: f.Name, State: "none", Reason: "no file with a record has this path, and the log does not name it"}
	switch {
	case f.Version == "":
		out.Reason = "no save of the function was ever live: " + f.Refused
	case f.Backlog > 0 && len(i.waiting) == whyLimit:
		out.Reason += fmt.Sprintf("; it may be among the %d events that wait", f.Backlog)
	case !trace.Complete:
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
		out = outcome{State: triggers.ResultDead, Invocation: uint64(t.Dead.ID)}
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
		out = outcome{State: triggers.ResultDone, Invocation: t.Recorded.Invocation}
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
