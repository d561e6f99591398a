package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/mountpoint"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/script"
)

func newTriggerRun() *cobra.Command {
	var q admin.RunRequest
	var since, version, due string
	var states []string
	var asJSON, missing bool
	cmd := &cobra.Command{
		Use:   "run NAME [--over GLOB | --state STATES | --now FILE]",
		Short: "Run a function over existing files, or a scheduled function now",
		Long: `Run a function over existing files. This counts them, and begins a pass that gives each an
event as if it had just arrived. New files go first. Files that already have a waiting event are
skipped. The pass outlasts this command and a restart; "function list" shows its progress, and
"function cancel --over" ends it.

With --state, it runs only the files that "function files" lists in those states. --over and
--version then narrow these. A file that its call has moved aside, as with --failed or --done, is
moved back to where it was sent. --missing is --state missing, and never runs a file that may have
been handled.

Files that are hidden from the function's owner are skipped. So are those that a rule excludes with
"!", unless you name the exact file with --outside-rules or --now.

Without --over, a scheduled function runs once, as if it were due now, or at the time of --due.`,
		Example: `  wakefs function run tidy
  wakefs function run report --due '2026-01-30 23:00'
  wakefs function run thumbnail --over '/photos/**' --dry-run --effects
  wakefs function run thumbnail --over '/photos/**' --since 1f0c36d2
  wakefs function run thumbnail --state rejected,failed --version 1f0c36d2
  wakefs function run thumbnail --now /photos/2019/wedding.jpg`,
		Args: args(func(cmd *cobra.Command, a []string) error {
			if q.Now && q.Over == "" {
				if len(a) != 2 {
					return errors.New("say which file goes first, as in NAME --now /photos/a.jpg")
				}
				return nil
			}
			return cobra.ExactArgs(1)(cmd, a)
		}),
		RunE: func(cmd *cobra.Command, a []string) error {
			q.Trigger = a[0]
			if len(a) == 2 {
				q.Over = script.LiteralGlob(a[1])
			}
			if q.Effects && !q.DryRun {
				return usagef("--effects requires --dry-run")
			}
			if missing {
				states = append(states, string(fs.FileMissing))
			}
			if len(states) > 0 || version != "" || cmd.Flags().Changed("state") {
				if q.Now || q.OutsideRules || since != "" || due != "" || q.After != "" {
					return usagef("--state, --missing and --version cannot be combined with --now, --outside-rules, --since, --due or --after")
				}
				return runByState(cmd, q, states, version, asJSON)
			}
			if since != "" {
				if t, ok := parseSince(since, time.Now()); ok {
					q.Since = t.UnixNano()
				} else if isVersion(since) {
					q.SinceVersion = since
				} else {
					return usagef("--since %s: give a date (2026-01-31), a time (2026-01-31T12:00:00Z), an age (24h) or a version (see `wakefs function history %s`)", since, q.Trigger)
				}
			}
			if cmd.Flags().Changed("due") {
				t, ok := parseSince(due, time.Now())
				q.Due = t.UnixNano()
				if !ok || q.Due <= 0 || !t.Equal(time.Unix(0, q.Due)) {
					return usagef("--due %s: give a date (2026-01-31), a time (2026-01-31T23:00:00Z) or an age (24h)", due)
				}
			}
			byHand := q.Over == ""
			if byHand {
				if since != "" || q.After != "" || q.OutsideRules {
					return usagef("--over is missing: say which files, as in --over '/photos/**'")
				}
				if err := checkScheduled(cmd.Context(), q.Trigger); err != nil {
					return err
				}
			}
			last, err := runOver(cmd.Context(), cmd.OutOrStdout(), admin.RunFunction, q, &q, asJSON || byHand && !q.Effects)
			if err != nil {
				if last.Last != "" && !byHand {
					err = fmt.Errorf("%w\n%d files are queued; resume with: wakefs function run %s --over '%s' --after '%s'",
						err, last.Queued, q.Trigger, q.Over, last.Last)
				}
				if advice := mountpoint.PathHint(q.Over); q.Now && advice != "" {
					err = fmt.Errorf("%w\n%s", err, advice)
				}
				return err
			}
			if err := reportOutsideRules(cmd.ErrOrStderr(), &last, &q); err != nil {
				return err
			}
			warnOfScripts(cmd, q.Trigger)
			if advice := mountpoint.PathHint(q.Over); last.Matched == 0 && advice != "" {
				fmt.Fprintln(cmd.ErrOrStderr(), "warning:", advice)
			}
			if asJSON {
				return printJSON(cmd.OutOrStdout(), last)
			}
			if byHand && len(last.Paths) > 0 { // the files of a schedule
				fmt.Fprintln(cmd.OutOrStdout(), strings.Join(last.Paths, "\n"))
			}
			if byHand && (!q.DryRun || last.Scanned == 0) {
				printRunByHand(cmd.OutOrStdout(), &last, &q)
			} else {
				printRun(cmd.OutOrStdout(), &last, &q)
			}
			return nil
		},
	}
	f := cmd.Flags()
	f.StringVar(&q.Over, "over", "",
		"which files: a glob of absolute paths, ** crosses directories; required without --state or a schedule")
	f.StringVar(&since, "since", "",
		"only files changed since: a date, a time (RFC 3339), an age such as 24h; or a version, for the files it may have handled")
	f.BoolVar(&q.OutsideRules, "outside-rules", false, "with --over: also the files that no rule of the function matches")
	f.StringVar(&due, "due", "", "for a scheduled function: the earlier time for which it runs, as a date, a time or an age")
	f.StringVar(&q.After, "after", "", "start after this path")
	f.StringSliceVar(&states, "state", nil, "only the files in these states: rejected, failed, missing, unknown, skipped or done")
	f.StringVar(&version, "version", "", "with --state: only the files whose last call this version has made")
	f.BoolVar(&missing, "missing", false, "only the files that no call has handled")
	f.BoolVar(&q.Now, "now", false, "handle one file before all that wait")
	f.BoolVar(&q.DryRun, "dry-run", false, "print the files it would run on, and queue nothing")
	f.BoolVar(&q.Effects, "effects", false,
		"with --dry-run: call the function on each, and print its changes without committing them")
	f.BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// checkScheduled fails unless the function has a schedule, and so can run without files.
func checkScheduled(ctx context.Context, name string) error {
	f, err := call(ctx, admin.ShowFunction, admin.FunctionRequest{Trigger: name})
	if err == nil && !slices.ContainsFunc(f.On, func(rule string) bool { return strings.HasPrefix(rule, "every ") }) {
		return usagef("--over is missing: say which files, as in --over '/photos/**'; only a scheduled function runs without it")
	}
	return err
}

// reportOutsideRules names the files of a run for which the function would not have woken. It is an
// error if the run has left out all files for that reason.
func reportOutsideRules(out io.Writer, r *admin.RunReport, q *admin.RunRequest) error {
	if r.OutsideRules == 0 || q.OutsideRules {
		return nil
	}

	text := fmt.Sprintf("no rule of %s matches %q", readable(q.Trigger), r.FirstOutsideRules)
	if r.OutsideRules > 1 {
		text += fmt.Sprintf(" and %d more", r.OutsideRules-1)
	}
	switch {
	case q.Now:
		fmt.Fprintf(out, "warning: %s\n", text)
	case r.Matched == 0:
		return fmt.Errorf("%s, so nothing was queued; to run it on such files, add --outside-rules", text)
	default:
		fmt.Fprintf(out, "%s; such files are left out, unless you add --outside-rules\n", text)
	}
	return nil
}

// printRunByHand prints the outcome of a run without files.
func printRunByHand(out io.Writer, r *admin.RunReport, q *admin.RunRequest) {
	switch {
	case q.DryRun:
		fmt.Fprintln(out, "it would run once; nothing was queued")
	case r.Waiting > 0:
		fmt.Fprintf(out, "a run is already queued or under way; see `wakefs function waiting %s`\n", q.Trigger)
	default:
		fmt.Fprintf(out, "it runs; see `wakefs function logs -f %s`\n", q.Trigger)
	}
}

// parseSince parses a date, a time or an age.
func parseSince(s string, now time.Time) (t time.Time, ok bool) {
	if d, ok := admin.ParseAge(s); ok {
		return now.Add(-d), true
	}
	for _, layout := range []string{time.RFC3339, "2006-01-02 15:04:05", "2006-01-02 15:04", time.DateOnly} {
		if t, err := time.ParseInLocation(layout, s, now.Location()); err == nil {
			return t, true
		}
	}
	return time.Time{}, false
}

// isVersion reports whether s can be a prefix of a version hash.
func isVersion(s string) bool {
	return len(s) >= 4 && len(s) <= 64 && strings.Trim(s, "0123456789abcdef") == ""
}

// runOver sends a request, of which q is the whole or a part, and prints its progress.
func runOver[Q any](ctx context.Context, out io.Writer, method admin.Stream[Q, admin.RunReport], request Q,
	q *admin.RunRequest, quiet bool,
) (admin.RunReport, error) {
	var last admin.RunReport
	progress := newProgress(quiet || q.DryRun)
	defer progress.clear()
	err := stream(ctx, method, request, func(report admin.RunReport) error {
		if quiet { // collect them to print at the end
			report.Paths = append(last.Paths, report.Paths...)
			report.Previews = append(last.Previews, report.Previews...)
		}
		last = report
		for _, p := range last.Paths {
			if !quiet {
				fmt.Fprintln(out, p)
			}
		}
		for i := range last.Previews {
			if e := &last.Previews[i]; !quiet {
				printPreview(out, e)
			}
		}
		progress.count(fmt.Sprintf("%s: %d found; files seen", q.Trigger, last.Matched), last.Scanned, last.Of)
		return nil
	})
	if err == nil && !last.Done {
		err = errors.New("the node stopped in the middle of the run")
	}
	return last, err
}

// printPreview prints what a call would have done.
func printPreview(out io.Writer, e *admin.Entry) {
	fmt.Fprintf(out, "%s  %s in %s\n", cmp.Or(e.Path, e.Event), e.ResultText(), e.Wall.Round(10*time.Microsecond))
	texts := []string{e.Error, strings.TrimRight(e.Output, "\n"), strings.TrimRight(e.RejectionText(), "\n")}
	texts = append(texts, e.Network()...)
	for _, text := range append(texts, e.Effects...) {
		if text != "" {
			fmt.Fprintf(out, "    %s\n", strings.ReplaceAll(text, "\n", "\n    "))
		}
	}
}

func printRun(out io.Writer, r *admin.RunReport, q *admin.RunRequest) {
	if q.DryRun {
		fmt.Fprintf(out, "%s; nothing was queued\n", plural(int(r.Matched), "file", "files"))
		return
	}
	if r.Next {
		fmt.Fprintf(out, "it is next; see `wakefs function logs -f %s`\n", q.Trigger)
		return
	}

	fmt.Fprintf(out, "%s queued", plural(int(r.Queued), "file", "files"))
	if r.Waiting > 0 {
		fmt.Fprintf(out, ", %d skipped because they already have a waiting event", r.Waiting)
	}
	fmt.Fprintf(out, "; see `wakefs function logs -f %s`\n", q.Trigger)
}
