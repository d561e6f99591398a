package kcache

import (
	"cmp"
	"context"
	"errors"
	"hash/maphash"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
)

// This file keeps the kernel's attribute cache coherent.
//
// The kernel discards a reply's attributes if the inode was invalidated, or updated by another
// reply, after the request was sent (fuse_change_attributes in fs/fuse/inode.c). It does not ask
// again: the permission check, read or lseek continues with the mode and size that it had before.
// The mount sees neither when a request is sent nor when its reply is applied. An invalidation is
// therefore safe only while the kernel has the values from just before the change. These rules
// ensure that:
//
//  1. Only a lease, that is, a reply with a TTL, is invalidated, and only once.
//  2. A reply with a new size, mode or owner gets no lease if an invalidation may have crossed it.
//  3. A revocation waits until the kernel has applied such replies. That also keeps a late, old
//     reply from replacing a newer one.
//  4. Attributes that were read before a revocation are read again before they are sent.

const (
	// crossFor is how long after an invalidation an incoming request may still predate it.
	crossFor = fs.LeaseTTL
	// maxRereads limits rule 4 for an inode that changes constantly. The reply then has no lease.
	maxRereads = 2
)

// cachedAttr describes the kernel's cached copy of one inode. The inodeShard's mutex guards it.
type cachedAttr struct {
	// the kernel has the values in checked, or will once in-flight replies are applied
	confirmed bool
	owner     uint32        // in the last reply
	checked   uint64        // hash of the size, mode and owner in the last reply
	lease     time.Duration // uptime at which the lease ends; 0 if none since the last invalidation
	crossed   time.Duration // uptime until which an invalidation may have crossed a request

	// hash of the size and mtime in the last reply; the kernel drops pages if they change
	stamp uint64
	data  fs.Version // cached pages are no older than this, once drop is over
	drop  *pageDrop  // nil unless the kernel may still have to drop older pages

	// These two matter only if the kernel does not drop pages by itself.
	opened   fs.Version // of the data at the last open of the closed file
	oldPages bool       // the next open must drop the pages
}

var (
	processStart = time.Now()
	hashSeed     = maphash.MakeSeed()
)

// uptime returns a monotonic time that takes 8 bytes per inode, instead of the 24 of a time.Time.
func uptime() time.Duration { return time.Since(processStart) }

func checkedOf(a *fs.Attr) uint64 {
	return maphash.Comparable(hashSeed, [4]int64{a.Size, int64(a.Mode), int64(a.UID), int64(a.GID)})
}

func rightsOf(a *fs.Attr) uint64 {
	return maphash.Comparable(hashSeed, [3]uint32{a.Mode, a.UID, a.GID})
}

func stampOf(a *fs.Attr) uint64 { return maphash.Comparable(hashSeed, [2]int64{a.Size, a.Mtime}) }

// reply records that attributes are being sent to the kernel, for a request that arrived at the
// given uptime. It returns their TTL, which is at most ttl, and whether a revocation must wait
// until they are applied.
func (c *cachedAttr) reply(a *fs.Attr, ttl, arrived, now time.Duration) (_ time.Duration, await bool) {
	c.owner = a.UID
	if checked := checkedOf(a); !c.confirmed || c.checked != checked {
		c.checked, c.confirmed, await = checked, arrived >= c.crossed, true
	}
	if !c.confirmed {
		return 0, await
	}
	if ttl > 0 {
		c.lease = max(c.lease, now+ttl+replyLatency)
	}
	return ttl, await
}

// invalidated records an invalidation, which may have discarded replies that were in flight.
func (c *cachedAttr) invalidated(now time.Duration, inFlight bool) {
	c.lease, c.crossed, c.confirmed = 0, now+crossFor, c.confirmed && !inFlight
}

