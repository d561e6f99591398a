package kcache

import (
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// changeQueue holds pending invalidations, without duplicates.
type changeQueue struct {
	mu      sync.Mutex
	pending map[fs.Change]bool // true for a first invalidation, false for its repetition
	wake    chan struct{}      // holds a token if there is work
	closed  bool
}

func (q *changeQueue) init() {
	q.pending = make(map[fs.Change]bool)
	q.wake = make(chan struct{}, 1)
}

func (q *changeQueue) add(first bool, list ...fs.Change) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return
	}
	for _, c := range list {
		q.pending[c] = first || q.pending[c]
	}
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

func (q *changeQueue) take() map[fs.Change]bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	p := q.pending
	q.pending = make(map[fs.Change]bool)
	return p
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
	k.changes.add(true, c)
}

// Run sends queued invalidations to the kernel until Close.
//
// Invalidating a name or pages waits for kernel locks that requests hold, so it needs a goroutine
// of its own. If the process is killed during such a wait, the requests get no reply and keep their
// locks. The waiting thread then keeps the connection open, and everything hangs until mount.Abort
// ends it. To make that rare, Run invalidates only what the kernel may have cached.
//
// A name with the long TTL is invalidated twice, because an older reply may have been in flight.
func (k *Cache) Run() {
	for range k.changes.wake {
		var more []fs.Change
		for c, first := range k.changes.take() {
			if k.invalidate(c) && first {
				more = append(more, c)
			}
		}
		if len(more) > 0 {
			time.AfterFunc(reinvalidateAfter, func() { k.changes.add(false, more...) })
		}
	}
}

// invalidate invalidates one change, and reports whether it affected a name with the long TTL.
func (k *Cache) invalidate(c fs.Change) (longLived bool) {
	if c == (fs.Change{}) {
		k.invalidateAll()
		return true
	}
	recalled := k.host.Shared() && k.host.Leased() // if so, Recalled has revoked the attributes
	if c.Parent != 0 {
		if longLived = k.longNames.drop(c.Parent, c.Name); longLived || k.longNames.hasUntracked() {
			k.kernel.DropName(c.Parent, c.Name)
		}
		if !recalled {
			k.DropAttr(c.Parent)
		}
	}
	switch {
	case c.Ino == 0:
	case c.Data && !k.host.AutoInvalidate && k.inodes.known(c.Ino):
		// this kernel does not drop pages by itself
		k.DropPages(c.Ino)
	case !recalled:
		k.DropAttr(c.Ino)
	}
	return longLived
}

// invalidateAll invalidates all names with the long TTL, and all attributes.
func (k *Cache) invalidateAll() {
	for _, d := range k.longNames.take() {
		k.kernel.DropName(d.Dir, d.Name)
	}
	k.inodes.each(k.DropAttr)
}

// reinvalidateAfter is the delay before a name is invalidated for the second time.
const reinvalidateAfter = 3 * time.Millisecond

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
