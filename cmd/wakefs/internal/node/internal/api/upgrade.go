package api

import (
	"context"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/meta"
)

// servedFormat is the format of the metadata that this node serves. It raises any other first.
var servedFormat = admin.Format{Newest: meta.NewestFormat, State: admin.FormatNewest}

// upgrade serves `wakefs upgrade` on the leader, which has nothing left to do.
func upgrade(context.Context, admin.UpgradeRequest) (admin.Format, error) { return servedFormat, nil }
