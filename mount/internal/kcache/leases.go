package kcache

import (
	"maps"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// dentryLeases tracks the names that the kernel may cache briefly while other mounts exist. Without
// leases, every path component of every system call would be a request.
//
// A mount that changes a leased name waits until the lease is revoked. That takes microseconds,
// unless a request of this mount holds the directory's lock and is itself waiting for another
// mount, possibly the same one. Then the change waits until the lease expires. Few leases are
// therefore granted in directories in which other mounts change names.
type dentryLeases struct {
	mu sync.Mutex
	// incremented when another mount changes a name; earlier lookups may be stale
	gen uint64
	// expiry times, in two generations that rotate every fs.LeaseTTL
	young, old map[Dentry]time.Time
	since      time.Time // when young was started
	contended  map[fs.Ino]contention
	resume     time.Time // no lease is granted before this time
}

// contention holds the times until which a directory gets no dentry leases. A change by another
// mount suspends leases on files. A revocation that times out suspends all of them.
type contention struct{ files, all time.Time }

const (
	maxLeases         = 32 << 10 // per generation
	maxContended      = 4 << 10
	contentionBackoff = 30 * time.Second
	// replyLatency allows for a reply's way to the kernel, which starts the TTL only on arrival.
	replyLatency = fs.LeaseTTL / 4
)

func (l *dentryLeases) generation() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.gen
}

// grant leases a name that was looked up in generation gen, and returns its TTL, or 0 for no lease.
// The lease expires by leaseEnd.
func (l *dentryLeases) grant(d Dentry, dir bool, gen uint64, leaseEnd time.Time) time.Duration {
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	if now.Sub(l.since) > fs.LeaseTTL {
		l.young, l.old, l.since = make(map[Dentry]time.Time), l.young, now
	}
	left := leaseEnd.Sub(now) - replyLatency
	if l.gen != gen || left <= 0 || len(l.young) >= maxLeases || now.Before(l.resume) {
		return 0
	}
	if q, ok := l.contended[d.Dir]; ok && (now.Before(q.all) || !dir && now.Before(q.files)) {
		return 0
	}
	l.young[d] = leaseEnd
	return left
}

// untilLocked returns when the lease on a name expires.
func (l *dentryLeases) untilLocked(d Dentry) time.Time {
	young, old := l.young[d], l.old[d]
	if young.Before(old) {
		return old
	}
	return young
}

// renaming records a rename by this mount. The kernel keeps the dentry, and its TTL, under the new
// name.
func (l *dentryLeases) renaming(from, to Dentry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	until := l.untilLocked(from)
	if other := l.untilLocked(to); until.Before(other) {
		until = other
	}
	if !until.IsZero() { // after an exchange or a failure, either dentry may have either name
		l.young[from], l.young[to] = until, until
	}
}

// changed records changes by other mounts. It returns the leases to revoke, and when the last of
// them expires.
func (l *dentryLeases) changed(list []fs.Change) (revoked []Dentry, until time.Time) {
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range list {
		if c.Parent == 0 && c.Ino != 0 {
			continue
		}
		l.gen++
		l.markContendedLocked(c.Parent, contention{files: now.Add(contentionBackoff)}, now)
		d := Dentry{c.Parent, c.Name}
		by := l.untilLocked(d)
		if !by.After(now) {
			continue
		}
		delete(l.young, d)
		delete(l.old, d)
		revoked = append(revoked, d)
		if by.After(until) {
			until = by
		}
	}
	return revoked, until
}

// revokeTimedOut suspends all leases in the directories of names whose revocation was blocked.
func (l *dentryLeases) revokeTimedOut(revoked []Dentry) {
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, d := range revoked {
		l.markContendedLocked(d.Dir, contention{files: now.Add(contentionBackoff), all: now.Add(contentionBackoff)}, now)
	}
}

func (l *dentryLeases) markContendedLocked(dir fs.Ino, q contention, now time.Time) {
	if l.contended == nil {
		l.contended = make(map[fs.Ino]contention)
	}
	if len(l.contended) >= maxContended {
		maps.DeleteFunc(l.contended, func(_ fs.Ino, q contention) bool { return now.After(q.files) })
	}
	if len(l.contended) >= maxContended { // too many to track: suspend leases everywhere
		clear(l.contended)
		l.resume = now.Add(contentionBackoff)
	}
	if q.all.IsZero() {
		q.all = l.contended[dir].all
	}
	l.contended[dir] = q
}
