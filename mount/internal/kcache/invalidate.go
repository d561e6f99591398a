package kcache

import (
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// changeQueue collects what the kernel is to be told, each thing once.
type changeQueue struct {
	mu      sync.Mutex
	pending map[fs.Change]bool // true: news; false: it was told before
	wake    chan struct{}      // holds one token when there is something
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

// Changed tells the kernel, soon, what another session changed; without an inode and a name: that anything may have. It never blocks.
func (k *Cache) Changed(c fs.Change) {
	k.longNames.gen.Add(1)
	k.changes.add(true, c)
}

// invalidator is the only goroutine that tells the kernel of names and pages: both wait for locks that requests hold. If this process is killed
// in such a moment, nobody answers the requests, the locks stay, and with them what is left of the process, which keeps the connection open: all of
// them hang until somebody ends it (Abort). So the kernel is told only of what it may believe. What it might believe for long it is told once
// more: an older answer may have been on its way.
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

// invalidate reports whether the kernel may have cached a name for long.
func (k *Cache) invalidate(c fs.Change) (longLived bool) {
	if c == (fs.Change{}) {
		k.invalidateAll()
		return true
	}
	recalled := k.host.Shared() && k.host.Leased() // then Recalled has revoked the attributes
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
	case c.Data && !k.host.AutoInvalidate && k.inodes.known(c.Ino): // such a kernel drops no pages by itself
		k.DropPages(c.Ino)
	case !recalled:
		k.DropAttr(c.Ino)
	}
	return longLived
}

// invalidateAll takes back all that the kernel believes for long.
func (k *Cache) invalidateAll() {
	for _, d := range k.longNames.take() {
		k.kernel.DropName(d.Dir, d.Name)
	}
	k.inodes.each(k.DropAttr)
}

// reinvalidateAfter is when a name is invalidated once more: an older reply may have been in flight.
const reinvalidateAfter = 3 * time.Millisecond

// Recalled revokes the attributes and names that another session has changed, and returns when the
// kernel no longer uses them. It does not wait for requests for longer than the kernel caches
// names.
func (k *Cache) Recalled(list []fs.Change) {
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

// revokeNames returns when the kernel has forgotten names. An answer that has one cannot be on its way behind it: the kernel holds the directory's lock
// from before it asks until it has the answer, or asks of a name that it has, which is gone then.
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
