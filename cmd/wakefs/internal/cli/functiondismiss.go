package cli

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

func newFunctionDismiss() *cobra.Command {
	return &cobra.Command{
		Use:   "dismiss NAME [FILE...]",
		Short: "End the alarm about a file, or the warning that a function rejects its files",
		Long: `With files, accept that these stay without their results. A rejected, failed, missing or unknown
file then counts as skipped, until it arrives again. The file itself does not change. FILE is its
present path, or the one to which it was sent. It may also be a folder whose marker has not come. A
unit around that folder then no longer waits for it. And it may be the folder of a unit that waits
because of a result whose part is gone. Such results then count in its next call.

Without files, end the warning that a function has rejected its last three files. The files stay
rejected, and three further rejections in a row warn again. The warning also ends when a file
succeeds, or when none of the three is still rejected.

That also ends the warning that other functions delete files before their calls.`,
		Example: "  wakefs function dismiss csv2json mnt/inbox/broken.csv\n  wakefs function dismiss csv2json",
		Args:    args(cobra.MinimumNArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			if len(a) == 1 {
				_, err := call(cmd.Context(), admin.DismissRejections, admin.FunctionRequest{Trigger: a[0]})
				return err
			}

			var failures []error
			for _, file := range a[1:] {
				failures = append(failures, dismissFile(cmd.Context(), cmd.OutOrStdout(), a[0], file))
			}
			return errors.Join(failures...)
		},
	}
}

func dismissFile(ctx context.Context, out io.Writer, function, file string) error {
	at, err := locate(ctx, file)
	if err != nil {
		return err
	}
	was, err := call(ctx, admin.DismissFile, admin.DismissRequest{Trigger: function, Path: []byte(at.path)})
	if err != nil {
		return err
	}

	name := readable(was.ExactPath())
	switch {
	case was.Cause == fs.CauseLost && was.Gone:
		fmt.Fprintf(out, "dismissed each version of %s that was overwritten before its call\n", name)
	case (was.Gone && was.State != fs.FileFailed) || was.Cause == fs.CauseAbsent:
		fmt.Fprintf(out, "%s is not there, and has no alarm of its own\n", readable(at.path))
	case was.State.NeedsPerson() || was.State == fs.FileWaiting || was.State == fs.FileUnknown || was.Cause == fs.CauseHalfWritten:
		fmt.Fprintf(out, "dismissed %s, which was %s\n", name, was.State)
	default:
		fmt.Fprintf(out, "%s is %s, and needs no attention\n", name, was.State)
	}
	return nil
}
