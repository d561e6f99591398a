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

func (q *changeQueue) add(news bool, list ...fs.Change) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return
	}
	for _, c := range list {
		q.pending[c] = news || q.pending[c]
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
	k.beliefs.news.Add(1)
	k.changes.add(true, c)
}

// invalidator is the only goroutine that tells the kernel of names and pages: both wait for locks that requests hold. If this process is killed
// in such a moment, nobody answers the requests, the locks stay, and with them what is left of the process, which keeps the connection open: all of
// them hang until somebody ends it (Abort). So the kernel is told only of what it may believe. What it might believe for long it is told once
// more: an older answer may have been on its way.
func (k *Cache) Run() {
	for range k.changes.wake {
		var more []fs.Change
		for c, news := range k.changes.take() {
			if k.invalidate(c) && news {
				more = append(more, c)
			}
		}
		if len(more) > 0 {
			time.AfterFunc(again, func() { k.changes.add(false, more...) })
		}
	}
}

// invalidate reports whether the kernel may have cached a name for long.
func (k *Cache) invalidate(c fs.Change) (believed bool) {
	if c == (fs.Change{}) {
		k.doubt()
		return true
	}
	recalled := k.host.Shared() && k.host.Leased() // then Recalled has revoked the attributes
	if c.Parent != 0 {
		if believed = k.beliefs.drop(c.Parent, c.Name); believed || k.beliefs.briefly() {
			k.kernel.DropName(c.Parent, c.Name)
		}
		if !recalled {
			k.DropAttr(c.Parent)
		}
	}
	switch {
	case c.Ino == 0:
	case c.Data && !k.host.AutoInvalidate && k.nodes.known(c.Ino): // such a kernel drops no pages by itself
		k.DropPages(c.Ino)
	case !recalled:
		k.DropAttr(c.Ino)
	}
	return believed
}

// doubt takes back all that the kernel believes for long.
func (k *Cache) doubt() {
	for _, d := range k.beliefs.take() {
		k.kernel.DropName(d.Dir, d.Name)
	}
	k.nodes.each(k.DropAttr)
}

// again is when a name is invalidated once more: an older reply may have been in flight.
const again = 3 * time.Millisecond

// Recalled revokes the attributes and names that another session has changed, and returns when the
// kernel no longer uses them. It does not wait for requests for longer than the kernel caches
// names.
func (k *Cache) Recalled(list []fs.Change) {
	for _, c := range list {
		if c.Ino != 0 {
			k.nodes.announce(c.Ino)
		}
	}
	back, until := k.lent.changed(list)
	for _, c := range list {
		if c.Ino != 0 {
			k.revoke(c.Ino)
		}
	}
	if len(back) > 0 {
		k.takeBack(back, until)
	}
}

// takeBack returns when the kernel has forgotten names. An answer that has one cannot be on its way behind it: the kernel holds the directory's lock
// from before it asks until it has the answer, or asks of a name that it has, which is gone then.
func (k *Cache) takeBack(back []Dentry, until time.Time) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		for _, d := range back {
			k.kernel.DropName(d.Dir, d.Name)
		}
	}()
	late := time.NewTimer(time.Until(until))
	defer late.Stop()
	select {
	case <-done:
	case <-late.C:
		k.lent.late(back)
	}
}
