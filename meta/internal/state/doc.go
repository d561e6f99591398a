// Package state is the replicated metadata state machine. It defines what a Tx does.
//
// The package is pure: Apply takes an ordered key–value view and a Tx, and only changes the view.
// It uses no clock, randomness, I/O of its own, goroutines or global state. The same Txs in the
// same order therefore produce byte-identical views on every node, in a test, and in a function's
// sandbox. POSIX semantics are implemented here and nowhere else.
//
// The prefix of a file's name is its subject. Read the subjects in this order, and begin each with
// the file that is named here:
//
//   - record (record_keys.go): the key layout, the stored records, and access to them
//   - tx (tx_apply.go): Machine, which applies a Tx atomically and exactly once
//   - tree (tree_namespace.go): operations on names and inodes, S3's too; permissions and quotas
//   - data (data_extents.go): operations on file data; the life cycle of stripes, and their indexes
//   - service (service.go): sessions, ID allocation, chunk servers, admitted machines and notes
//   - open (open_files.go): the files that mounts have open, or whose writers have broken off
//   - token (token_within.go): the folder of a token, and the rules for its Txs
//   - event (event.go): the events of a Tx (txEvents), of moved folders, and who may see them
//   - queue (queue.go): triggers and their invocations (txQueue)
//   - unit (unit.go): files with their mates, and folders that go quiet
//   - outcome (outcome.go): how each arrival has ended, and what has become of each file
//   - history (history_images.go): before-images, and the snapshots and undo records that hold them
//   - undo (undo.go): taking a Tx back (txUndo)
//   - past (past.go): the read-only tree below fs.PastIno, with the trash, and its access control
//   - read (read.go): reads, on any kv.Reader
//   - check (check.go): checking the invariants, and restoring them (txRepair)
//   - format (format_raise.go): raising the state of an earlier release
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
//   - There is one use for each extent and before-image in a stripe, and the fill index and
//     the census match the stripes.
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
// seconds. A deleted folder whose name is taken gets "~" and a number. What a colleague moves out
// of another user's folder counts as deleted there; see past_takenout.go.
package state