// restamp records the size and mtime in a reply. It reports whether the reply makes the kernel drop
// pages with outdated content.
func (c *cachedAttr) restamp(a *fs.Attr, kind ReplyKind) (outdated bool) {
	stamp := stampOf(a)
	switch keepsPages := kind&KeepsPages != 0; {
	case keepsPages && c.drop != nil && !c.drop.certain:
		c.data = 0 // the kernel takes this mtime, perhaps without having dropped anything
	case !keepsPages && stamp != c.stamp:
		outdated, c.data = a.DataVersion > c.data, a.DataVersion
	}
	c.stamp = stamp
	return outdated
}

// ReplyKind says what the kernel does with a reply.
type ReplyKind uint8

const (
	// NamesInode means that the kernel counts the reply as a lookup, until FORGET.
	NamesInode ReplyKind = 1 << iota
	// AlwaysApplied means that the kernel applies the reply even after an invalidation (SETATTR,
	// LINK, CREATE).
	AlwaysApplied
	// BeforeRead means that the kernel may read cached pages next (GETATTR with a handle).
	BeforeRead
	// KeepsPages means that the kernel drops no pages for a new mtime (SETATTR).
	KeepsPages
)

// GrantAttr records that a reply carries the attributes a, and returns their TTL. If they were
// revoked since the request began, it overwrites a with fresh ones.
func (k *Cache) GrantAttr(ctx context.Context, r *Request, a *fs.Attr, kind ReplyKind) time.Duration {
	arrived := uptime()
	p, current := k.lockForReply(ctx, r, a)
	if k.extendsFirst(p.get(a.Ino), a, kind) {
		p.mu.Unlock()
		_ = k.CheckSize(ctx, a.Ino) // the attributes are valid anyway, and the next lock tries again
		p, current = k.inodes.lock(a.Ino), false
	}
	v, known := p.find(a.Ino)
	c := &v.cached
	if !known {
		c.opened, c.oldPages = a.DataVersion, k.inherited
	}
	if c.drop != nil && (c.stamp != stampOf(a) || c.checked != checkedOf(a)) {
		// the previous reply may have crossed this request, as an invalidation does
		c.crossed = uptime() + crossFor
	}
	outdated := c.restamp(a, kind)
	hasReaders := (c.drop != nil || outdated || a.DataVersion > c.data) && k.hasReaders(a.Ino)
	oldPages := hasReaders && a.DataVersion > c.data
	dropsHere := oldPages && kind&BeforeRead != 0
	if !hasReaders || oldPages {
		c.drop = nil
	} else {
		c.drop = k.nextDrop(r, a, c.drop, outdated, arrived < c.crossed)
	}
	ttl := k.attrTTL(r, a)
	if !current || oldPages || c.drop != nil { // without a lease, the next read sends GETATTR
		ttl = 0
	}
	ttl, await := c.reply(a, ttl, arrived, uptime())
	switch {
	case dropsHere: // the kernel will discard the reply
	case c.drop != nil:
		k.replies.add(c.drop.reply)
	case known && (await || oldPages || kind&AlwaysApplied != 0):
		k.replies.add(reply{thread: r.thread, unique: r.unique, ino: a.Ino, at: uptime()})
	}
	v.size.reply(a, !known || kind&AlwaysApplied != 0, arrived >= c.crossed)
	if kind&NamesInode != 0 {
		v.lookups++
		v.namedFile, v.abandoned = a.IsRegular() && a.Nlink > 0, 0
	}
	p.set(a.Ino, v)
	p.mu.Unlock()
	k.pages.attr(a, known)
	if dropsHere { // this crosses the reply, but the kernel already has its size
		k.kernel.MayWait()
		k.DropPages(a.Ino)
		k.hasPages(a)
	}
	return ttl
}

