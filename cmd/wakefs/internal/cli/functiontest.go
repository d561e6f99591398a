package cli

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/mountpoint"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/trial"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

func newTriggerTest() *cobra.Command {
	o := trial.Options{Programs: new(trial.Programs)}
	var asJSON bool
	var values []string
	cmd := &cobra.Command{
		Use:   "test SCRIPT --file SAMPLE",
		Short: "Run a script on local files, without a node, and print what it did",
		Long: `Run a script on a local file, without a node, and print what it did. The script runs in
the same sandbox and under the same budget as in a cluster, on a file system in memory
that has only the sample; nothing on disk changes. SCRIPT is a Go file, or the folder of
a function of several files. One with //wake:compiled is built first.

If SAMPLE is a folder, all of its contents are loaded, and each file that wakes the script
gets an event in turn. A scheduled script runs once. The programs that a script names run
in their sandbox. The files that lie next to the script are in /triggers.

The files that //wake:needs names are taken from beside the sample.`,
		Example: `  wakefs function test csv2json.go --file orders.csv --as /inbox/orders.csv
  wakefs function test tidy.go --file downloads --as /tmp`,
		Args: args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			o.Script, o.Log, o.Mount = a[0], cmd.ErrOrStderr(), mountOfFunction(a[0])
			given, err := parseValues(values)
			if err != nil {
				return err
			}
			if err := refreshWrapped(o.Log, o.Script); err != nil {
				return err
			}
			o.Values = new(trial.Values(given))
			err = o.Run(cmd.Context(), func(res *admin.Trial) {
				if asJSON {
					_ = printJSON(cmd.OutOrStdout(), res) // the reader may have closed the pipe
				} else {
					printTrial(cmd.OutOrStdout(), res)
				}
				if res.Asleep != "" {
					fmt.Fprintln(cmd.ErrOrStderr(), "warning:", res.Asleep)
				}
				if advice := mountpoint.PathHint(res.Path); advice != "" {
					fmt.Fprintln(cmd.ErrOrStderr(), "warning:", advice)
				}
			})
			if bad := (*trial.OptionError)(nil); errors.As(err, &bad) {
				return usagef("%w", err)
			}
			return err
		},
	}
	cmd.Flags().StringVar(&o.File, "file", "",
		"the sample, a local file, or a folder of samples; needed unless the event is every")
	cmd.Flags().StringVar(&o.As, "as", "", "the path at which the sample arrives (default: one that wakes the script)")
	cmd.Flags().StringVar(&o.Event, "event", "", "the type of event: "+strings.Join(fs.EventNames[:],
		", ")+" (default: arrive, or another that wakes the script)")
	cmd.Flags().StringArrayVar(&values, "set", nil, "NAME=VALUE gives a parameter a value for this trial; repeat it")
	cmd.Flags().StringArrayVar(&o.Programs.AllowRun, "allow-run", nil,
		"NAME=FILE says where a program is; those that the script names are allowed anyway")
	cmd.Flags().StringArrayVar(&o.Programs.RunPath, "run-path", nil,
		"a file or directory of this machine that programs can read, besides /usr; repeat it")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON; for a folder, one value per call")
	completeFlag(cmd, "event", fs.EventNames[:])
	return cmd
}

func printTrial(out io.Writer, r *admin.Trial) {
	more := ""
	if n := len(r.Paths); n > 1 {
		more = fmt.Sprintf(" and %d more", n-1)
	}
	fmt.Fprintf(out, "%s %q%s: %s in %s (cpu %s, memory %s, %s)\n", r.Event, r.Path, more, r.ResultText(),
		r.Wall.Round(10*time.Microsecond), r.CPU.Round(10*time.Microsecond), humanize.IBytes(uint64(r.Memory)),
		english.Plural(int(r.Ops), "operation", ""))
	if text := strings.TrimRight(r.Output, "\n"); text != "" {
		fmt.Fprintf(out, "output:\n  %s\n", strings.ReplaceAll(text, "\n", "\n  "))
	}
	for _, rejection := range r.Rejected {
		fmt.Fprintf(out, "rejected %q: %s\n", rejection.Path, rejection.Reason)
	}
	for _, line := range r.Network() {
		fmt.Fprintln(out, line)
	}
	if len(r.Files) == 0 {
		fmt.Fprintln(out, "no file changed")
	}
	for _, f := range r.Files {
		if f.Size < 0 {
			fmt.Fprintf(out, "removed %s\n", f.Path)
			continue
		}
		fmt.Fprintf(out, "wrote %s (%d bytes)\n", f.Path, f.Size)
		if head := strings.TrimRight(f.Head, "\n"); head != "" {
			fmt.Fprintf(out, "  %s\n", strings.ReplaceAll(head, "\n", "\n  "))
		}
	}
}
