package cli

import (
	"context"
	"encoding/json"
	"errors"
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

func newStatus() *cobra.Command {
	var asJSON, ready, check bool
	var every time.Duration
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show whether the cluster is healthy, and how this node is doing",
		Long: `Show whether the cluster is healthy, and how this node is doing. The first line is "healthy", or
the worst problem and what to do about it. Warnings follow: space that is running out, and functions
that fail, wait or are refused. --json has both in "attention".

The exit code is 3 if the node has no leader or is not running, and otherwise 0 even if there are
problems. With --check, only problems and warnings are printed, and the exit code is 7 if there is one.`,
		Example: `  wakefs status
  wakefs status --check    # for cron: silent if all is well`,
		Args: args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if every < 0 {
				return usagef("--watch=%v: need a time such as 5s", every)
			}
			if check && (ready || every > 0) {
				return usagef("--check cannot be combined with --ready or --watch")
			}
			if ready {
				return checkReady(cmd.Context(), cmd.OutOrStdout(), asJSON)
			}
			for {
				st, err := call(cmd.Context(), admin.GetStatus, admin.None{})
				if every > 0 && cmd.Context().Err() != nil {
					return nil // ^C is the normal way to stop
				}
				if err != nil {
					return explainNoStatus(cmd.Context(), cmd.OutOrStdout(), err, asJSON)
				}
				if check {
					return checkAttention(cmd.OutOrStdout(), &st, asJSON)
				}
				if err := showStatus(cmd.OutOrStdout(), &st, asJSON, every > 0); err != nil {
					return err
				}
				if every == 0 && noLeader(&st) {
					return errNoLeader
				} else if every == 0 {
					return nil
				}
				if fs.Sleep(cmd.Context(), every) != nil {
					return nil
				}
			}
		},
	}
	cmd.Flags().DurationVarP(&every, "watch", "w", 0, "refresh every second, or every --watch=TIME, until ^C")
	cmd.Flags().Lookup("watch").NoOptDefVal = "1s"
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	cmd.Flags().BoolVar(&check, "check", false, "print only what needs a person, and exit with 7 if anything does")
	cmd.Flags().BoolVar(&ready, "ready", false,
		"only check that the node is ready, as for a container's health check: exit code 0 or 3")
	return cmd
}

var errNoLeader = &exitError{exitNoNode, errors.New("not ready: no leader responds")}

// checkAttention prints what needs a person, and fails if anything does.
func checkAttention(out io.Writer, st *admin.Status, asJSON bool) error {
	if asJSON {
		if err := printJSON(out, st.Attention); err != nil {
			return err
		}
	} else {
		for _, p := range st.Attention {
			fmt.Fprintln(printable(out), p)
		}
	}

	switch {
	case noLeader(st):
		return errNoLeader
	case len(st.Attention) > 0:
		return &exitError{exitAttention, errors.New("the cluster needs attention")}
	}
	return nil
}

// healthTimeout bounds a health request. The node's own checks take at most two seconds.
const healthTimeout = 5 * time.Second

func health(ctx context.Context) (admin.Health, error) {
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	return call(ctx, admin.GetHealth, admin.None{})
}

// notReady returns the failed check of a node that is not ready.
func notReady(h *admin.Health) error {
	why := h.Checks[len(h.Checks)-1]
	return &exitError{exitNoNode, fmt.Errorf("not ready: %s: %s", why.Name, why.Reason)}
}

// explainNoStatus prints the first line for a node that runs but has no status, because it is
// starting. It returns err.
func explainNoStatus(ctx context.Context, out io.Writer, err error, asJSON bool) error {
	if asJSON || !isUnavailable(err) {
		return err
	}
	if h, failed := health(ctx); failed == nil && !h.Ready {
		fmt.Fprintf(printable(out), "%s%s; check that the other nodes run, and see this node's log\n",
			notHealthy, h.Checks[len(h.Checks)-1].Reason)
	}
	return err
}

// checkReady fails unless the node is ready to serve.
func checkReady(ctx context.Context, out io.Writer, asJSON bool) error {
	h, err := health(ctx)
	if err != nil {
		return &exitError{exitNoNode, err}
	}
	if asJSON {
		err = printJSON(out, h)
	} else if h.Ready {
		_, err = fmt.Fprintln(out, "ready")
	}
	if h.Ready || err != nil {
		return err
	}
	return notReady(&h)
}

// showStatus prints a status. With again, it replaces the previous one on a terminal.
func showStatus(out io.Writer, st *admin.Status, asJSON, again bool) error {
	switch {
	case asJSON && again: // one object per line
		return json.NewEncoder(out).Encode(st)
	case asJSON:
		return printJSON(out, st)
	case again && isTerminal(os.Stdout):
		fmt.Fprint(out, "\x1b[H\x1b[2J") // cursor home, clear screen
	case again:
		defer fmt.Fprintln(out)
	}
	return printStatus(out, st)
}

