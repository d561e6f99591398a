// Package stripe stores file data as erasure-coded stripes on chunk servers.
//
// A stripe is up to fs.MaxStripe bytes, encoded as K data shards and M parity shards, one on each
// member of a placement group. The main type is Store. It caches the cluster map, picks a group for
// each new stripe (write.go, put.go), reads with fallback to parity (read.go), and repairs and
// deletes stripes. health.go holds the timeouts and the backoff for slow and failing servers,
// and outage.go decides between waiting and failing when too few are left.
//
// A process without disks lets a node compute the parity of large stripes (relay.go), unless its
// link is fast (uplink.go).
//
// The package also manages the memory of write buffers: a pool (pool.go) and a Budget that bounds
// their total size (budget.go).
//
// Invariants:
//
//   - A stripe is immutable once written, and a write never replaces the shards of another stripe.
//   - A write succeeds only if all shards, or at least K+1, are durable. The one exception is a
//     mirror whose other half the leader has declared absent (fs.PG.Absent).
//   - The package proposes no Tx. The caller commits the record that Write returns.
//
// Store.mu is a leaf lock and is never held during I/O. A Budget is locked before its parent.
package stripe
