package cli

import (
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/fs/node/admin"
)

func newHistory() *cobra.Command {
	var asJSON bool
	var minAge time.Duration
	show := func(cmd *cobra.Command, h admin.History) error {
		if asJSON {
			return printJSON(cmd.OutOrStdout(), h)
		}
		return printHistory(cmd.OutOrStdout(), &h)
	}
	get := func(cmd *cobra.Command, _ []string) error {
		h, err := call(cmd.Context(), admin.ShowHistory, admin.None{})
		if err != nil {
			return err
		}
		return show(cmd, h)
	}
	set := func(cmd *cobra.Command, q admin.HistoryRequest) error {
		h, err := call(cmd.Context(), admin.SetHistory, q)
		if err != nil {
			return err
		}
		return show(cmd, h)
	}
	cmd := &cobra.Command{
		Use:   "history",
		Short: "Show how far back history reaches and what it costs, or turn it on or off",
		Long: `History is the automatic snapshots in .past, the deleted files in .past/deleted, and the records
that undo needs. It lives in free space: when that is short, superseded versions are evicted
first, and deleted files last.

A real file or folder named .past in the root hides it. Setuid bits have no effect in the past.

Without a command, this shows how far back history reaches, and what it costs.`,
		Args: subcommand,
		RunE: get,
	}
	on := &cobra.Command{
		Use: "on", Short: "Keep automatic snapshots, deleted files and undo records",
		Long: `Keep automatic snapshots, deleted files and undo records.`,
		Args: args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			q := admin.HistoryRequest{On: true}
			if seconds := minAge.Seconds(); seconds < 0 {
				return usagef("--min-age %v: need 0s or more", minAge)
			} else if cmd.Flags().Changed("min-age") {
				q.MinAge = &seconds
			}
			return set(cmd, q)
		},
	}
	on.Flags().DurationVar(&minAge, "min-age", 0,
		"a younger file skips the trash if the process that created it removes it (default: unchanged, at first 10s)")
	cmd.PersistentFlags().BoolVar(&asJSON, "json", false, "print JSON")

	var yes bool
	off := &cobra.Command{
		Use: "off", Short: "Delete all automatic history and keep no more; named snapshots stay",
		Args: args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := confirmHistoryOff(cmd, yes); err != nil {
				return err
			}
			return set(cmd, admin.HistoryRequest{})
		},
	}
	off.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask")
	cmd.AddCommand(on, off, newHistoryKeep(get), newForget(&asJSON), newErase(&asJSON))
	return cmd
}

// confirmHistoryOff says what the end of history deletes, and fails unless the user accepts that.
func confirmHistoryOff(cmd *cobra.Command, yes bool) error {
	h, err := call(cmd.Context(), admin.ShowHistory, admin.None{})
	if err != nil || (h.UndoRecords == 0 && h.Automatic == 0) {
		return err
	}

	fmt.Fprintf(cmd.ErrOrStderr(), "This deletes the trash for good, with %s and %s.\n",
		plural(int(h.UndoRecords), "undo record", "undo records"), plural(h.Automatic, "automatic snapshot", "automatic snapshots"))
	return confirm(cmd, yes, "Go on?")
}

// historyLine describes the state of history in one line, with a warning if space has been short.
func historyLine(h *admin.HistoryState) string {
	switch {
	case h.State == admin.HistoryNotStarted:
		return fmt.Sprintf("not started; `%s` does that", commandLine("history", "on"))
	case h.State == admin.HistoryPaused:
		return "PAUSED for lack of space: deleted files cannot be brought back; free some space, or add a disk"
	case h.State == admin.HistoryOn && time.Since(h.GaveWay) < 24*time.Hour:
		return fmt.Sprintf("on, but CUT SHORT %s to free space; `%s` shows what is left and what fills it",
			humanize.Time(h.GaveWay), commandLine("history"))
	}
	return h.State
}

func printHistory(out io.Writer, h *admin.History) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "history\t%s\n", historyLine(&h.HistoryState))
	if h.State == admin.HistoryNotStarted {
		return w.Flush()
	}
	oldest := func(t time.Time) string {
		if t.IsZero() {
			return ""
		}
		return ", the oldest from " + humanize.Time(t)
	}
	seconds := func(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }
	if h.KeepTrash > 0 {
		fmt.Fprintf(w, "kept\tthe trash for %s, automatic snapshots for %s; less if space is short\n",
			ageText(seconds(h.KeepTrash)), ageText(seconds(h.KeepSnapshots)))
	}
	fmt.Fprintf(w, "snapshots\t%d named; %d automatic (every %v)%s\n",
		h.Named, h.Automatic, seconds(h.Every), oldest(h.OldestSnapshot))
	fmt.Fprintf(w, "undo\t%s%s; scratch files younger than %v skip the trash\n",
		plural(int(h.UndoRecords), "record", "records"), oldest(h.OldestRecord), seconds(h.MinAge))
	fmt.Fprintf(w, "space\t%s of data, of which %s counts as free; %s of metadata\n",
		humanize.IBytes(h.Data), humanize.IBytes(h.Reclaimable), humanize.IBytes(h.Metadata))
	label := "largest"
	for _, f := range h.Largest {
		fmt.Fprintf(w, "%s\t%s  %s\n", label, humanize.IBytes(uint64(f.Bytes)), readable(f.Path))
		label = ""
	}
	return w.Flush()
}
