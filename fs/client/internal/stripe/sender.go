package stripe

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// SpareSize is the size of a Sender's spare buffer, in bytes.
const SpareSize = 512 << 10

// sharedWait is how long an upload waits for the shared memory before it takes the spare buffer.
// Memory that only waits for the disks comes back sooner.
const sharedWait = time.Second

// A Sender is the memory for the uploads of one user or link. An upload holds a buffer for as long
// as its data takes to come, so no limit on the shared memory alone keeps senders apart. Therefore
// one sender gets only a part of it, and has one spare buffer outside of all budgets. Senders that
// stall can slow down another, but never stop it.
type Sender struct {
	share Budget        // of Store.uploads
	spare chan struct{} // a semaphore
	users int           // guarded by senders.mu
}

// senders has the senders that have uploads under way, by name.
type senders struct {
	mu     sync.Mutex
	byName map[string]*Sender
	share  int64 // of each, in bytes
}

// senderShare returns how much of the memory for uploads one sender gets. It is enough to fill one
// buffer while another is written.
func senderShare(uploads int64) int64 { return max(uploads*3/4, 2*fs.MaxStripe) }

// Sender returns the sender with a name. Call done when the upload has released its buffers.
func (s *Store) Sender(name string) (sender *Sender, done func()) {
	all := &s.senders
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.byName == nil {
		all.byName = map[string]*Sender{}
	}
	sender = all.byName[name]
	if sender == nil {
		sender = &Sender{share: Budget{size: all.share, parent: &s.uploads}, spare: make(chan struct{}, 1)}
		all.byName[name] = sender
	}
	sender.users++

	return sender, func() {
		all.mu.Lock()
		defer all.mu.Unlock()
		sender.users--
		if sender.users == 0 {
			delete(all.byName, name)
		}
	}
}

// A Lease is the right to one buffer.
type Lease struct {
	sender *Sender
	bytes  int64 // of the sender's share; 0 for the spare buffer
}

// IsSpare reports whether the lease is only for SpareSize bytes.
func (l Lease) IsSpare() bool { return l.sender != nil && l.bytes == 0 }

// Release ends the lease.
func (l Lease) Release() {
	if l.IsSpare() {
		<-l.sender.spare
		return
	}
	l.sender.share.Release(l.bytes)
}

// Acquire waits for a buffer of a size or for the spare one, until ctx ends. An upload whose last
// buffer was the spare one is starved, and does not wait for the shared memory first.
func (s *Sender) Acquire(ctx context.Context, bytes int64, starved bool) (Lease, error) {
	if s.share.TryAcquire(bytes) {
		return Lease{s, bytes}, nil
	}

	// It waits in both queues at once, so that it keeps its place in each.
	waiting, stop := context.WithCancel(ctx)
	gotSpare := make(chan bool)
	go func() {
		ok := s.awaitSpare(waiting, starved)
		stop()
		gotSpare <- ok
	}()
	err := s.share.Acquire(waiting, bytes, func(context.Context) (bool, error) { return false, nil })
	stop()

	spare, hasSpare := Lease{sender: s}, <-gotSpare
	switch {
	case err == nil && hasSpare:
		spare.Release()
	case hasSpare:
		return spare, nil
	case err != nil:
		return Lease{}, cmp.Or(context.Cause(ctx), err)
	}
	return Lease{s, bytes}, nil
}

func (s *Sender) awaitSpare(ctx context.Context, atOnce bool) bool {
	if !atOnce && fs.Sleep(ctx, sharedWait) != nil {
		return false
	}
	select {
	case s.spare <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}
