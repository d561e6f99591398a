// Package janitor maintains stored data in the background. Each node with disks runs one Janitor,
// which has these tasks:
//
//   - repair: rebuild missing and corrupt shards from parity (repair.go)
//   - cleaning: empty partly overwritten stripes when disks fill up (clean.go)
//   - compaction: rewrite fragmented files into full stripes (compact.go)
//   - moving inline data, of any file and of history, from the metadata into stripes (inline.go)
//   - packing: move what is left of small files into shared stripes (pack.go)
//   - reclaim: find the files that compaction and packing have missed (reclaim.go)
//   - rebalancing: copy shards to the new members of placement groups (rebalance.go, copies.go)
//   - restriping: rewrite the data of groups that cannot protect it (restripe.go)
//   - demotion: move the oldest stripes from the fast disks to the bulk disks (tiers.go)
//   - sweep: delete shards that the metadata does not refer to (sweep.go)
//
// Compaction and packing rewrite a file's extents (rewrite.go). Cleaning, restriping and demotion
// move all references to a stripe, which keeps it shared. Before format 5, restriping too goes file
// by file.
//
// Invariants:
//
//   - The janitor never changes a file's content or attributes. It rewrites a file with a Tx that
//     is conditional on the file's DataVersion, so a concurrent writer always wins.
//   - It deletes a new stripe only if the Tx that refers to it has definitely failed.
//   - No task waits for an unreachable node. It fails, and is repeated later.
//   - The tasks need no coordination between nodes. The leader's janitor cleans, restripes,
//     demotes and moves inline data. For the rest, each node derives its share from the cluster
//     map. Duplicate work is harmless.
//
// Janitor.mu and migration.mu are leaf locks, and neither is held during I/O.
package janitor
