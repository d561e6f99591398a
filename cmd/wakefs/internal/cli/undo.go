package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// undoCommand is what `undo` and `function undo` share.
type undoCommand struct {
	q      admin.UndoRequest
	since  string
	asJSON bool
	yes    bool
	place  place

	inTheWay     uint64 // a later invocation that stands in the way, or 0
	partialHelps bool   // a call stays for another reason
}

func (u *undoCommand) addFlags(cmd *cobra.Command, since string) {
	f := cmd.Flags()
	f.StringVar(&u.since, "since", "", since+": an age such as 10m or 7d, a date, a time (RFC 3339) or a snapshot")
	f.BoolVar(&u.q.DryRun, "dry-run", false, "print what would be taken back and what would be left, and change nothing")
	f.BoolVar(&u.q.Partial, "partial", false, "take back the rest of a call even if some of its files have to be left alone")
	f.BoolVar(&u.q.Redo, "redo", false, "take back an earlier undo of these changes instead")
	f.BoolVar(&u.asJSON, "json", false, "print JSON")
}

func newUndo() *cobra.Command {
	var u undoCommand
	cmd := &cobra.Command{
		Use:   "undo PATH --since AGE",
		Short: "Bring back what was deleted at or below a path",
		Long: `Bring back the files and folders that were deleted at or below PATH, with their owners,
attributes and hard links. PATH is a path in a mount, or from the root of the file system. A machine
that only mounts uses the credentials of its mount, which must not be read-only.

What cannot be brought back is reported, and the exit code is 1: a name that is in use again, or
what history no longer has. A dry run reports the same, with exit code 0. An interrupted run can be
repeated. What a program has changed within a file, or appended, is not taken back.

Changes are taken back newest first, so a function may see a file arrive twice. Files return into a
folder that was made anew only if it is like the former one. A journal of SQLite returns only with
its database, or if PATH names it: an outdated one would damage the database.`,
		Example: `  wakefs undo mnt/projects --since 10m --dry-run
  wakefs undo mnt/notes.txt --since 1h --overwritten`,
		Args: args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) (err error) {
			if u.since == "" {
				return usagef("--since is missing: say how far to go back, as in --since 10m")
			}
			if u.place, err = locate(cmd.Context(), a[0]); err != nil {
				return err
			}
			u.q.Path = []byte(u.place.path)
			return u.run(cmd)
		},
	}
	u.addFlags(cmd, "how far to go back")
	cmd.Flags().BoolVar(&u.q.Overwritten, "overwritten", false, "also bring back files that programs replaced or rewrote")
	cmd.Flags().BoolVar(&u.q.Calls, "calls", false, "also take back each call of a function that changed something there")
	return cmd
}

func newTriggerUndo() *cobra.Command {
	var u undoCommand
	cmd := &cobra.Command{
		Use:   "undo NAME VERSION",
		Short: "Take back all that a version of a function did to files",
		Long: `Take back the calls of one version of a function, the newest first. The function is not woken
by this; other functions are. HTTP requests cannot be taken back. Unless the version is still live,
its running calls are stopped, and the live version gets their events.

The files of the undone calls are missing until they run again, or you dismiss them. --again queues
each of them once, under its present name. A file that cannot run, as when it has been deleted, is
reported, and the exit code is 1.

If one of a call's files has been changed since, the call is left alone and reported, and the exit
code is 1. An interrupted run can be repeated.

If later calls have changed such a file, as when each appends to one table, --replay takes those
back too, and gives their events to the live versions, one after another. A disabled function only
gets them queued in that order. A call whose input was the result of an undone one is left to follow
from that. --replay shows its plan, and asks. It refuses a call whose version may use the network,
whose input has changed, or that cannot be taken back itself. The events that an interrupted run has
not replayed are dead letters, until the command is repeated.`,
		Example: "  wakefs function history tidy\n  wakefs function undo tidy 1f0c36d2 --dry-run\n" +
			"  wakefs function undo tidy 1f0c36d2 --again\n  wakefs function undo tidy 1f0c36d2 --again --replay",
		Args: args(cobra.ExactArgs(2)),
		RunE: func(cmd *cobra.Command, a []string) error {
			u.q.Trigger, u.q.Version = a[0], a[1]
			if !isVersion(a[1]) {
				return usagef("%s is not a version: give at least 4 characters of one from `wakefs function history %s`",
					readable(a[1]), readable(a[0]))
			}
			if u.q.Again && u.q.Redo {
				return usagef("--again and --redo exclude each other")
			}
			if u.q.Replay && (u.q.Redo || u.q.Partial) {
				return usagef("--replay excludes --redo and --partial")
			}
			return u.run(cmd)
		},
	}
	u.addFlags(cmd, "only calls since")
	cmd.Flags().BoolVar(&u.q.Again, "again", false, "then run the live version on the files of this version, unless a later one has handled them")
	cmd.Flags().BoolVar(&u.q.Replay, "replay", false, "also take back later calls that stand in the way, and run them again")
	cmd.Flags().BoolVarP(&u.yes, "yes", "y", false, "do not ask about the plan of --replay")
	return cmd
}

