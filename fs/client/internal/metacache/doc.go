// Package metacache is the client's metadata cache, for clusters with more than one mount.
//
// With several mounts, a kernel may cache names and attributes only briefly, so it requests them
// before nearly every use of a file. Cache wraps an fs.Meta and serves most of these requests
// locally. It holds attributes, positive and negative dentries, directory listings, and the content
// of small files.
//
// # Coherence
//
// The leader tracks what each session may have cached. Before it acknowledges a change, it sends
// the session an invalidation (fs.Meta.Recalls) and waits until the session has applied it or the
// session's lease has expired. The cache keeps these invariants:
//
//  1. An entry is valid for fs.LeaseTTL after its request was sent. After that, it is valid only
//     under a lease, and only once all invalidations from before that lease have been applied
//     (lease.go).
//  2. A response is not cached if its subject was invalidated while the request was in flight
//     (invalidate.go).
//  3. The session's own changes are written through: the cache invalidates what a Tx touches before
//     proposing it, and again afterwards (writethrough.go, rename.go).
//  4. When the subscription to invalidations ends, the cache drops everything.
//
// Leases are renewed only while the cache is in use, so an idle mount costs nothing and delays no
// other mount. The first request after a pause goes to the leader while a new lease is on its way.
//
// If the leader is another process, the cache also prefetches directories (prefetch.go), reads
// small files ahead (readahead.go) and lists directories ahead of a walk (listahead.go). All that
// uses the same requests and leases. It therefore counts toward fs.MaxLeased, and other mounts'
// changes to what was prefetched wait for this mount's confirmation.
//
// Cache.mu is a leaf lock. It is never held during a request or a call of the host.
package metacache
