package state

import (
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// txContext is what the parts of a txn share: the Tx, the view that it changes, and its effects.
type txContext struct {
	v   *kv.Overlay
	tx  *fs.Tx
	c   Counters
	eff Effects

	// num is the Tx's number if it uses one, or 0 if it keeps no history.
	num    fs.TxNum
	replay bool // Machine.Replay

	key, buf []byte // scratch
}

// revised reports whether to follow a rule that has changed since release 0.4.0.
//
// Single nodes of releases up to 0.10.0 logged a Tx itself if it followed no such rule. After a
// crash it is executed again, by the rules of 0.4.0, which must give the same state. A new rule
// need not ask if no such Tx can reach it.
func (t *txContext) revised() bool { return !t.replay }

// set writes a key, and the Tx's number after a record of the tree. key and val may be the scratch
// buffers.
func (t *txContext) set(key, val []byte) {
	if t.num != 0 && inTree(key) {
		val = fs.AppendUint(val, t.num)
	}
	t.key, t.buf = key, val
	t.v.Set(key, val)
}

func (t *txContext) remove(key []byte) {
	t.key = key
	t.v.Delete(key)
}

// isNumbered reports whether events can rely on the numbers of the Txs that wrote inodes and
// entries. These exist once history has been started.
func (t *txContext) isNumbered() bool { return t.num != 0 && !t.replay }
