package meta

import (
	"math/rand/v2"
	"sync/atomic"

	"github.com/wakefs/wakefs/fs"
)

// A speculation reads its session's uncommitted Txs, so that calls need not wait for each other's
// commits. If those Txs are lost, the next leader counts the same versions for other changes, and a
// precondition can hold by accident. So the Tx of a speculation names the tenure of its reads.

// tenure holds a node's fs.Tenure. It is safe for concurrent use.
type tenure struct{ id atomic.Uint64 }

func (t *tenure) present() fs.Tenure { return fs.Tenure(t.id.Load()) }

// renew must be called while the node serves no reads, so that none of an earlier tenure counts for
// the new one.
func (t *tenure) renew() { t.id.Store(rand.Uint64() | 1) }

// validateOutdatedLocked validates a Tx that has read in another tenure. If that tenure has
// committed the Tx, the result is the earlier one. Errors: KindConflict otherwise.
func (p *proposer) validateOutdatedLocked(tx *fs.Tx) (outcome, error) {
	onlyDuplicate := *tx
	onlyDuplicate.Pre = []fs.Pre{fs.Unsatisfiable}

	v, err := p.run(&onlyDuplicate)
	if fs.KindOf(err) == fs.KindConflict {
		err = fs.Errorf("commit", fs.KindConflict, "", "the leader has changed since the transaction began; start it again")
	}
	return v, err
}
