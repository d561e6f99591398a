package meta

import (
	"cmp"
	"math"
	"slices"

	"github.com/dustin/go-humanize"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
	"github.com/wakefs/wakefs/meta/internal/txmemory"
	"github.com/wakefs/wakefs/meta/internal/wal"
)

// This file keeps a large Tx from stopping a node. Once a Tx is accepted, every member must hold it
// in memory and write it to its log, also after each restart. So the leader refuses one that any
// member could not take, and stops executing it as soon as that is certain.

// maxTxBytes is the most that one Tx may take in the log, in bytes. It leaves room for the header
// of its entry.
const maxTxBytes = wal.MaxRecord - 64

// tooLarge returns the error of a Tx that can never commit. That of a call has a kind of its own,
// because KindTooBig tells another node that only the leader can run the call.
func tooLarge(tx *fs.Tx, format string, args ...any) error {
	kind := fs.KindTooBig
	if len(tx.Chain) > 0 {
		kind = fs.KindBudget
	}
	return fs.Errorf("commit", kind, "", format, args...)
}

func tooLargeForMemory(tx *fs.Tx, capacity int64) error {
	return tooLarge(tx, "the change needs more than the %s of memory that the smallest node has for it",
		humanize.IBytes(uint64(capacity)))
}

// txCapacity returns the memory that the smallest member has for a Tx, in bytes.
func (n *Node) txCapacity() int64 {
	return min(cmp.Or(n.opts.TxMemory, math.MaxInt64), cmp.Or(n.log.LeastTxMemory(), math.MaxInt64))
}

// changeLimitLocked returns the kv.Overlay.Size that the changes of a Tx may reach, or 0 for any.
// The leader's own work is exempt: it frees what larger Txs have made.
func (p *proposer) changeLimitLocked(tx *fs.Tx) int {
	if tx.Session == 0 && isHousekeeping(tx) {
		return 0
	}
	return txmemory.ChangeLimit(tx, p.n.txCapacity()-p.largeCost)
}

// checkLogSize refuses a Tx whose changes do not fit into a log entry.
func (n *Node) checkLogSize(tx *fs.Tx, changes *kv.Overlay) error {
	limit := n.opts.maxTxBytes
	if changes.Size() <= limit { // an upper bound
		return nil
	}
	size := encodedSize(changes)
	if size <= limit {
		return nil
	}
	return tooLarge(tx, "the change takes %s of metadata, and the limit is %s",
		humanize.IBytes(uint64(size)), humanize.IBytes(uint64(limit)))
}

// prefetchChunk is how many preconditions are prefetched while the store cannot be written. A Tx
// with fewer is not worth it.
const prefetchChunk = 1024

// prefetch loads what a large Tx will read, which would take about half of the time for which it
// holds the proposer's lock. The caller calls release once the Tx is validated.
func (n *Node) prefetch(tx *fs.Tx) (release func(), err error) {
	if len(tx.Pre) < prefetchChunk {
		return func() {}, nil
	}

	release, err = readApplied(n, func(kv.Reader) (func(), error) {
		return n.store.GrowCache(len(tx.Pre) * txmemory.RecordCost), nil
	})
	if err != nil {
		return nil, err
	}
	for chunk := range slices.Chunk(tx.Pre, prefetchChunk) {
		err := backgroundHost{n}.Read(func(r kv.Reader) error { return state.Prefetch(r, chunk) })
		if err != nil {
			release()
			return nil, err
		}
	}
	return release, nil
}
