// Package state is the replicated metadata state machine. It defines what a Tx does.
//
// The package is pure: Apply takes an ordered key–value view and a Tx, and only changes the view.
// It uses no clock, randomness, I/O of its own, goroutines or global state. The same Txs in the
// same order therefore produce byte-identical views on every node, in a test, and in a function's
// sandbox. POSIX semantics are implemented here and nowhere else.
//
// Read it in this order:
//
//   - keys.go, record.go, store.go: the key layout, the stored records, and access to them
//   - apply.go, context.go, table.go: Machine, which applies a Tx atomically and exactly once
//   - inodes.go, namespace.go, rename.go, setattr.go, xattr.go: operations on names and inodes
//   - objects.go: the operations of S3
//   - extents.go, stripes.go, latecommit.go: operations on file data, and the life cycle of stripes
//   - uses.go, fill.go, census.go, move.go: the indexes of stripes, and emptying a stripe
//   - inline.go: finding inline data, and moving it into a stripe
//   - upgrade.go: building those indexes
//   - access.go, passages.go: permissions and ACLs, and a guest's way through closed directories
//   - within.go, confined*.go, subtrees.go: the folder of a token, and the rules for its Txs
//   - events.go, callevents.go: the events of a Tx (txEvents)
//   - matcher.go, globs.go: the triggers that get them
//   - triggers.go, queue.go, debounce.go, calls.go: triggers and their invocations (txQueue)
//   - postponed.go: the deletion of a file whose arrival a batch has postponed
//   - revoke.go, heirs.go, loops.go: revoked versions, renamed functions, and recursion
//   - units.go, mates.go, quiet.go: files with their mates, and folders that go quiet
//   - handled.go, foldersteps.go: the notes about such a folder after and between its calls
//   - doubtful.go, strays.go: names that may be temporary
//   - outcomes.go, ledger.go, sentpaths.go: the records of how each arrival has ended
//   - callends.go, otherends.go, recordsfollow.go: making those records, and keeping them true
//   - filestates.go, filewalk.go, folderwalk.go, queueindex.go: what has become of each file
//   - inquiry.go, rejections.go: the file that was sent to a path, and the rejected ones
//   - folders.go, carried.go, guard.go: the events of folders that move
//   - visible.go, closed.go: the events that a trigger's owner may see, and folders that open
//   - service.go: sessions, ID allocation, chunk servers and placement groups
//   - members.go, notes.go: the admitted machines, and notes
//   - openfiles.go, held.go, released.go, presence.go: the files that mounts have open
//   - unfinished.go: the files whose writers have broken off
//   - images.go, holds.go: before-images, and the snapshots and undo records that hold them
//   - purge.go, superseded.go: deleting those of one inode for good, and records of former versions
//   - scratch.go, undo.go, undofolders.go: making undo records, and taking their Txs back (txUndo)
//   - undoimages.go, undospans.go: the before-images and byte ranges that an undo restores
//   - undopieces.go, xattrsteps.go: undos that are too large for one Tx
//   - undonames.go, holdtrailer.go: the age of a name that an undo gave back
//   - undorights.go, barriers.go: what an undo or a copy from the past must not open
//   - undoorigins.go, undoagain.go: the origin of a call's results, and queuing its events again
//   - owners.go: the user and group IDs that are in use
//   - gaps.go: what history has lost
//   - past.go, trash*.go, deletion.go: the read-only tree below fs.PastIno
//   - rights.go: access control for that tree; replace.go: files that take the place of others
//   - quota.go: limits of directories
//   - read.go, readqueue.go, prefetch.go: reads, on any kv.Reader
//   - earlier.go, adopt.go: finding data in an earlier state, and making a file system of a copy
//   - check*.go, repair.go: checking the invariants, and restoring them (txRepair)
//
// Invariants:
//
//   - Every directory entry refers to an existing inode.
//   - An inode's Nlink is its number of hard links; for a directory, 2 plus one per subdirectory.
//     An inode with Nlink 0 is in the orphan index.
//   - An inode's extents do not overlap, lie within its size, and add up to Used.
//   - A stripe's Live is the total length of the extents that refer to it, including their
//     before-images. A stripe with Live 0 is in the dead index; any other with missing shards is in
//     the missing index.
//   - Every before-image is filed under one hold, which sees it or has been released.
//   - In format 5, there is one use for each extent and before-image in a stripe, and the fill
//     index and the census match the stripes.
//   - The counters equal the actual counts.
//
// # History
//
// Each Tx that changes the tree has a number, and every inode, entry, extent and extended attribute
// records the number that wrote it. A hold names the state just before one Tx. A snapshot is a hold
// on everything. An undo record is a hold on the files that its Tx changed, with what it did to
// their names; the trash is a view of these.
//
// When a Tx ends, the machine looks at the keys that it wrote, so no operation can forget to. If a
// hold sees the old value, that is stored as a before-image and filed under the hold. New keys need
// none, and neither does a second change between two snapshots. Reading the past merges the records
// that are old enough with the before-images, and the ordinary read code runs on that. Packing and
// compaction make no before-images, so they store nothing twice.
//
// Releasing a hold is one small Tx. The leader then hands each of its before-images to another hold
// that sees it, or deletes it, in bounded Txs. Truncating a file with many extents takes several
// Txs too, because each may have to keep what it removes.
//
// # Reading the past
//
// The past of a replaced file also needs the permissions of its newest version, and that of a moved
// one a way to its present folder. Where those are no longer known, only the owner may read it. A
// save by rename, create and remove counts as a replacement if one process does it within ten
// seconds. A deleted folder whose name is taken gets "~" and a number.
package state
