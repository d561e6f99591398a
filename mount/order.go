package mount

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
)

// arrivalOrder makes files arrive in the order in which a program has closed, renamed or linked
// them. A written file arrives at its RELEASE. The kernel queues that request before close(2)
// returns, but does not wait for the reply, so the program's next file could overtake the first.
//
// A release therefore waits for the pending releases of the handles that were closed before its
// own close began. Concurrent writers do not wait for each other. A release waits only for those
// that were read earlier, so there is no cycle.
type arrivalOrder struct {
	closes atomic.Uint64 // the number of closes that have ended

	mu      sync.Mutex
	pending []pendingRelease // in the order in which the requests were read
}

// closeTimes says when the last close of a handle began and ended, in arrivalOrder.closes. Both
// are 0 if an earlier process has served that close.
type closeTimes struct{ began, ended atomic.Uint64 }

type pendingRelease struct {
	handle *handle
	done   chan struct{}
}

// beginClose records that a descriptor of a writable handle is being closed, until end is called.
func (a *arrivalOrder) beginClose(o *handle) (end func()) {
	o.lastClose.began.Store(a.closes.Load())
	return func() { o.lastClose.ended.Store(a.closes.Add(1)) }
}

// enter records that the release of a writable handle has been read.
func (a *arrivalOrder) enter(o *handle) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.pending = append(a.pending, pendingRelease{o, make(chan struct{})})
}

// leave ends all waits for a handle's release. It does nothing unless that release is pending.
func (a *arrivalOrder) leave(o *handle) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if i := a.indexLocked(o); i >= 0 {
		close(a.pending[i].done)
		a.pending = slices.Delete(a.pending, i, i+1)
	}
}

// before returns the releases that must precede the release of a handle.
func (a *arrivalOrder) before(o *handle) (earlier []pendingRelease) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, p := range a.pending[:max(a.indexLocked(o), 0)] {
		if p.handle.lastClose.ended.Load() <= o.lastClose.began.Load() {
			earlier = append(earlier, p)
		}
	}
	return earlier
}

// all returns the pending releases, which must precede a rename or a link.
func (a *arrivalOrder) all() []pendingRelease {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.pending)
}

func (a *arrivalOrder) indexLocked(o *handle) int {
	return slices.IndexFunc(a.pending, func(p pendingRelease) bool { return p.handle == o })
}

// expectRelease is called for each RELEASE before the next request is read.
func (m *Mount) expectRelease(fh uint64) (handled func()) {
	o := m.handles.get(fh)
	if o == nil || !o.writes() {
		return func() {}
	}

	m.order.enter(o)
	return func() { m.order.leave(o) }
}

// takeTurn returns the releases of the files that must arrive before that of a handle. It must
// precede all that can store data, such as an unlock.
func (m *Mount) takeTurn(o *handle) (earlier []pendingRelease) {
	if !o.writes() {
		return nil
	}

	earlier = m.order.before(o)

	// Nothing waits for a release that may have to store data: from a mapping or another handle, or
	// when it unlocks other files. A slow disk would otherwise hold up all renames, and use up the
	// kernel's background requests.
	if o.file.HasBufferedWrites() || m.handles.beingWritten(o.ino()) || o.locksOthers.Load() {
		m.order.leave(o)
	}
	return earlier
}

func (m *Mount) awaitReleases(ctx context.Context, releases []pendingRelease) error {
	for _, p := range releases {
		m.kernel.MayWait()
		select {
		case <-p.done:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
