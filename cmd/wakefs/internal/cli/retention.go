package cli

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// newHistoryKeep returns `wakefs history keep`, which calls show at its end.
func newHistoryKeep(show func(*cobra.Command, []string) error) *cobra.Command {
	var trash, snapshots string
	var yes bool
	cmd := &cobra.Command{
		Use: "keep", Short: "Set how long the trash and the automatic snapshots are kept",
		Long: `Set how long the trash and the automatic snapshots are kept, from 1h to 366d. The setting belongs to
the file system. All nodes must be running. When space is short, history is still evicted sooner.

If a shorter time deletes anything at once, the command says what, and asks first.`,
		Example: "  wakefs history keep --trash 30d --snapshots 90d",
		Args:    args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			var q admin.RetentionRequest
			if q.Trash, err = parseRetention("trash", trash); err != nil {
				return err
			}
			if q.Snapshots, err = parseRetention("snapshots", snapshots); err != nil {
				return err
			}
			if q == (admin.RetentionRequest{}) {
				return usagef("give --trash or --snapshots, as in --trash 30d; `%s` shows the present times", commandLine("history"))
			}

			if err := confirmRetention(cmd, q, yes); err != nil {
				return err
			}
			if _, err := call(cmd.Context(), admin.SetRetention, q); err != nil {
				return err
			}
			return show(cmd, nil)
		},
	}
	cmd.Flags().StringVar(&trash, "trash", "", "the `age` up to which deleted files and undo records are kept (at first 7d)")
	cmd.Flags().StringVar(&snapshots, "snapshots", "", "the `age` up to which automatic snapshots are kept (at first 14d)")
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask")
	return cmd
}

// parseRetention returns 0 for a flag that was not given.
func parseRetention(flag, text string) (time.Duration, error) {
	age, ok := admin.ParseAge(text)
	if text != "" && (!ok || age < time.Hour) {
		return 0, usagef("--%s %s: need an age of at least 1h, such as 30d", flag, readable(text))
	}
	return age, nil
}

// confirmRetention says what a retention deletes, and fails unless the user accepts that.
func confirmRetention(cmd *cobra.Command, q admin.RetentionRequest, yes bool) error {
	q.DryRun = true
	lost, err := call(cmd.Context(), admin.SetRetention, q)
	if err != nil || lost == (admin.Expiring{}) {
		return err
	}

	out := cmd.ErrOrStderr()
	if lost.UndoRecords > 0 {
		fmt.Fprintf(out, "This deletes for good what has been in the trash for more than %s, with %s.\n",
			ageText(q.Trash), plural(lost.UndoRecords, "undo record", "undo records"))
	}
	if lost.Snapshots > 0 {
		fmt.Fprintf(out, "This deletes for good %s older than %s.\n",
			plural(lost.Snapshots, "automatic snapshot", "automatic snapshots"), ageText(q.Snapshots))
	}

	return confirm(cmd, yes, "Go on?")
}

// ageText formats an age as admin.ParseAge reads it.
func ageText(age time.Duration) string {
	const day = 24 * time.Hour
	if age%day == 0 {
		return fmt.Sprintf("%dd", age/day)
	}
	return strings.Replace(age.String(), "h0m0s", "h", 1)
}
