package cli

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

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
system, as in a rule, or a path in a mount.`,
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
	file      fs.FileInfo // nil if it does not exist or the node has no mount
	mounted   string      // its path below the node's mount, if there is one
	functions []admin.Function
	waiting   []admin.Invocation
	entries   []admin.Entry // oldest first
}

// whyLimit is how many waiting events are examined. A node returns no more than this.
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
	list, err := call(ctx, admin.ListWaiting, admin.WaitingRequest{Limit: whyLimit})
	if err != nil {
		return nil, err
	}
	i.waiting = list.Invocations
	return i, i.search(ctx)
}

// search collects the file's log entries. The log is searched by an entry's first path only, so it
// also scans all entries of functions that may have had the file in a batch.
func (i *inquiry) search(ctx context.Context) error {
	asked := []admin.LogsRequest{{Grep: "^" + regexp.QuoteMeta(i.path) + "$"}}
	for k := range i.functions {
		if covers, _ := i.covered(&i.functions[k]); covers {
			asked = append(asked, admin.LogsRequest{Trigger: i.functions[k].Name})
		}
	}
	for k, q := range asked {
		err := stream(ctx, admin.ReadLogs, q, func(e admin.Entry) error {
			if at := slices.Index(e.Paths, i.path); k > 0 && at > 0 {
				e.Invocation = e.Batch[at]
				i.entries = append(i.entries, e)
			} else if k == 0 && e.Path == i.path {
				// other entries only mention the path in their output
				i.entries = append(i.entries, e)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	slices.SortStableFunc(i.entries, func(a, b admin.Entry) int { return a.Time.Compare(b.Time) })
	return nil
}

// outcomes returns the outcome for each function that has a rule for the file, or waits for it.
func (i *inquiry) outcomes() (list []outcome) {
	for k := range i.functions {
		f := &i.functions[k]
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
		switch {
		case !inv.Since.IsZero():
			out.State = "running"
			if inv.Output != "" {
				out.Reason += ": " + inv.Output
			}
		case f.State == "disabled":
			out.Reason += fmt.Sprintf(": the function is disabled, see `wakefs function enable %s`", f.Name)
		case f.Missing:
			out.Reason += fmt.Sprintf(": its script is missing, see `wakefs function show %s`", f.Name)
		case f.Unrunnable != "":
			out.Reason += ": " + f.Unrunnable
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
	for k := range slices.Backward(i.entries) {
		if e := &i.entries[k]; e.Trigger == f.Name {
			out := outcome{
				Trigger: f.Name, State: e.Result, Invocation: e.Invocation,
				Reason: fmt.Sprintf("#%d, %s", e.Invocation, humanize.Time(e.Time)),
			}
			if e.Error != "" {
				out.Reason += ": " + e.Error
			}
			return out
		}
	}
	out := outcome{Trigger: f.Name, State: "none", Reason: "its log does not name the file"}
	switch {
	case f.Version == "":
		out.Reason = "no save of the function was ever live: " + f.Refused
	case f.Backlog > 0 && len(i.waiting) == whyLimit:
		out.Reason = fmt.Sprintf("it may be among the %d events that wait for the function", f.Backlog)
	case i.mounted == "":
		out.Reason = "its log does not name the file, and the node has no mount to look for it"
	case i.file == nil:
		out.Reason = "there is no such file"
	default:
		out.Reason += fmt.Sprintf(". If it was there before the function: wakefs function run %s --over '%s'", f.Name, i.path)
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
