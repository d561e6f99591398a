package state

import (
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// Prefetch reads the records that preconditions are about, so that a cache has them when their Tx
// runs. The operations of a function's Tx read few others.
func Prefetch(r kv.Reader, list []fs.Pre) error {
	var key []byte
	for i := range list {
		if p := &list[i]; p.Kind == fs.PreEntry {
			key = keyName(key[:0], tagEntry, p.Ino, p.Name)
		} else {
			key = key1(key[:0], tagInode, p.Ino)
		}
		if _, _, err := r.Get(key); err != nil {
			return wrapErr("prefetch", "", storage(err))
		}
	}
	return nil
}
