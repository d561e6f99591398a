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
// It also comes before grantLog.mu. All other mutexes are leaves. None is held during Host.GetAttr
// or a notification that may wait.
//
// # Why the TTLs differ
//
// A kernel that cannot expire names (before 6.5) caches them for only a second, even on a sole
// mount. A second mount starts two seconds after its session, when the first has noticed it and
// shorter TTLs have expired.
//
// A request that holds a directory's lock may be waiting for another mount that waits for this one,
// and then a change waits until the TTL expires. Where other mounts change names, only directories'
// names are therefore cached. A process that is killed during an invalidation hangs, along with the
// programs on its mount, so only names that the kernel may have cached are invalidated.
//
// The kernel discards a reply that an invalidation crosses, and continues with the old size and
// mode. So only leased attributes are invalidated, once, and after the replies in flight have been
// applied. For 400 ms after that, new attributes are sent without a lease, so a file that keeps
// changing needs no invalidations.
//
// The kernel uses a file's new size before it has dropped the old pages. So after a change of a
// file that has readers, replies go out one at a time until the pages are gone (drops.go). A
// mapping causes no such reply, so there the mount drops the pages (mappings.go).
//
// Some system calls use the kernel's size of a file however old it is, so a lock extends that size
// (size.go). Kernels before 6.6 leave all drops of pages to the mount (oldkernels.go).
//
// # Assumptions
//
// A thread is assumed to apply a reply within 300 ms, or to drop old pages within 2 ms if it runs
// outside the mount's container. If it gets no CPU for longer, another can see a stale size, mode
// or page for one system call.
package kcache
