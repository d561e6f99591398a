package meta

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// Stranded returns the groups whose data should be rewritten into other groups now, the least
// protected first. It returns none unless this node leads.
func (n *Node) Stranded(ctx context.Context) ([]fs.PGID, error) { return nil, nil }
