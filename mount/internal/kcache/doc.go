// Package kcache keeps the kernel's dentry, attribute and page caches coherent with the file
// system.
//
// The kernel caches what a FUSE reply contains for the TTL that the reply grants. Cache chooses
// those TTLs, tracks what the kernel may hold, and invalidates it when another session changes it.
// A handler calls Begin first, and GrantAttr or GrantName for each inode or name in its reply.
//
// There are two modes:
//
//   - A sole mount grants long TTLs (ttl.go). Changes by other sessions, such as functions, are
//     invalidated asynchronously (Changed, Run).
//   - When other mounts exist, a TTL is a lease of at most fs.LeaseTTL (leases.go, attrs.go). It is
//     revoked before the leader acknowledges a conflicting change (Recalled), so an acknowledged
//     change is visible on every mount.
//
// Invariants:
//
//   - A request that raced with an invalidation gets a short TTL, or none.
//   - Invalidating attributes takes no kernel lock, so a handler may do it. Invalidating a name
//     waits for its directory's lock, which requests hold, so it always runs on another goroutine,
//     and any wait for it is bounded.
//   - Only a name that has changed is dropped, because programs lose the working directories and
//     mounts below it. A name that may still be valid is expired.
//
// Lock order: an inodeShard comes before replies.mu and the locks of Host.Readers and Host.Writers.
// All other mutexes are leaves. None is held during Host.GetAttr or a notification that
// may wait.
package kcache
