package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/source"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/wrap"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// The names of the author's other files stay out of a command that leaves her hands: one that is
// published, or given to another user, now or earlier.

func (o *installation) withholdNames(cmd *cobra.Command, p *source.Package) (err error) {
	if !wrap.HasPrivate(p.Files) {
		return nil
	}

	name := cmp.Or(o.request.Name, p.Name)
	leaves := o.into != ""
	if !leaves {
		leaves, err = isGivenAway(cmd.Context(), name, o.request.Owner)
	}
	if fs.KindOf(err) == fs.KindNotFound {
		return nil
	}
	if leaves {
		dropNames(cmd.ErrOrStderr(), name, p.Files)
	}
	return err
}

func (o *application) withholdNames(cmd *cobra.Command, q *funcapi.InstallRequest) error {
	if !wrap.HasPrivate(q.Files) {
		return nil
	}

	leaves, err := isGivenAway(cmd.Context(), q.Name, q.Owner)
	if fs.KindOf(err) == fs.KindNotFound { // only the node knows the owner that the label remembers
		var plans []admin.Installed
		plans, err = installAll(cmd.Context(), []funcapi.InstallRequest{*q}, o.builds)
		leaves = err == nil && plans[0].New && plans[0].Owner != uint32(os.Getuid())
	}
	if leaves {
		dropNames(cmd.ErrOrStderr(), q.Name, q.Files)
	}
	return err
}

// isGivenAway reports whether a function is for another user. owner is that of --owner, or nil.
// Errors: KindNotFound for a new function without one.
func isGivenAway(ctx context.Context, name string, owner *fs.Cred) (bool, error) {
	author := uint32(os.Getuid())
	if owner != nil {
		return owner.UID != author, nil
	}

	d, err := call(ctx, admin.ShowFunction, admin.FunctionRequest{Trigger: name})
	if err != nil {
		return false, err
	}
	return d.Owner != author && wrap.LacksPrivate(d.Files), nil
}

func dropNames(log io.Writer, function string, files map[string]string) {
	wrap.DropPrivate(files)
	fmt.Fprintf(log, "The names of your other files are private, and are left out of %s. "+
		"So a call will not fail if it looks for one of those; check that with `wakefs function test`.\n", readable(function))
}
