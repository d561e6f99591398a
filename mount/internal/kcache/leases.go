package kcache

import (
	"maps"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// lent are the names that the kernel of a mount beside others may believe for a moment: else each step of each path, and each use of a file, is a request. Who
// changes one waits until it is taken back. That takes microseconds, unless a request of this mount holds the lock of the directory and
// itself waits for another mount, perhaps for this very one; then it takes until the moment is over. So where others change names, few are lent.
type lent struct {
	mu         sync.Mutex
	news       uint64               // grows with names that others change: an answer from before may be old
	young, old map[Dentry]time.Time // until when; old ones are over when young ones are as old
	since      time.Time            // that young has
	quiet      map[fs.Ino]quiet
	again      time.Time // nothing is lent before
}

// quiet is until when names in a directory are not lent, because others change some: those of files, and if it had to be waited for, all.
type quiet struct{ files, all time.Time }

const (
	maxLent  = 32 << 10 // in young
	maxQuiet = 4 << 10
	quietFor = 30 * time.Second
	// answerTakes is for an answer's way to the kernel, which counts from when it has it.
	answerTakes = fs.KeepFor / 4
)

func (l *lent) position() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.news
}

// lend returns for how long the kernel may believe a name that was looked up since a position, if it must have forgotten it by keep.
func (l *lent) lend(d Dentry, dir bool, position uint64, keep time.Time) time.Duration {
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	if now.Sub(l.since) > fs.KeepFor {
		l.young, l.old, l.since = make(map[Dentry]time.Time), l.young, now
	}
	left := keep.Sub(now) - answerTakes
	if l.news != position || left <= 0 || len(l.young) >= maxLent || now.Before(l.again) {
		return 0
	}
	if q, ok := l.quiet[d.Dir]; ok && (now.Before(q.all) || !dir && now.Before(q.files)) {
		return 0
	}
	l.young[d] = keep
	return left
}

// untilLocked returns when the kernel has forgotten a name by itself.
func (l *lent) untilLocked(d Dentry) time.Time {
	young, old := l.young[d], l.old[d]
	if young.Before(old) {
		return old
	}
	return young
}

// moving notes that the kernel has asked to rename: it goes on believing the name that it moves, as the new one.
func (l *lent) moving(from, to Dentry) {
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
func (l *lent) changed(list []fs.Change) (back []Dentry, until time.Time) {
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range list {
		if c.Parent == 0 && c.Ino != 0 {
			continue
		}
		l.news++
		l.quietLocked(c.Parent, quiet{files: now.Add(quietFor)}, now)
		d := Dentry{c.Parent, c.Name}
		by := l.untilLocked(d)
		if !by.After(now) {
			continue
		}
		delete(l.young, d)
		delete(l.old, d)
		back = append(back, d)
		if by.After(until) {
			until = by
		}
	}
	return back, until
}

// late notes that names could not be taken back at once.
func (l *lent) late(back []Dentry) {
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, d := range back {
		l.quietLocked(d.Dir, quiet{files: now.Add(quietFor), all: now.Add(quietFor)}, now)
	}
}

func (l *lent) quietLocked(dir fs.Ino, q quiet, now time.Time) {
	if l.quiet == nil {
		l.quiet = make(map[fs.Ino]quiet)
	}
	if len(l.quiet) >= maxQuiet {
		maps.DeleteFunc(l.quiet, func(_ fs.Ino, q quiet) bool { return now.After(q.files) })
	}
	if len(l.quiet) >= maxQuiet { // nobody can remember them all
		clear(l.quiet)
		l.again = now.Add(quietFor)
	}
	if q.all.IsZero() {
		q.all = l.quiet[dir].all
	}
	l.quiet[dir] = q
}
