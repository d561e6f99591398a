// Package client implements file system operations on top of the metadata service and the chunk
// servers. It turns opens, reads and writes into Txs and shards.
//
// Client is one session's view of the file system, Handle is an open file, and Dir is an open
// directory. A Client over an fs.Speculation is a private view whose changes become one optimistic
// transaction; functions run that way.
//
// # Writing and reading
//
// A write is copied into a write-back buffer of up to one stripe, in arrival order. A span map
// records which range of the file is where in which buffer (write.go). A full buffer is uploaded in
// the background right away. A flush stores the rest, inline in the Tx if it is small, and commits
// all of the file's spans as extents in one Tx (commit.go). A read takes the ranges that spans
// cover from the buffers, and the rest from the committed extents (read.go).
//
// A file that a writer has finished is announced: its last commit marks it as complete, which fires
// the triggers for its arrival (arrival.go). A mount also records which files it has open (use.go),
// and which of them their writers have left incomplete (unfinished.go). Handles fail when their
// locks are lost (failure.go).
//
// # Internal packages
//
//   - session: reconnection, failover and replay of unconfirmed Txs (OpenReconnecting)
//   - writelog: uncommitted changes in memory that outlives the process (KeptSession)
//   - metacache: the metadata cache, with leases, write-through, prefetch and read-ahead
//   - readcache: ranges of stripes in memory, with read-ahead (Handle.ReadCached)
//   - stripecache: copies of stripes on a local disk (StripeCache)
//   - flow: how much bulk data a mount has under way
//   - stripe: erasure-coded reads and writes, timeouts and backoff (Stripes)
//   - janitor: repair, compaction and rebalancing (Janitor)
//
// # Lock order
//
// file.revalidating, file.flush, Client.mu, file.mu. The first two serialize slow operations. The
// other two are never held while waiting for the metadata service or a chunk server.
package client
