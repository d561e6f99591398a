package kcache

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// TTLs of a sole mount. It is notified of every change by other sessions, so its kernel can cache
// names and attributes for a long time. Names with longTTL are tracked, so that they can be
// invalidated, for example when another mount joins. Whatever cannot be tracked gets ShortTTL.
// So do all names if the kernel cannot expire them, since dropping them would harm programs.
const (
	ShortTTL = time.Second
	longTTL  = time.Minute
	// maxLongNames limits the names with longTTL, so that invalidating all of them takes a fraction
	// of ShortTTL.
	maxLongNames = 32 << 10
)

// longNames tracks the positive and negative dentries that the kernel may cache for longTTL.
type longNames struct {
	// incremented by each change of another session; earlier lookups may be stale
	gen        atomic.Uint64
	shortUntil atomic.Int64 // until when the kernel may cache untracked names, ns

	mu         sync.Mutex
	young, old map[Dentry]struct{} // two generations that rotate every longTTL
	since      time.Time           // when young was started
}

// add tracks a name that was looked up in generation gen. It returns false if there has been a
// change since, or there is no room.
func (b *longNames) add(dir fs.Ino, name string, gen uint64, now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if gen != b.gen.Load() { // checked under mu, so that a later change finds the name
		return false
	}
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

// drop stops tracking a name, and reports whether it was tracked.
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

// hasUntracked reports whether the kernel may be caching a name that is not tracked.
func (b *longNames) hasUntracked() bool { return time.Now().UnixNano() < b.shortUntil.Load() }

// take removes and returns all tracked names.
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

// GrantName returns the TTL of a dentry that refers to a. With other mounts, that is at most a
// short lease, so that their acknowledged changes are visible immediately.
func (k *Cache) GrantName(r *Request, dir fs.Ino, name string, a *fs.Attr) time.Duration {
	switch {
	case k.host.Shared():
		if name != "" && !r.leaseEnd.IsZero() {
			return k.leases.grant(Dentry{dir, name}, a.IsDir(), r.leaseGen, r.leaseEnd)
		}
		return 0
	case name == "": // O_TMPFILE
		return ShortTTL
	case !k.longNames.add(dir, name, r.longGen, time.Now()):
		k.longNames.shortUntil.Store(time.Now().Add(ShortTTL + replyLatency).UnixNano())
		return ShortTTL
	}
	return k.trackedTTL(Dentry{dir, name})
}

// trackedTTL returns the TTL of a name in longNames.
func (k *Cache) trackedTTL(d Dentry) time.Duration {
	if !k.host.CanExpire || !k.grants.add(d) {
		return ShortTTL
	}
	return longTTL
}

// attrTTL returns the longest TTL for attributes. Unlike names, they can be invalidated without
// waiting for kernel locks.
func (k *Cache) attrTTL(r *Request, a *fs.Attr) time.Duration {
	switch {
	case a.Ino.IsPast():
		return ShortTTL
	case k.host.Shared() && k.host.Leased():
		return max(time.Until(r.leaseEnd), 0) // counted from the request, as the leader does
	case k.host.Shared():
		return 0
	case r.longGen != k.longNames.gen.Load() || k.host.Writers(a.Ino) > 0:
		// possibly stale, or about to be changed by a commit
		return ShortTTL
	case !k.grants.add(Dentry{Dir: a.Ino}):
		return ShortTTL
	}
	return longTTL
}

// GrantNegative returns the TTL of a negative dentry, or 0 if the kernel must not cache the miss.
func (k *Cache) GrantNegative(r *Request, dir fs.Ino, name string) time.Duration {
	if dir.IsPast() || name == fs.PastName { // nobody reports when these appear
		return 0
	}
	if !k.host.Shared() && k.longNames.add(dir, name, r.longGen, time.Now()) {
		return k.trackedTTL(Dentry{dir, name})
	}
	return 0
}

// WorthPriming reports whether READDIRPLUS should return attributes for a directory of the given
// size. It should not if the kernel may not cache them, or not until the listing is complete.
func (k *Cache) WorthPriming(entries int) bool { return !k.host.Shared() && entries <= maxLongNames/2 }