// noLeader reports whether a status lacks the measurements of the cluster.
func noLeader(st *admin.Status) bool {
	return slices.ContainsFunc(st.Problems, func(p admin.Problem) bool { return p.Kind == admin.ProblemNoLeader })
}

const notHealthy = "NOT HEALTHY: "

// maxWarnings is how many warnings the status shows. --check shows all.
const maxWarnings = 10

// printVerdict prints "healthy" or the problems, and then the warnings, one on each line.
func printVerdict(out io.Writer, st *admin.Status) {
	if len(st.Problems) == 0 {
		fmt.Fprintln(out, "healthy")
	} else {
		fmt.Fprintf(out, "%s%v\n", notHealthy, st.Problems[0])
		for _, p := range st.Problems[1:] {
			fmt.Fprintf(out, "also: %v\n", p)
		}
	}

	warnings := st.Warnings()
	for _, p := range warnings[:min(len(warnings), maxWarnings)] {
		fmt.Fprintf(out, "warning: %v\n", p)
	}
	if more := len(warnings) - maxWarnings; more > 0 {
		fmt.Fprintf(out, "warning: %d more; to see all, run `%s`\n", more, commandLine("status", "--check"))
	}
	fmt.Fprintln(out)
}

// countDisks counts the disks of the cluster, or of the node if it lists no nodes.
func countDisks(st *admin.Status) (unusable, all int) {
	for i := range st.Nodes {
		n := &st.Nodes[i]
		all += n.Disks
		if n.Unresponsive {
			unusable += n.Disks
		} else {
			unusable += n.Failed
		}
	}
	if all > 0 {
		return unusable, all
	}
	for _, d := range st.Disks {
		if d.Failed != "" {
			unusable++
		}
	}
	return unusable, len(st.Disks)
}

// slowWrite is the write latency, in seconds, from which a disk is shown as slow.
const slowWrite = 0.25

func printStatus(out io.Writer, st *admin.Status) error {
	out = printable(out)
	printVerdict(out, st)
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "wakefs %s, up %s, %s of memory\n", st.Version, st.Uptime.Round(time.Second), humanize.IBytes(st.RSS))
	if st.Mount != "" {
		fmt.Fprintf(w, "mount\t%s\n", st.Mount)
	}
	if st.Leader == "" {
		fmt.Fprintln(w, "metadata\tno leader: no changes are possible")
	} else {
		fmt.Fprintf(w, "metadata\tleader %s, term %d, %s changes applied\n", leaderName(st), st.Term,
			humanize.Comma(int64(st.Applied)))
	}
	if st.History != nil {
		fmt.Fprintf(w, "history\t%s\n", historyLine(st.History))
	}
	if st.Data.Path != "" {
		full := ""
		if st.Data.Low && len(st.Nodes) > 1 {
			full = ": FULL or nearly so; free some space there"
		} else if st.Data.Low {
			full = ": FULL, new files are refused or soon will be; free some space there"
		} else if st.Data.Flush >= slowWrite {
			full = fmt.Sprintf(": SLOW, each close waits %.1f s for this disk", st.Data.Flush)
		}
		fmt.Fprintf(w, "data\t%s, %s free%s\n", st.Data.Path, humanize.IBytes(st.Data.Free), full)
	}
	if !noLeader(st) {
		printFiles(w, st)
	}
	if st.Protection != nil {
		fmt.Fprintf(w, "protection\t%s\n", protectionLine(st))
	} else if noLeader(st) {
		fmt.Fprintln(w, "protection\tunknown without a leader")
	}
	if st.Offsite != nil && st.Offsite.State != admin.OffsiteOff {
		fmt.Fprintf(w, "off-site\t%s\n", st.Offsite.Summary())
	}
	fmt.Fprintf(w, "functions\t%d running; sandbox: %s\n", st.Running, strings.Join(st.Sandbox, ", "))
	printPrograms(w, &st.Programs)
	printRemarks(w, st.Remarks)
	if err := w.Flush(); err != nil {
		return err
	}
	fmt.Fprintln(out)
	if len(st.Nodes) > 1 {
		if err := printNodeTable(out, st.Nodes, !noLeader(st)); err != nil {
			return err
		}
		fmt.Fprintln(out)
	}
	w = tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "DISK\tSCORE\tFREE\tSHARDS\tDATA\tWRITE\tSTATE\tPATH")
	for _, d := range st.Disks {
		state := "ok"
		switch {
		case d.Failed != "":
			state = "FAILED: " + d.Failed
		case d.Free < admin.FullBelow:
			state = "FULL: gets no new data"
		case d.Slow || d.Latency >= slowWrite:
			state = fmt.Sprintf("SLOW: see `%s`", commandLine("explain", fmt.Sprint(d.ID)))
		}
		score := fmt.Sprintf("%.0f", d.Score)
		if noLeader(st) {
			score = "-"
		}
		fmt.Fprintf(w, "%d\t%s\t%s\t%s\t%s\t%.1f ms\t%s\t%s\n",
			d.ID, score, humanize.IBytes(d.Free), humanize.Comma(int64(d.Shards)), humanize.IBytes(d.Live),
			d.Latency*1e3, state, d.Path)
	}
	if len(st.Mounts) > 1 { // a single mount is this node's own
		fmt.Fprintln(w, "\nMOUNT\tSTATE")
		for i := range st.Mounts {
			fmt.Fprintf(w, "%s\t%s\n", readable(st.Mounts[i].Name), mountState(&st.Mounts[i]))
		}
	}
	return w.Flush()
}

