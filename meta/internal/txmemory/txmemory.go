// Package txmemory keeps large transactions within the memory of a node.
//
// Cost estimates what a Tx takes while it is committed, which is when it takes most. An optimistic
// transaction is charged that cost while it grows, so that it is refused long before its commit
// would end the node. Two rules apply, for a node that has a given capacity for transactions:
//
//   - None may cost more than the capacity. Trying again cannot help such a transaction.
//   - Beside the largest, all together may cost a quarter of it. One that does not fit can succeed
//     later. The largest is never refused for this reason, so some transaction always finishes.
//
// The sum exceeds the capacity, because a transaction takes only a part of its cost until its
// commit, and commits wait for each other if they do not fit together.
//
// A Ledger has one mutex, under which no other lock is taken.
package txmemory

import (
	"sync"

	"github.com/wakefs/wakefs/fs"
)

// The parts of a cost, in bytes. They are fitted to the peak heap of calls that create, remove,
// copy and overwrite files.
const (
	opCost  = 350
	preCost = 100 + RecordCost
	// RecordCost is what the record of a precondition takes in the cache of the store.
	RecordCost = 200
	// Copies is how often a node holds the changes of a Tx at once: as they are computed, in the
	// log entry, in the buffer of the log, and in the batch of the store.
	Copies = 4
)

// Small is the cost in bytes up to which a transaction is never too large. Each step of a mount is
// below it.
const Small = 16 << 20

// Cost returns the bytes that a Tx takes, given the kv.Overlay.Size of its changes.
func Cost(tx *fs.Tx, changes int) int64 {
	return int64(len(tx.Ops))*opCost + int64(len(tx.Pre))*preCost + int64(changes)*Copies
}

// ChangeLimit returns the size of changes at which a Tx costs capacity, or is no longer small.
func ChangeLimit(tx *fs.Tx, capacity int64) int {
	return int(max(capacity-Cost(tx, 0), Small) / Copies)
}

// A Claim is the share of one optimistic transaction.
type Claim struct {
	Session fs.SessionID
	// Abort frees the transaction's memory. It must not block.
	Abort func(cause error)
}

// A Ledger holds the claims that are not small. The zero value is empty. It is safe for concurrent
// use.
type Ledger struct {
	mu    sync.Mutex
	costs map[*Claim]int64
}

// minClaim is the cost in bytes from which a claim is recorded.
const minClaim = 1 << 20

// Charge sets the cost of a claim, and reports whether it fits beside the others. If not, the
// caller must free its memory and call Release.
func (l *Ledger) Charge(c *Claim, cost, capacity int64) bool {
	if cost < minClaim {
		return true
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	if l.costs == nil {
		l.costs = map[*Claim]int64{}
	}
	l.costs[c] = cost
	var all, largest int64
	for _, cost := range l.costs {
		all += cost
		largest = max(largest, cost)
	}
	return cost == largest || all-largest <= capacity/4
}

// Release ends a claim.
func (l *Ledger) Release(c *Claim) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.costs, c)
}

// Abort ends the claims of a session that may never return to release them, or all claims if the
// session is 0.
func (l *Ledger) Abort(session fs.SessionID, cause error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for c := range l.costs {
		if session == 0 || c.Session == session {
			c.Abort(cause)
			delete(l.costs, c)
		}
	}
}
