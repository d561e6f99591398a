package cli

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/mountpoint"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// forgetCommand is `wakefs history remove`.
type forgetCommand struct {
	dryRun, yes bool
	asJSON      *bool
}

func newForget(asJSON *bool) *cobra.Command {
	f := forgetCommand{asJSON: asJSON}
	cmd := &cobra.Command{
		Use:   "remove PATH",
		Short: "Remove a file, or those below a folder, from all snapshots and the trash",
		Long: `Remove from all snapshots, including named ones, and from the trash every file that has or had PATH,
or a path below it. This cannot be undone, so it asks first on a terminal. The present files are not
touched, so delete them first if they are to go too. PATH is a path in the file system, or one below
the node's mount point.`,
		Example: "  rm mnt/app/password.txt && wakefs history remove mnt/app/password.txt",
		Args:    args(cobra.ExactArgs(1)),
		RunE:    func(cmd *cobra.Command, a []string) error { return f.run(cmd, a[0]) },
	}
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "print the files that would be removed from history, and change nothing")
	cmd.Flags().BoolVarP(&f.yes, "yes", "y", false, "do not ask; a script needs it to remove the history of all files")
	return cmd
}

func (f *forgetCommand) run(cmd *cobra.Command, path string) error {
	at, err := locate(cmd.Context(), path)
	if err != nil {
		return err
	}
	if err := checkUnambiguous(cmd.Context(), path, at); err != nil {
		return err
	}
	q := admin.ForgetRequest{Path: []byte(at.path)}
	var r admin.Forgettable
	verb := "removed"
	if f.dryRun {
		verb = "would remove"
		r, err = call(cmd.Context(), admin.PreviewForget, q)
	} else if err = f.confirm(cmd, q); err == nil {
		r.Forgotten, err = call(cmd.Context(), admin.Forget, q)
	}
	if err != nil {
		return err
	}
	out := cmd.OutOrStdout()
	if *f.asJSON {
		return printJSON(out, r)
	}
	for _, p := range r.Found {
		fmt.Fprintf(out, "%-8s%s\n", "remove", at.show(p))
	}
	fmt.Fprintf(out, "%s %s at %s from history\n", verb, plural(r.Files, "file", "files"), readable(r.Path))
	return nil
}

// checkUnambiguous refuses a path that leads through a symbolic link now, if files have had that
// path itself.
func checkUnambiguous(ctx context.Context, name string, at place) error {
	abs, err := mountpoint.Abs(name)
	if err != nil {
		return err
	}
	below, isInMount := strings.CutPrefix(abs, at.mount+"/")
	literal := "/" + below
	if at.mount == "" || !isInMount || literal == at.path {
		return nil
	}
	_, err = call(ctx, admin.PreviewForget, admin.ForgetRequest{Path: []byte(literal)})
	if fs.KindOf(err) == fs.KindNotFound {
		return nil
	}
	if err != nil {
		return fmt.Errorf("cannot tell whether files have had the path %s: %w; try again, or give %s",
			readable(literal), err, readable(at.path))
	}
	return usagef("%s leads through a symbolic link, and other files have had this path; give %s for those, or %s",
		readable(name), readable(literal), readable(at.path))
}

// confirm asks on a terminal. Elsewhere it refuses only the root, which an unset variable in a
// script may stand for.
func (f *forgetCommand) confirm(cmd *cobra.Command, q admin.ForgetRequest) error {
	switch {
	case f.yes:
		return nil
	case isTerminal(os.Stdin):
	case string(q.Path) == "/":
		return usagef("this would empty all snapshots and the trash; if that is intended, add --yes")
	default:
		return nil
	}
	what := "the files"
	// The real run reports any error.
	if r, err := call(cmd.Context(), admin.PreviewForget, q); err == nil {
		what = plural(r.Files, "file", "files")
	}
	return askYes(cmd.ErrOrStderr(), fmt.Sprintf("Remove %s at %s from all snapshots and the trash, for good?",
		what, readable(string(q.Path))))
}

func newErase(asJSON *bool) *cobra.Command {
	return &cobra.Command{
		Use: "erase", Short: "Erase content that nothing keeps any more from the disks and logs of all nodes",
		Long: `Remove from the disks and logs of all nodes the content that no file, snapshot or trash has any more.
Run it after "wakefs history remove". Files stay in use meanwhile. All nodes must be running.

It rewrites the metadata, and all data that is stored next to deleted data, which can take long.
Backups of the metadata that were made before it no longer restore all files.

The metadata needs free space of twice its size meanwhile.

A function keeps its earlier versions, its output and its dead letters. If they have the secret,
first remove the function and discard its dead letters. What an interrupted write has left on the
disks is kept for two days, in case its writer returns; repeat the command after that.`,
		Example: "  rm mnt/app/password.txt && wakefs history remove mnt/app/password.txt && wakefs history erase",
		Args:    args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			r, err := call(cmd.Context(), admin.EraseHistory, admin.None{})
			if err != nil {
				return err
			}
			if *asJSON {
				err = printJSON(cmd.OutOrStdout(), r)
			} else {
				fmt.Fprintf(cmd.OutOrStdout(), "erased deleted content on %s, and rewrote %s\n",
					plural(r.Nodes, "node", "nodes"), plural(r.Stripes, "stripe", "stripes"))
			}
			if st, failed := call(cmd.Context(), admin.ShowOffsite, admin.None{}); failed == nil && st.URL != "" {
				fmt.Fprintf(cmd.ErrOrStderr(), "The off-site copy at %s may still have it. To be rid of it, "+
					"start over at a new URL, and delete the old objects.\n", st.URL)
			}
			if err == nil && r.Open > 0 {
				err = fmt.Errorf("%s still open, and not erased; find the programs with `lsof +L1`, end them, and repeat this",
					plural(r.Open, "deleted file is", "deleted files are"))
			}
			return err
		},
	}
}
