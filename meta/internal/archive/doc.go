// Package archive saves and restores the metadata as a whole, in two forms. A copy is a directory
// on a data disk, made regularly in case the metadata disk is lost. A backup is a single stream
// that an operator stores elsewhere. Both are made from a Checkpoint. Restoring either creates a
// metadata directory that holds only a raft snapshot.
//
// The layout on a data disk:
//
//	metadata/position.json      the applied index, as of at most a minute or so ago
//	metadata/APPLIED/           a copy, named by its applied index in 20 digits
//	metadata/APPLIED/copy.json  its description, with the length and CRC32C of each file
//	metadata/APPLIED/…          the files of the state store
//	metadata/APPLIED.ahead/     a copy that was set aside because older metadata was restored
//	…APPLIED.ahead/place.json   where it stands among the others (order.go)
//	metadata/APPLIED.tmp/       an incomplete copy
//
// The store's tables are immutable, so a copy shares them with the previous one by hard links and
// costs only what has changed. For the same reason a copy can repair a corrupt table (RepairTable).
//
// The package has no locks. Callers must not save two copies to one disk at the same time.
package archive
