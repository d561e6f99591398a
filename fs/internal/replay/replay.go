// Package replay keeps unconfirmed Txs so that they can be proposed again.
//
// A leader accepts a Tx before it is committed, and loses it if leadership changes in between. A
// session therefore keeps each Tx in a Queue until a Sync confirms it. After a failover, the
// session replays the queue in order. Replay is safe because the metadata service deduplicates by
// session and Seq.
//
// An entry is in flight after Add, accepted after Accept, and gone after Confirm or Remove. To
// confirm entries, take a Mark, call Sync without holding any lock, and pass the mark to Confirm.
// Txs that were accepted during the Sync stay in the queue.
package replay

import (
	"slices"
	"sort"

	"github.com/wakefs/wakefs/fs"
)

// Queue holds the unconfirmed Txs of one session, ordered by Seq. The zero value is an empty queue.
// It is not safe for concurrent use: the session's mutex guards the queue and its entries.
type Queue[T any] struct {
	entries  []*Entry[T]
	last     Mark // of the most recently accepted entry
	accepted int  // entries that are accepted
	bytes    int  // their encoded size
}

// Entry is one unconfirmed Tx.
type Entry[T any] struct {
	Seq   fs.Seq // immutable
	Tx    []byte // encoded; immutable
	State T      // belongs to the queue's user

	mark Mark // 0 while the Tx is in flight
}

// Mark is a position in the order in which entries were accepted.
type Mark uint64

// NewEntry encodes tx, so the caller may change tx afterwards. It needs no lock.
func NewEntry[T any](tx *fs.Tx) *Entry[T] {
	return &Entry[T]{Seq: tx.Seq, Tx: tx.Append(make([]byte, 0, 192))}
}

// Accepted reports whether the Tx was acknowledged to its proposer.
func (e *Entry[T]) Accepted() bool { return e.mark != 0 }

// Add inserts an entry that is in flight.
func (q *Queue[T]) Add(e *Entry[T]) {
	i := sort.Search(len(q.entries), func(i int) bool { return q.entries[i].Seq > e.Seq })
	q.entries = slices.Insert(q.entries, i, e)
}

// Accept marks an entry of the queue as accepted.
func (q *Queue[T]) Accept(e *Entry[T]) {
	q.last++
	e.mark = q.last
	q.accepted++
	q.bytes += len(e.Tx)
}

// Entries returns the entries in replay order. The slice is valid until the queue changes.
func (q *Queue[T]) Entries() []*Entry[T] { return q.entries }

// Accepted returns the number of accepted entries and their encoded size in bytes.
func (q *Queue[T]) Accepted() (n, bytes int) { return q.accepted, q.bytes }

// Mark returns a mark that covers all entries accepted so far.
func (q *Queue[T]) Mark() Mark { return q.last }

// Confirm removes the entries that m covers.
func (q *Queue[T]) Confirm(m Mark) {
	q.RemoveFunc(func(e *Entry[T]) bool { return e.Accepted() && e.mark <= m })
}

// Remove removes an entry if it is still in the queue.
func (q *Queue[T]) Remove(e *Entry[T]) { q.RemoveFunc(func(x *Entry[T]) bool { return x == e }) }

// RemoveFunc removes the entries for which del returns true.
func (q *Queue[T]) RemoveFunc(del func(*Entry[T]) bool) {
	q.entries = slices.DeleteFunc(q.entries, func(e *Entry[T]) bool {
		if !del(e) {
			return false
		}
		if e.Accepted() {
			q.accepted--
			q.bytes -= len(e.Tx)
		}
		return true
	})
}
