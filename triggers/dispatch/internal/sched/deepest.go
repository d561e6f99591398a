package sched

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// The events of one recursion (fs.Event.Loop) run depth first. A cycle shows only at a depth, and
// in the order of their IDs, a function with ten results would first be called a million times.

// deepest returns the place of the item that should run instead of the unblocked one at first: the
// oldest of the deepest in its loop that overtakes no event with which it shares an order key.
func (q *Queue) deepest(items []fs.Invocation, first int) int {
	loop := items[first].Event.Loop
	if loop == 0 {
		return first
	}

	best := first
	for i := first + 1; i < len(items); i++ {
		inv := &items[i]
		deeper := inv.Event.Loop == loop && isDeeper(inv.Event.Chain, items[best].Event.Chain)
		if deeper && q.unblocked(inv, nil) && !q.sharesKey(inv, items[:i]) {
			best = i
		}
	}
	return best
}

// isDeeper compares two stored chains of one loop. Long ones have the same number of entries, and
// grow in the first; see fs.MaxChain.
func isDeeper(a, b []string) bool {
	if len(a) != len(b) || len(a) == 0 {
		return len(a) > len(b)
	}
	return len(a[0]) > len(b[0])
}

// sharesKey reports whether one of others has one of inv's order keys.
func (q *Queue) sharesKey(inv *fs.Invocation, others []fs.Invocation) bool {
	keys := q.orderKeys(inv)
	for i := range others {
		if slices.ContainsFunc(q.orderKeys(&others[i]), func(k orderKey) bool { return slices.Contains(keys, k) }) {
			return true
		}
	}
	return false
}