// parseSince returns the time that --since stands for.
func (u *undoCommand) parseSince(ctx context.Context) (time.Time, error) {
	if t, ok := parseSince(u.since, time.Now()); ok || u.since == "" {
		return t, nil
	}
	list, err := call(ctx, admin.ListSnapshots, admin.None{})
	if i := slices.IndexFunc(list, func(s admin.Snapshot) bool { return s.Name == u.since }); i >= 0 {
		return list[i].Taken, nil
	}
	if err != nil {
		return time.Time{}, err
	}
	return time.Time{}, usagef("--since %s: give an age (10m, 7d), a date (2026-01-31), a time (2026-01-31T12:00:00Z) "+
		"or a name from `wakefs snapshot list`", readable(u.since))
}

func (u *undoCommand) run(cmd *cobra.Command) (err error) {
	u.q.Since, err = u.parseSince(cmd.Context())
	if err != nil {
		return err
	}
	if u.q.Replay && !u.q.DryRun {
		if err := u.confirmReplay(cmd); err != nil {
			return err
		}
	}
	u.q.All = u.q.DryRun || u.asJSON
	out := cmd.OutOrStdout()
	r, err := u.follow(cmd.Context(), out)
	switch {
	case err != nil && r.Total > 0 && !u.q.DryRun:
		return fmt.Errorf("%w\nabout %d of %d were taken back; repeat the command to go on", err, r.Undone, r.Total)
	case err != nil:
		return err
	case u.asJSON:
		err = printJSON(out, r)
	default:
		u.printSummary(out, &r)
	}

	switch {
	case err != nil || u.q.DryRun:
		return err
	case r.Left+r.Partly > 0:
		return errors.New("not everything was taken back")
	case r.Skipped > 0:
		return errors.New("not every file runs again")
	}
	return nil
}

// confirmReplay shows the plan of an undo that takes back later calls, and fails unless the user
// accepts it.
func (u *undoCommand) confirmReplay(cmd *cobra.Command) error {
	dry := undoCommand{q: u.q}
	dry.q.DryRun, dry.q.All = true, true
	var plan strings.Builder
	r, err := dry.follow(cmd.Context(), &plan)
	if err != nil || r.Later == 0 {
		return err
	}
	dry.printSummary(&plan, &r)

	out := cmd.ErrOrStderr()
	fmt.Fprint(out, plan.String())
	switch {
	case u.yes:
		return nil
	case !isTerminal(os.Stdin):
		return usagef("nothing was changed; to carry out this plan, add --yes")
	}
	return askYes(out, "Go on?")
}

