package cli

import (
	"cmp"
	"context"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/source"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/wrap"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// withholdNames takes the names of the author's files out of a command that leaves her hands.
func (o *installation) withholdNames(cmd *cobra.Command, p *source.Package) error {
	if !wrap.HasPrivate(p.Files) {
		return nil
	}
	leaves, err := o.leavesAuthor(cmd.Context(), cmp.Or(o.request.Name, p.Name))
	if err != nil || !leaves {
		return err
	}

	wrap.DropPrivate(p.Files)
	fmt.Fprintln(cmd.ErrOrStderr(), "The names of your other files are private, and are left out. "+
		"So a call will not fail if it looks for one of those; check that with `wakefs function test`.")
	return nil
}

// leavesAuthor reports whether a function is published or given to another user, now or earlier.
func (o *installation) leavesAuthor(ctx context.Context, name string) (bool, error) {
	author := uint32(os.Getuid())
	switch {
	case o.into != "":
		return true, nil
	case o.request.Owner != nil:
		return o.request.Owner.UID != author, nil
	}

	d, err := call(ctx, admin.ShowFunction, admin.FunctionRequest{Trigger: name})
	if fs.KindOf(err) == fs.KindNotFound {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return d.Owner != author && wrap.LacksPrivate(d.Files), nil
}
