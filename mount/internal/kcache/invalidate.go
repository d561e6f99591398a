package kcache

import (
	"context"
	"iter"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// changeQueue holds pending invalidations, without duplicates.
type changeQueue struct {
	mu      sync.Mutex
	pending map[fs.Change]struct{}
	flushes []chan struct{} // to be closed when pending has been sent
	wake    chan struct{}   // holds a token if there is work
	closed  bool
}

func (q *changeQueue) init() {
	q.pending = make(map[fs.Change]struct{})
	q.wake = make(chan struct{}, 1)
}

func (q *changeQueue) add(c fs.Change) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return
	}
	q.pending[c] = struct{}{}
	q.wakeLocked()
}

func (q *changeQueue) wakeLocked() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// addFlush returns a channel that is closed when all that was added before has been sent.
func (q *changeQueue) addFlush() <-chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	done := make(chan struct{})
	if q.closed {
		close(done)
		return done
	}
	q.flushes = append(q.flushes, done)
	q.wakeLocked()
	return done
}

func (q *changeQueue) takeFlushes() []chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	flushes := q.flushes
	q.flushes = nil
	return flushes
}

func (q *changeQueue) take() map[fs.Change]struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	p := q.pending
	q.pending = make(map[fs.Change]struct{})
	return p
}

func (q *changeQueue) isClosed() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.closed
}

func (q *changeQueue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.closed {
		q.closed = true
		close(q.wake)
	}
}

// Changed queues an invalidation for a change made by another session. A zero Change invalidates
// everything. Changed never blocks.
func (k *Cache) Changed(c fs.Change) {
	k.longNames.gen.Add(1)
	k.changes.add(c)
}

// Run sends queued invalidations to the kernel until Close.
//
// Invalidating a name or pages waits for kernel locks that requests hold, so it needs a goroutine
// of its own. If the process is killed during such a wait, the requests get no reply and keep their
// locks. The waiting thread then keeps the connection open, and everything hangs until mount.Abort
// ends it. To make that rare, Run invalidates only what the kernel may have cached.
func (k *Cache) Run() {
	for range k.changes.wake {
		flushes := k.changes.takeFlushes()
		for c := range k.changes.take() {
			k.invalidate(c)
		}
		for _, done := range flushes {
			close(done)
		}
	}
}

// AwaitChanges waits until the invalidations of all earlier calls of Changed have been sent to the
// kernel, or ctx ends.
func (k *Cache) AwaitChanges(ctx context.Context) {
	select {
	case <-k.changes.addFlush():
	case <-ctx.Done():
	}
}

// invalidate invalidates one change.
func (k *Cache) invalidate(c fs.Change) {
	if c == (fs.Change{}) {
		k.invalidateAll()
		return
	}
	recalled := k.host.Shared() && k.host.Leased() // if so, Recalled has revoked the attributes
	if c.Parent != 0 {
		if k.longNames.drop(c.Parent, c.Name) || k.longNames.hasUntracked() {
			k.invalidateName(Dentry{c.Parent, c.Name})
		}
		if !recalled {
			k.DropAttr(c.Parent)
		}
	}
	if c.Ino != 0 && !recalled {
		k.DropAttr(c.Ino)
	}
	if c.Ino != 0 && c.Data && !k.host.AutoInvalidate {
		k.contentChanged(c.Ino)
	}
	if c.Data {
		k.doubtSize(c.Ino)
		k.followSize(c.Ino)
		k.mayBeMapped(c.Ino)
	}
}

// invalidateName invalidates a name that has changed. The kernel may have looked it up after the
// change, and a program may have entered the new directory, so a directory's name is only expired.
func (k *Cache) invalidateName(d Dentry) {
	if k.host.CanExpire && k.dirs.has(d) {
		k.expire([]Dentry{d})
		return
	}
	k.kernel.DropName(d.Dir, d.Name)
}

// invalidateAll expires all names with the long TTL, and invalidates all attributes and, at their
// next open, all pages. A kernel that cannot expire names has none with that TTL.
func (k *Cache) invalidateAll() {
	k.pages.forgetContents()
	if k.host.CanExpire {
		k.expire(k.longNames.take())
	}
	k.inodes.each(k.doubtPages)
	k.inodes.each(k.doubtSize)
	k.inodes.each(k.followSize)
	k.inodes.each(k.DropAttr)
	k.inodes.each(k.mayBeMapped)
}

// expire makes the kernel look names up again. It does so twice: the kernel revalidates a dentry
// without its directory's lock, so a reply that is in flight can renew the TTL after the first time
// (fuse_dentry_revalidate in fs/fuse/dir.c).
func (k *Cache) expire(names []Dentry) {
	all := func() { k.kernel.ExpireNames(eachName(names)) }
	time.AfterFunc(applyWithin, all)
	all()
}

func eachName(names []Dentry) iter.Seq2[fs.Ino, string] {
	return func(yield func(fs.Ino, string) bool) {
		for _, d := range names {
			if !yield(d.Dir, d.Name) {
				return
			}
		}
	}
}

// Invalidate revokes the kernel's leases on the attributes and names that another session has
// changed, and waits until the kernel no longer uses them. If requests block that, it waits only
// until the leases expire.
func (k *Cache) Invalidate(list []fs.Change) {
	for _, c := range list {
		if c.Ino != 0 {
			k.inodes.beginRevoke(c.Ino)
		}
	}
	revoked, until := k.leases.changed(list)
	for _, c := range list {
		if c.Ino != 0 {
			k.revoke(c.Ino)
			k.revalidateAgain(c.Ino)
		}
	}
	if len(revoked) > 0 {
		k.revokeNames(revoked, until)
	}
}

// revokeNames invalidates leased dentries, and waits until that is done or the leases expire at
// until. No older reply can arrive afterwards: during a lookup the kernel holds the directory's
// lock, and a revalidation applies to the dentry that is being removed.
func (k *Cache) revokeNames(revoked []Dentry, until time.Time) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		for _, d := range revoked {
			k.kernel.DropName(d.Dir, d.Name)
		}
	}()
	late := time.NewTimer(time.Until(until))
	defer late.Stop()
	select {
	case <-done:
	case <-late.C:
		k.leases.revokeTimedOut(revoked)
	}
}
