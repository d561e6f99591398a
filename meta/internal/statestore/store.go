// Package statestore holds the applied state of a metadata node: the records that package state
// reads and writes.
//
// A Store has one writer, the goroutine that applies log entries, and any number of readers. Pebble
// is the implementation on disk, and Mem the one for tests. Scans tracks long reads, which must be
// cancelled before a Store is closed or replaced.
//
// Corruption is repaired in two ways. A corrupt block is overwritten from a copy on a data disk
// while it is being read. If that fails, the next Open starts with an empty store, which the node
// rebuilds from its latest raft snapshot and its log.
package statestore

import "github.com/wakefs/wakefs/meta/kv"

// store keeps the applied state: a Pebble database, or memory.
//
// Reads may run concurrently; begin and commit are for the applying goroutine.
type Store interface {
	kv.Reader
	// Begin returns a view of changes over the store, empty. There is one at a time.
	Begin() *kv.Overlay
	// ConcurrentReads tells whether reads may go on during a commit; what it writes they see then whole or not.
	ConcurrentReads() bool
	// commit writes the changes of what begin returned, all at once, and empties it.
	Commit() error
	// Freeze returns the state of now, to be read by many and to be closed. It may be called like a read.
	Freeze() Frozen
	Close() error
}

// frozen is the state of a store at one moment.
type Frozen interface {
	kv.Reader
	Close() error
}