// follow runs the undo and prints its outcomes and progress. For JSON, it collects the outcomes in
// the report instead.
func (u *undoCommand) follow(ctx context.Context, out io.Writer) (last admin.UndoReport, err error) {
	progress := newProgress(false)
	defer progress.clear()
	err = stream(ctx, admin.Undo, u.q, func(r admin.UndoReport) error {
		if u.asJSON {
			r.Outcomes = append(last.Outcomes, r.Outcomes...)
			r.Reruns = append(last.Reruns, r.Reruns...)
		} else if len(r.Outcomes)+len(r.Reruns) > 0 {
			progress.clear()
			for i := range r.Outcomes {
				u.printOutcome(out, &r.Outcomes[i])
			}
			for _, f := range r.Reruns {
				u.printRerun(out, &f)
			}
		}
		last = r
		progress.count("undo", uint64(r.Undone+r.Left), uint64(r.Total))
		return nil
	})
	if err == nil && !last.Done {
		err = errors.New("the node stopped in the middle of the undo")
	}
	return last, err
}

// opposites names what an undo does about each kind of change.
var opposites = map[string]string{"created": "remove", "changed": "revert", "removed": "restore", "renamed": "move"}

func (u *undoCommand) printOutcome(out io.Writer, o *admin.UndoOutcome) {
	if o.Later && o.Undone && u.q.DryRun {
		fmt.Fprintf(out, "%-8sinvocation #%d of %s, for %s\n", "replay", o.Invocation, readable(o.Trigger),
			readable(cmp.Or(o.Input, "its schedule")))
	}
	for _, c := range o.Changes {
		switch {
		case !u.q.DryRun:
		case c.From != "":
			fmt.Fprintf(out, "%-8s%s to %s\n", opposites[c.Kind], u.place.show(c.Path), u.place.show(c.From))
		default:
			fmt.Fprintf(out, "%-8s%s\n", opposites[c.Kind], u.place.show(c.Path))
		}
	}
	for _, p := range o.Narrowed {
		fmt.Fprintf(out, "%-8s%s: its former permissions would admit more users now\n", "narrow", u.place.show(p))
	}
	for _, c := range o.Conflicts {
		fmt.Fprintf(out, "%-8s%s: %s", "leave", u.place.show(c.Path), readable(c.Detail))
		if c.By != nil {
			fmt.Fprintf(out, ", by %s", callText(c.By))
		}
		u.noteObstacle(o, &c)
		fmt.Fprintln(out)
		if c.Kept != "" {
			fmt.Fprintf(out, "%8sits former content is in %s\n", "", u.place.show(c.Kept))
		}
	}
	switch {
	case o.Unfinished:
		fmt.Fprintf(out, "%8sso a large call is taken back only in part; remove the obstacle, and repeat the command\n", "")
	case !o.Undone && o.Invocation != 0 && !u.q.Partial:
		fmt.Fprintf(out, "%8sso all of invocation #%d of %s stays\n", "", o.Invocation, readable(o.Trigger))
	}
}

func (u *undoCommand) printRerun(out io.Writer, f *admin.Rerun) {
	if f.Skipped == "" {
		fmt.Fprintf(out, "%-8s%s\n", "run", u.place.show(f.Path))
		return
	}
	fmt.Fprintf(out, "%-8s%s: %s\n", "skip", u.place.show(f.Path), readable(f.Why()))
}

// noteObstacle notes what the advice about a conflict depends on.
func (u *undoCommand) noteObstacle(o *admin.UndoOutcome, c *admin.Conflict) {
	if later := c.LaterCall(&u.q); later != 0 {
		u.inTheWay = later
		return
	}
	u.partialHelps = u.partialHelps || o.Invocation != 0
}

