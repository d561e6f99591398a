package client

import (
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client/internal/janitor"
)

// Janitor maintains stored data in the background: it repairs, compacts, packs and rebalances
// stripes, and deletes unreferenced shards.
type Janitor = janitor.Janitor

// Counts holds a Janitor's totals since it started.
type Counts = janitor.Counts

// NewJanitor returns a Janitor that uses the session and the stripes of c, which should serve
// nothing else. servers returns this node's chunk servers.
func NewJanitor(c *Client, servers func() map[fs.ServerID]fs.ShardStore) *Janitor {
	return janitor.New(janitor.Config{
		Meta: c.meta, Stripes: c.stripes, Servers: servers, Clock: c.o.Clock, Log: c.o.Log,
	})
}
