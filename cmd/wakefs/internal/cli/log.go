package cli

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// This file has the commands that show provenance: what made a file, and what a call changed.

func newLog() *cobra.Command {
	var q admin.VersionsRequest
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "log FILE",
		Short: "List the versions of a file, and what made each",
		Long: `List the versions of a file that history has, newest first: where each can be read, and which
function, version and input made it. FILE is a path in a mount, or from the root of the file
system. It may have been deleted.

It names up to 64 files that a call has read, while history has the call.`,
		Example: "  wakefs log mnt/out/people.json",
		Args:    args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			if q.Limit < 1 {
				return usagef("-n %d: at least 1", q.Limit)
			}
			at, err := locate(cmd.Context(), a[0])
			if err != nil {
				return err
			}
			q.Path = []byte(at.path)
			list, err := call(cmd.Context(), admin.ListVersions, q)
			if err != nil {
				return err
			}
			if len(list) > 0 && list[len(list)-1].Cut {
				defer fmt.Fprintln(cmd.ErrOrStderr(), "Older versions are left out, because they are too many to list.")
			}
			if asJSON {
				return printJSON(cmd.OutOrStdout(), list)
			}
			for i := range list {
				printFileVersion(cmd.OutOrStdout(), &list[i], at)
			}
			return nil
		},
	}
	cmd.Flags().IntVarP(&q.Limit, "limit", "n", 20, "how many versions to list")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

func printFileVersion(out io.Writer, v *admin.FileVersion, at place) {
	where := at.show(v.Path)
	if v.Current {
		where += " (current)"
	}
	fmt.Fprintf(out, "%s  %s  %s\n", v.Modified.Local().Format(time.DateTime), humanize.IBytes(uint64(v.Size)), where)
	if v.MadeBy == nil {
		fmt.Fprintf(out, "    written by a program; it belongs to uid %d\n", v.Owner)
	} else {
		fmt.Fprintf(out, "    %s\n", madeByText(v.MadeBy, at))
	}
	for _, in := range v.Read {
		if in.Changed {
			fmt.Fprintf(out, "    read %s, which has changed since\n", at.show(in.Path))
		} else if in.Path != v.MadeBy.Input {
			fmt.Fprintf(out, "    read %s\n", at.show(in.Path))
		}
	}
	e := v.End
	if e == nil {
		return
	}
	what, by := "overwritten", fmt.Sprint("uid ", e.User)
	if e.Removed {
		what = "deleted"
	}
	if e.Undo {
		by = "an undo"
	} else if e.Trigger != "" {
		by = fmt.Sprintf("%s, invocation #%d", readable(e.Trigger), e.Invocation)
	}
	fmt.Fprintf(out, "    %s at %s by %s\n", what, e.Time.Local().Format(time.DateTime), by)
}

func madeByText(o *admin.Origin, at place) string {
	if o.Input == "" {
		return "made by " + callText(o)
	}
	return fmt.Sprintf("made by %s, for %s", callText(o), at.show(o.Input))
}

// printMaker says which call last wrote a file, if any did.
func printMaker(ctx context.Context, out io.Writer, path string) error {
	list, err := call(ctx, admin.ListVersions, admin.VersionsRequest{Path: []byte(path), Limit: 1})
	if k := fs.KindOf(err); k == fs.KindNotFound || k == fs.KindIsDir || k == fs.KindUnsupported {
		return nil
	} else if err != nil || len(list) == 0 {
		return err
	}
	switch v := &list[0]; {
	case v.Current && v.MadeBy != nil:
		fmt.Fprintf(out, "It was %s; `wakefs log` lists its versions.\n", madeByText(v.MadeBy, place{}))
	case v.End != nil && v.End.Removed && v.End.Trigger != "":
		fmt.Fprintf(out, "It was deleted by %s, invocation #%d; `wakefs log` lists its versions.\n",
			readable(v.End.Trigger), v.End.Invocation)
	}
	return nil
}

// showInvocation prints the attempts of an invocation, and every path that it changed. The log and
// history expire separately, so either may be missing.
func showInvocation(ctx context.Context, out io.Writer, id uint64, asJSON bool) error {
	c, err := admin.ReadCallChanges(id, caller(ctx, admin.ShowCall))
	if k := fs.KindOf(err); err != nil && k != fs.KindNotFound && k != fs.KindUnsupported {
		return err
	}
	found, pending := false, len(c.Changes) > 0
	err = stream(ctx, admin.ReadLogs, admin.LogsRequest{Invocation: id}, func(e admin.Entry) error {
		found = true
		if e.Result == funcapi.ResultDone && len(c.Changes) > 0 {
			e.CallChanges, pending = &c, false
		}
		return printEntry(out, &e, asJSON, true)
	})
	switch {
	case err != nil:
		return err
	case pending && asJSON:
		e := admin.Entry{CallChanges: &c}
		e.Invocation = id
		e.Result = funcapi.ResultDone
		return printEntry(out, &e, true, true)
	case pending:
		fmt.Fprintf(out, "#%d is done; the log no longer has its last attempt\n", id)
		printChanges(out, &c)
	case !found:
		return fmt.Errorf("invocation %d is not in the log: it is still queued, too old, or does not exist; "+
			"see `wakefs function logs`", id)
	}
	return nil
}

func printChanges(out io.Writer, c *admin.CallChanges) {
	for i := range c.Changes {
		fmt.Fprintf(out, "    %s\n", changeText(&c.Changes[i]))
	}
	if c.Undone {
		fmt.Fprintln(out, "    the call has been undone")
	}
}
