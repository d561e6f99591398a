package client

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"github.com/wakefs/wakefs/fs"
)

// listings holds one listing of each large directory that is being read, shared by all its handles.
// Positions do not depend on a listing, so a handle can continue in a newer one, and memory does
// not grow with the number of handles.
type listings struct {
	loading chan struct{} // a semaphore for loading listings of several pages

	mu     sync.Mutex
	m      map[fs.Ino]weak.Pointer[sharedListing]
	pinned int // total entries in pinned listings
}

// sharedListing is the newest listing of a directory. It lives as long as a handle refers to it.
type sharedListing struct {
	newest atomic.Pointer[listing]
	pinned bool // guarded by listings.mu
}

// listing is a directory's entries in the order of their positions. It is immutable.
type listing struct {
	entries []Place
	version fs.Version // the directory's version before the entries were read
	began   time.Time  // when reading them began
}

const (
	// maxUnshared is the size up to which each handle has its own listing, in entries.
	maxUnshared = 64
	// maxLoading limits concurrent loads of listings of several pages.
	maxLoading = 4
	// listingTTL is how stale a listing may be for a new handle that continues at a position in it.
	listingTTL = 10 * time.Second
	// maxPinned limits the total entries in pinned listings (about 70 MB).
	maxPinned = 1 << 20
)

func (l *listings) init() {
	l.loading, l.m = make(chan struct{}, maxLoading), make(map[fs.Ino]weak.Pointer[sharedListing])
}

// get returns a directory's shared listing, or nil.
func (l *listings) get(dir fs.Ino) *sharedListing {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.m[dir].Value()
}

// share makes n the directory's listing, unless there is a newer one.
func (l *listings) share(dir fs.Ino, n *listing) *sharedListing {
	if len(n.entries) <= maxUnshared {
		s := &sharedListing{}
		s.newest.Store(n)
		return s
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.m[dir].Value()
	if s == nil {
		s = &sharedListing{}
		l.m[dir] = weak.Make(s)
		runtime.AddCleanup(s, l.collected, dir)
	}
	if old := s.newest.Load(); old == nil || !n.began.Before(old.began) {
		s.newest.Store(n)
	}
	return s
}

func (l *listings) collected(dir fs.Ino) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.m[dir].Value() == nil {
		delete(l.m, dir)
	}
}

// pin keeps a large listing for listingTTL even without a handle. An NFS server reopens a directory
// for each page, and would otherwise load all of it each time.
func (l *listings) pin(s *sharedListing) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := len(s.newest.Load().entries)
	if s.pinned || n <= dirPage || l.pinned+n > maxPinned {
		return
	}
	s.pinned, l.pinned = true, l.pinned+n
	time.AfterFunc(listingTTL, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		s.pinned, l.pinned = false, l.pinned-n
	})
}

// acquire waits for one of the maxLoading slots.
func (l *listings) acquire(ctx context.Context) error {
	select {
	case l.loading <- struct{}{}:
		return nil
	case <-ctx.Done():
		return fs.E("readdir", fs.KindOf(ctx.Err()), "", ctx.Err())
	}
}

func (l *listings) release() { <-l.loading }
