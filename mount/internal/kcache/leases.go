package kcache

import (
	"maps"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// dentryLeases are the names that the kernel of a mount beside others may believe for a moment: else each step of each path, and each use of a file, is a request. Who
// changes one waits until it is taken back. That takes microseconds, unless a request of this mount holds the lock of the directory and
// itself waits for another mount, perhaps for this very one; then it takes until the moment is over. So where others change names, few are lent.
type dentryLeases struct {
	mu         sync.Mutex
	gen        uint64               // grows with names that others change: an answer from before may be old
	young, old map[Dentry]time.Time // until when; old ones are over when young ones are as old
	since      time.Time            // that young has
	contended  map[fs.Ino]contention
	resume     time.Time // nothing is lent before
}

// contention is until when names in a directory are not lent, because others change some: those of files, and if it had to be waited for, all.
type contention struct{ files, all time.Time }

const (
	maxLeases         = 32 << 10 // in young
	maxContended      = 4 << 10
	contentionBackoff = 30 * time.Second
	// replyLatency is for an answer's way to the kernel, which counts from when it has it.
	replyLatency = fs.KeepFor / 4
)

func (l *dentryLeases) generation() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.gen
}

// grant returns for how long the kernel may believe a name that was looked up since a position, if it must have forgotten it by keep.
func (l *dentryLeases) grant(d Dentry, dir bool, gen uint64, keep time.Time) time.Duration {
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	if now.Sub(l.since) > fs.KeepFor {
		l.young, l.old, l.since = make(map[Dentry]time.Time), l.young, now
	}
	left := keep.Sub(now) - replyLatency
	if l.gen != gen || left <= 0 || len(l.young) >= maxLeases || now.Before(l.resume) {
		return 0
	}
	if q, ok := l.contended[d.Dir]; ok && (now.Before(q.all) || !dir && now.Before(q.files)) {
		return 0
	}
	l.young[d] = keep
	return left
}

// untilLocked returns when the kernel has forgotten a name by itself.
func (l *dentryLeases) untilLocked(d Dentry) time.Time {
	young, old := l.young[d], l.old[d]
	if young.Before(old) {
		return old
	}
	return young
}

// renaming notes that the kernel has asked to rename: it goes on believing the name that it moves, as the new one.
func (l *dentryLeases) renaming(from, to Dentry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	until := l.untilLocked(from)
	if other := l.untilLocked(to); until.Before(other) {
		until = other
	}
	if !until.IsZero() { // either may be at either, if it is an exchange or fails
		l.young[from], l.young[to] = until, until
	}
}

// changed hears what others have changed, and returns the names that are to be taken back, and when the kernel has forgotten them by itself.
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

// revokeTimedOut notes that names could not be taken back at once.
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
	if len(l.contended) >= maxContended { // nobody can remember them all
		clear(l.contended)
		l.resume = now.Add(contentionBackoff)
	}
	if q.all.IsZero() {
		q.all = l.contended[dir].all
	}
	l.contended[dir] = q
}
