package meta

import (
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// Census counts the live stripes in this node's store, by group and missing shards.
func (n *Node) Census() ([]fs.CensusRow, error) { return readStore(n, state.Census) }