// lockForReply waits until a reply with the attributes a may be sent, and returns their shard,
// locked. It reads them again after a wait or a revocation, and reports whether they are current.
func (k *Cache) lockForReply(ctx context.Context, r *Request, a *fs.Attr) (p *inodeShard, current bool) {
	since, rereads := r.revocations, 0
	var giveUp time.Duration // uptime; other requests may keep getting ahead of this one
	for {
		p = k.inodes.lock(a.Ino)
		current = *p.revokedLocked(a.Ino) <= since
		drop := p.get(a.Ino).cached.drop
		heldBack := k.holdsBack(drop, r) && (giveUp == 0 || uptime() < giveUp)
		if !heldBack && (current || rereads == maxRereads) {
			return p, current
		}
		p.mu.Unlock()
		if heldBack {
			giveUp = cmp.Or(giveUp, uptime()+applyWithin)
			k.awaitDrop(drop)
		} else {
			rereads++
		}
		now := k.inodes.revocations.Load()
		// After an error, send the first result: it was valid during the request.
		if fresh, err := k.host.GetAttr(ctx, a.Ino); err == nil {
			*a, since = fresh, now
		}
	}
}

// hasReaders reports whether programs may read pages that the kernel is left to drop by itself.
func (k *Cache) hasReaders(ino fs.Ino) bool { return k.host.AutoInvalidate && k.host.Readers(ino) > 0 }

// hasPages records that the kernel has no pages of a file that are older than a.
func (k *Cache) hasPages(a *fs.Attr) {
	k.inodes.update(a.Ino, func(c *cachedAttr) { c.data = max(c.data, a.DataVersion) })
}

// beginRevoke makes requests that have already read an inode's attributes read them again, and
// reports whether the kernel holds a lease on them.
func (n *inodeTable) beginRevoke(ino fs.Ino) (leased bool) {
	p := n.lock(ino)
	defer p.mu.Unlock()
	*p.revokedLocked(ino) = n.revocations.Add(1)
	return p.get(ino).cached.lease > uptime()
}

// DropAttr revokes the kernel's lease on an inode's attributes, if it has one. It waits for no
// kernel lock, so a handler may call it.
func (k *Cache) DropAttr(ino fs.Ino) {
	if k.inodes.beginRevoke(ino) {
		k.revoke(ino)
	} else if k.uncounted(ino) && !k.host.Shared() {
		_ = k.kernel.InvalidateAttr(ino) // the kernel may not have it
	}
}

// revoke waits until no new system call can use attributes that were sent before beginRevoke. It
// also invalidates an expired lease, because of the ACL that was cached under it.
func (k *Cache) revoke(ino fs.Ino) {
	k.replies.await(ino)
	for end := uptime() + applyWithin; !k.tryRevoke(ino) && uptime() < end; {
		time.Sleep(pollEvery)
	}
}

// tryRevoke invalidates a lease. It fails if the kernel does not have the inode, because either the
// reply that introduces it or its FORGET is still in flight.
func (k *Cache) tryRevoke(ino fs.Ino) bool {
	p := k.inodes.lock(ino)
	defer p.mu.Unlock()
	v := p.get(ino)
	if v.cached.lease == 0 {
		return true
	}
	inFlight := len(k.replies.about(ino)) > 0
	// any other error means that the mount is gone
	if errors.Is(k.kernel.InvalidateAttr(ino), unix.ENOENT) {
		return false
	}
	v.cached.invalidated(uptime(), inFlight)
	p.set(ino, v)
	return true
}

// DropPages invalidates a file's pages and attributes. It waits for requests that read the file.
func (k *Cache) DropPages(ino fs.Ino) {
	k.doubtSize(ino)
	k.dropPages(ino)
}

// dropPages is DropPages for a caller that looks after the file's size.
func (k *Cache) dropPages(ino fs.Ino) {
	crossing := func(c *cachedAttr) { c.crossed, c.confirmed = uptime()+crossFor, false }
	k.inodes.beginRevoke(ino)
	k.inodes.update(ino, crossing) // revoke does not wait for the replies that follow
	k.revoke(ino)
	k.inodes.update(ino, crossing)
	k.kernel.DropPages(ino)
	k.inodes.update(ino, crossing)
}
