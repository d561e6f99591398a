package kcache

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// For how long the kernel of a mount that is alone believes names and attributes: for as long as they are right, since it is told of all that others
// change. What it believes for longer than a moment has to be known here, so that it can be told not to, as when another mount comes.
const (
	ShortTTL = time.Second
	longTTL  = time.Minute
	// maxLongNames bounds the names that are believed for long. To take them all back takes a fraction of ShortTTL.
	maxLongNames = 32 << 10
)

// longNames are the names that the kernel may believe for long, or that nothing has them.
type longNames struct {
	gen        atomic.Uint64 // grows with what others change: an answer that was looked up before may be old
	shortUntil atomic.Int64  // ns, until when names are believed that are not listed here

	mu         sync.Mutex
	young, old map[Dentry]struct{} // old ones are not believed any more when young ones are as old
	since      time.Time           // that young has
}

// add notes a name, and tells whether it may be believed for long.
func (b *longNames) add(dir fs.Ino, name string, now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if now.Sub(b.since) > longTTL {
		b.young, b.old, b.since = make(map[Dentry]struct{}), b.young, now
	}
	d := Dentry{dir, name}
	if _, ok := b.young[d]; !ok && len(b.young) >= maxLongNames/2 {
		return false
	}
	b.young[d] = struct{}{}
	return true
}

// drop forgets a name, and tells whether it was believed.
func (b *longNames) drop(dir fs.Ino, name string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	d := Dentry{dir, name}
	_, young := b.young[d]
	_, old := b.old[d]
	delete(b.young, d)
	delete(b.old, d)
	return young || old
}

// hasUntracked tells whether the kernel may believe a name that is not listed.
func (b *longNames) hasUntracked() bool { return time.Now().UnixNano() < b.shortUntil.Load() }

// take forgets all names and returns them.
func (b *longNames) take() []Dentry {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := make([]Dentry, 0, len(b.young)+len(b.old))
	for _, m := range []map[Dentry]struct{}{b.young, b.old} {
		for d := range m {
			all = append(all, d)
		}
	}
	b.young, b.old, b.since = nil, nil, time.Time{}
	return all
}

// believeName is how long the kernel may believe what it is being told of a name, that it is a's or (nil) nobody's. With other mounts about that is a moment:
// what they have acknowledged is seen at once.
func (k *Cache) GrantName(r *Request, dir fs.Ino, name string, a *fs.Attr) time.Duration {
	switch {
	case k.host.Shared():
		if a != nil && name != "" && !r.leaseEnd.IsZero() {
			return k.leases.grant(Dentry{dir, name}, a.IsDir(), r.leaseGen, r.leaseEnd)
		}
		return 0
	case name == "": // of a file that has none
		return ShortTTL
	case r.longGen != k.longNames.gen.Load() || !k.longNames.add(dir, name, time.Now()):
		k.longNames.shortUntil.Store(time.Now().Add(ShortTTL + reinvalidateAfter).UnixNano())
		return ShortTTL
	}
	return longTTL
}

// attrTTL is how long it may believe attributes. Of those it can be told without waiting for its locks.
func (k *Cache) attrTTL(r *Request, a *fs.Attr) time.Duration {
	switch {
	case k.host.Shared() && k.host.Leased():
		return max(time.Until(r.leaseEnd), 0) // from when it was asked: the metadata counts from then, too
	case k.host.Shared():
		return 0
	case r.longGen != k.longNames.gen.Load() || k.host.Writers(a.Ino) > 0: // what a commit will make of them is not known yet
		return ShortTTL
	}
	return longTTL
}

// GrantNegative returns the TTL of a negative dentry, or 0 if the kernel must not cache the miss.
func (k *Cache) GrantNegative(r *Request, dir fs.Ino, name string) time.Duration {
	if !k.host.Shared() && k.GrantName(r, dir, name, nil) == longTTL {
		return longTTL
	}
	return 0
}

// WorthPriming reports whether READDIRPLUS should return attributes for a directory of the given
// size. It should not if the kernel may not cache them, or not until the listing is complete.
func (k *Cache) WorthPriming(entries int) bool { return !k.host.Shared() && entries <= maxLongNames/2 }