// leaderName returns the leader as the table of nodes shows it. Status.Leader is its name in raft.
func leaderName(st *admin.Status) string {
	if i := slices.IndexFunc(st.Nodes, func(n admin.Node) bool { return n.Metadata == admin.MetaLeads }); i >= 0 {
		return displayName(&st.Nodes[i], st.Nodes)
	}
	return st.Leader
}

// printFiles prints the lines about files and stripes.
func printFiles(w io.Writer, st *admin.Status) {
	writable := ""
	if !st.Writable() && st.Free >= admin.FullBelow {
		writable = "; NO NEW DATA can be stored: too few disks are available"
	}
	fmt.Fprintf(w, "files\t%s; %s stored on disks, %s free%s\n",
		humanize.Comma(int64(st.Inodes)), humanize.IBytes(st.Used), humanize.IBytes(st.Free), writable)
	if st.Space != nil {
		fmt.Fprintf(w, "taken\t%s\n", spaceLine(st.Space))
	}
	if st.Tiers != nil {
		fmt.Fprintf(w, "tiers\t%v\n", st.Tiers)
	}
	health := "all healthy"
	if slices.ContainsFunc(st.Problems, func(p admin.Problem) bool { return p.Kind == admin.ProblemNoRedundancy }) {
		health = "some without redundancy"
	}
	if rest := st.Degraded - min(st.Lost+st.OffsiteOnly, st.Degraded); rest > 0 {
		health = fmt.Sprintf("%s are missing shards and being rebuilt", humanize.Comma(int64(rest)))
		if st.RepairLeft > 0 {
			health += fmt.Sprintf(", about %v left", time.Duration(st.RepairLeft*float64(time.Second)))
		}
	}
	if n, all := countDisks(st); n > 0 {
		health = fmt.Sprintf("%d of their %d disks cannot be used now", n, all)
	}
	if st.Unreadable > st.Lost {
		health += fmt.Sprintf("; %s CANNOT BE READ until more disks are back", humanize.Comma(int64(st.Unreadable-st.Lost)))
	}
	if st.OffsiteOnly > 0 {
		health = fmt.Sprintf("%s only in the off-site bucket, %s", humanize.Comma(int64(st.OffsiteOnly)),
			strings.Replace(health, "all healthy", "all others healthy", 1))
	}
	if st.Lost > 0 {
		health = strings.Replace(health, "all healthy", "all others healthy",
			1) + fmt.Sprintf(", %s LOST: `%s` names their files", humanize.Comma(int64(st.Lost)), commandLine("fsck"))
	}
	fmt.Fprintf(w, "stripes\t%s, %s; %s repaired, %s compacted since the start\n", humanize.Comma(int64(st.Stripes)), health,
		humanize.Comma(int64(st.Repaired)), humanize.Comma(int64(st.Compacted)))
}

// mountState describes a mount's state and its effect on other mounts.
func mountState(m *admin.Mount) string {
	silent := time.Duration(m.Silent * float64(time.Second)).Round(time.Second)
	switch m.State {
	case admin.MountSlow:
		return fmt.Sprintf("SLOW: changes wait up to %v to invalidate its cache",
			time.Duration(m.Wait*float64(time.Second)).Round(time.Millisecond))
	case admin.MountSilent:
		return fmt.Sprintf("SILENT for %v: it is disconnected, busy or stopped", silent)
	case admin.MountAway:
		return fmt.Sprintf("unreachable for %v, and never unmounted", silent)
	}
	return m.State
}
