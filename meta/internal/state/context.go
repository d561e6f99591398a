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

// revised reports whether to follow a rule that has changed since release 0.4.0. Call it only where
// the outcome may differ.
//
// A single node logs Txs, and executes them again after a crash, perhaps with another release. That
// must give the same state. So a Tx that follows a revised rule is logged as its changes, and a Tx
// that is found in a log follows the rules of 0.4.0.
func (t *txContext) revised() bool {
	t.eff.Revised = !t.replay
	return t.eff.Revised
}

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
