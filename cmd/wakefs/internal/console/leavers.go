package console

import (
	"context"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/userfs"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/mount/account"
)

// HandOverUploads is for a user who has just left groups, and had the identity former. Where she
// can still enter a shared folder but no longer change it, her files pass to its owner. It needs no
// running console, and uses Meta, Stripes, Users, Owner and Clock of the options.
func HandOverUploads(ctx context.Context, o Options, former fs.Cred) error {
	d, err := o.Users.Current(ctx)
	if err != nil {
		return err
	}
	all := names{directory: func() *account.Directory { return d }}
	creds := all.creds()
	files := &userfs.FS{
		Files: client.New(client.Options{Meta: o.Meta, Stripes: o.Stripes, Clock: o.Clock}), Clock: o.Clock,
		WithTimeout: func(ctx context.Context) (context.Context, context.CancelFunc) {
			return context.WithTimeout(ctx, metaTimeout)
		},
		Owner: o.Owner, Accounts: func() []fs.Cred { return creds }, IsHome: all.isHome,
	}
	return files.HandOver(ctx, former)
}