func (u *undoCommand) printSummary(out io.Writer, r *admin.UndoReport) {
	count := func(n uint64) string {
		if u.q.Trigger != "" {
			return plural(int(n), "call", "calls")
		}
		return plural(int(n), "change", "changes")
	}
	verb, undone := "", "undone"
	if u.q.DryRun {
		verb = "would be "
	}
	if u.q.Redo {
		undone = "redone"
	}
	parts := []string{fmt.Sprintf("%s %s%s (%s)", count(r.Undone), verb, undone, plural(int(r.Paths), "path", "paths"))}
	for _, p := range []struct {
		n    uint64
		text string
	}{
		{r.Partly, fmt.Sprint(r.Partly, " of them in part")},
		{r.Later, plural(int(r.Later), "later call", "later calls") + " " + verb + "taken back too"},
		{r.Left, fmt.Sprintf("%s %sleft alone", count(r.Left), verb)},
		{r.Already, count(r.Already) + " undone before"},
		{r.Queued, plural(int(r.Queued), "event", "events") + " " + verb + "queued again"},
		{r.Skipped, plural(int(r.Skipped), "file", "files") + " " + verb + "skipped"},
	} {
		if p.n > 0 {
			parts = append(parts, p.text)
		}
	}
	if r.Total+r.Already+r.Queued > 0 {
		fmt.Fprintln(out, strings.Join(parts, ", "))
	}
	printUnselected(out, r.Unselected)
	if r.Stopped > 0 {
		fmt.Fprintf(out, "%s %sstopped, and left to the live version\n", plural(r.Stopped, "running call", "running calls"), verb)
	}
	for _, name := range slices.Sorted(maps.Keys(r.Woke)) {
		fmt.Fprintf(out, "function %s %swoken by %s\n", readable(name), cmp.Or(verb, "is "),
			plural(int(r.Woke[name]), "event", "events"))
	}
	for _, advice := range slices.DeleteFunc(u.advice(r), func(s string) bool { return s == "" }) {
		fmt.Fprintln(out, advice)
	}
}

// advice returns what the user may want to do next. Some of the lines are empty.
func (u *undoCommand) advice(r *admin.UndoReport) []string {
	when := func(ok bool, format string, a ...any) string {
		if !ok {
			return ""
		}
		return fmt.Sprintf(format, a...)
	}
	q, none := &u.q, r.Total+r.Already+r.Queued == 0
	mayReplay := q.Trigger != "" && !q.Replay && !q.Redo && !q.Partial
	return []string{
		when(none && q.Redo, "No undo of these changes is in effect."),
		when(none && !q.Redo && q.Trigger != "",
			"History has no call of this version that changed a file; `wakefs history` shows how far back it goes."),
		when(none && !q.Redo && q.Trigger == "",
			"History has no deletion at %s in that time; `wakefs history` shows what it keeps.", readable(string(q.Path))),
		when(r.OtherOverwritten > 0, "Programs also overwrote files there (%s); --overwritten takes that back.",
			plural(int(r.OtherOverwritten), "time", "times")),
		when(r.OtherCalls > 0, "Functions also changed files there (%s); --calls takes that back.",
			plural(int(r.OtherCalls), "call", "calls")),
		when(u.inTheWay != 0 && mayReplay, "Later calls are in the way; --replay takes them back too, and runs them again."),
		when(u.inTheWay != 0 && !mayReplay, "Later calls are in the way; `%s` lists what one of them has changed.",
			commandLine("function", "show", fmt.Sprint(u.inTheWay))),
		when(u.partialHelps && !q.Partial && !q.Replay && u.inTheWay == 0, "--partial takes back the other changes of the calls that stay."),
		when(r.Running > 0, "This version has %s, which may yet change files; roll back or wait, and repeat this command.",
			plural(r.Running, "running call", "running calls")),
		when(r.Live && !q.Redo && !none, "This version is still live: correct the script, or run `wakefs function disable %s`.",
			readable(q.Trigger)),
		when(q.Trigger != "" && r.Undone > 0 && !q.Again && !q.Redo && !q.DryRun,
			"Their files are not handled again, and count as missing. To give them to another version, repeat this command with --again."),
	}
}

func callText(o *admin.Origin) string {
	return fmt.Sprintf("%s %s, invocation #%d", readable(o.Trigger), short(o.Version), o.Invocation)
}

// changeText describes what a call did to a path.
func changeText(c *admin.PathChange) string {
	if c.From != "" {
		return fmt.Sprintf("%s %s to %s", c.Kind, readable(c.From), readable(c.Path))
	}
	return c.Kind + " " + readable(c.Path)
}
