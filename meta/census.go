package meta

import (
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/state"
)

// Census counts the live stripes in this node's store, by group and missing shards.
func (n *Node) Census() ([]fs.CensusRow, error) {
	n.storeMu.RLock()
	rows, err := state.CountStripes(n.store)
	n.storeMu.RUnlock()
	return rows, checkStoreError(n, err)
}
