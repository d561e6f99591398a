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

import "github.com/wakefs/wakefs/meta/internal/kv"

// Store holds the applied state. Reads may run concurrently. Only one goroutine calls Begin and
// Commit.
type Store interface {
	kv.Reader
	// Begin returns an empty overlay for changes to the store. It invalidates the previous one.
	Begin() *kv.Overlay
	// ConcurrentReads reports whether reads may run during Commit. If so, each sees all or none of
	// it.
	ConcurrentReads() bool
	// Commit writes the overlay from Begin atomically, and empties it.
	Commit() error
	// Freeze returns the current state, which the caller must close. It may be called whenever a
	// read may.
	Freeze() Frozen
	// GrowCache makes room for some more bytes of records in memory, until shrink is called.
	GrowCache(bytes int) (shrink func())
	Close() error
}

// Frozen is the state of a Store at one point in time. It may be read concurrently.
type Frozen interface {
	kv.Reader
	Close() error
}
