// Package stripecache keeps copies of stripes and of their parts on a mount's own disk, so that
// reading them again costs no round trip. Stripes never change, so the cache needs no protocol with
// the nodes.
//
// # Which copy is the right one
//
// A stripe ID does not identify content for good. Another file system may appear at the same
// address. A machine that is rolled back, or restored with its clock behind, gives out IDs again,
// and keeps the ID and the generation of its file system. A copy is therefore used only if one of
// these holds:
//
//  1. The copy was fetched, or compared with the nodes' data (confirm.go), in the epoch in which
//     the extent was read. An epoch is the life of one connection to the metadata, which no
//     rollback or exchange survives.
//  2. The copy has a witness for the extent. That is a hash of the extent and of the state of its
//     file, including times in nanoseconds (witness.go). A read under the first rule leaves such a
//     witness.
//
// Across a remount or a failover, the cache thus serves an unchanged file without a request.
//
// # The disk
//
// Nothing is synced. Each block has a checksum, which is verified on every read (file.go). An
// error, a wrong checksum or a disk that does not respond is a miss. Space is reserved before a
// copy is written, and is free again only when its file has been removed (space.go).
//
// fill.go decides what is copied: the bytes that were read, or their whole stripe.
//
// Cache.mu is a leaf lock. It is never held during a call to the disk or the network.
package stripecache
