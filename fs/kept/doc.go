// Package kept is memory that outlives its process. A mount stores there whatever it has
// acknowledged and is not durable yet, and its successor continues from that. A keeper (package
// mount/keeper) holds the descriptor in between.
//
// A Memory consists of cells. A record is an immutable cell with a checksum. A block is a cell that
// its owner, or the kernel, changes in place. A Slot is a block that describes a request in
// progress. FORMAT.md has the layout.
//
// Invariants:
//
//   - One atomic store adds, replaces or removes a cell, so the process may die at any instruction.
//   - A request's outcome is in its slot before the record that implies it is removed.
//   - After Freeze, the successor finds what a crash at that moment would have left.
//
// Memory.mu is a leaf lock.
package kept

// Kind says what a cell holds. The values are part of the format.
type Kind uint32

// The kinds of record.
const (
	Connection Kind = 1 + iota // what the kernel and the mount have agreed on
	Mount                      // the identity of the mount
	Handle                     // an open file or directory
	LockOwner                  // an owner whose locks a close must release
	Session                    // the metadata session
	Tx                         // a Tx that may not be committed
	Locks                      // the locks of one owner on one file
	File                       // a file that is open for writing
	Write                      // a buffered write
	LostFile                   // a file whose handles must fail
	LostLocks                  // an owner that has lost its locks on a file, and not released them
	Retry                      // a thread that is on the second attempt of an open
)

// The kinds of block.
const (
	Request Kind = 128 + iota // a Slot
	Inbox                     // a buffer into which the kernel copies a request
	Buffer                    // written data
	Grants                    // what the kernel may cache for a long time
)

func (k Kind) isRecord() bool { return k < Request }
