package meta

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// A function may have to write before it can delete: one that sends files away first notes the
// upload, so that it delivers each file once. If a full disk refused that note, nothing would ever
// free the disk. So each function may take a little of the reserve, and earns it back by removing
// files. The amounts are estimates of the metadata, in bytes.
const (
	functionAllowance = 512 << 10
	totalAllowance    = 4 << 20 // of all functions

	opCost        = 128     // of an operation or an extent, without its data
	removalRefund = 4 << 10 // for each name that a call removes beyond those that it adds
)

// An allowance counts what functions have taken since the leader's disk became full. The proposer's
// lock guards it, and the zero value is ready for use.
type allowance struct {
	taken map[string]int // by function
	total int
}

// covers reports whether a Tx that needs space may take it from the reserve.
func (a *allowance) covers(tx *fs.Tx) bool {
	function, cost, ok := costOfCall(tx)
	return ok && a.taken[function]+cost <= functionAllowance && a.total+cost <= totalAllowance
}

// charge records an accepted Tx.
func (a *allowance) charge(tx *fs.Tx, diskFull bool) {
	if !diskFull {
		*a = allowance{}
		return
	}

	function, cost, ok := costOfCall(tx)
	if !ok {
		return
	}
	if a.taken == nil {
		a.taken = map[string]int{}
	}
	cost = max(cost, -a.taken[function])
	a.taken[function] += cost
	a.total += cost
}

// costOfCall returns the space that the Tx of a call takes, which is negative if it frees some. It
// returns false for other Txs, and for those whose size says nothing about their cost.
func costOfCall(tx *fs.Tx) (function string, cost int, ok bool) {
	isAck := func(op fs.Op) bool {
		_, ok := op.(*fs.Ack)
		return ok
	}
	if len(tx.Chain) == 0 || !slices.ContainsFunc(tx.Ops, isAck) {
		return "", 0, false
	}

	removed := 0
	for _, op := range tx.Ops {
		switch o := op.(type) {
		case *fs.Clone, *fs.PutTrigger, *fs.Snapshot, *fs.Undo:
			return "", 0, false
		case *fs.Create, *fs.Link:
			cost += opCost
			removed--
		case *fs.Unlink:
			removed++
		case *fs.SetXattr:
			cost += opCost + len(o.Value)
		case *fs.Commit:
			cost += opCost
			for i := range o.Extents {
				cost += opCost + len(o.Extents[i].Inline)
			}
		}
	}
	return tx.Chain[len(tx.Chain)-1], cost - max(removed, 0)*removalRefund, true
}
