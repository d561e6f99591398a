package stripe

import (
	"context"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// DefaultBuffers is the default memory limit for written data that is not yet on disk, in bytes.
const DefaultBuffers = 128 << 20

// MinBuffers is the lowest valid limit, in bytes.
const MinBuffers = 2 * maxWriteMemory

// maxWriteMemory is the most memory that a write of up to fs.MaxStripe bytes needs.
const maxWriteMemory = 2 * fs.MaxStripe

// BudgetFor returns the buffer budget for a client of meta. Only a function's own client can commit
// its files, so a function that holds buffers and then waits could stall every other writer. Each
// function therefore gets a limited share, and all functions together leave some memory to the
// mount.
func (s *Store) BudgetFor(meta fs.Meta) *Budget {
	if _, function := meta.(fs.Speculation); function {
		return &Budget{size: s.perFunction, parent: &s.functions}
	}
	return &s.budget
}

// Budget limits the memory of write buffers. Writers that exceed it wait in FIFO order. It is safe
// for concurrent use.
type Budget struct {
	parent *Budget // also charged, unless nil; its mutex is locked after mu
	size   int64   // bytes; constant once the budget is in use

	mu      sync.Mutex
	used    int64
	waiting []*waiter
}

// waiter is a pending Acquire.
type waiter struct {
	bytes   int64
	granted chan struct{} // closed once the bytes are acquired
}

// TryAcquire acquires bytes if they are free and no writer is waiting, and reports whether it did.
func (b *Budget) TryAcquire(bytes int64) bool {
	if bytes == 0 {
		return true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.waiting) > 0 || b.used+bytes > b.size || (b.parent != nil && !b.parent.TryAcquire(bytes)) {
		return false
	}
	b.used += bytes
	return true
}

// Overdraw acquires bytes that are already in use, even beyond the limit.
func (b *Budget) Overdraw(bytes int64) { b.Release(-bytes) }

// Release returns acquired bytes to the budget.
func (b *Budget) Release(bytes int64) {
	if bytes == 0 {
		return
	}
	for ; b != nil; b = b.parent {
		b.releaseOwn(bytes)
	}
}

func (b *Budget) releaseOwn(bytes int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.used -= bytes
	b.grantLocked()
}

func (b *Budget) grantLocked() {
	for len(b.waiting) > 0 && b.used+b.waiting[0].bytes <= b.size {
		b.used += b.waiting[0].bytes
		close(b.waiting[0].granted)
		b.waiting = b.waiting[1:]
	}
}

// Acquire waits until it can acquire bytes. While it waits it calls reclaim, which tries to free
// the caller's own buffers and reports whether it did. It returns KindTooBig at once for more than
// it can ever grant, since such a request would also block all that follow it.
func (b *Budget) Acquire(ctx context.Context, bytes int64, reclaim func(context.Context) (bool, error)) error {
	for limit := b; limit != nil; limit = limit.parent {
		if bytes > limit.size {
			return fs.Errorf("write", fs.KindTooBig, "",
				"it needs %d bytes of write buffers at once, and may have %d; raise --write-buffers", bytes, limit.size)
		}
	}

	if err := b.acquireOwn(ctx, bytes, reclaim); err != nil || b.parent == nil {
		return err
	}
	err := b.parent.Acquire(ctx, bytes, reclaim)
	if err != nil {
		b.releaseOwn(bytes)
	}
	return err
}

func (b *Budget) acquireOwn(ctx context.Context, bytes int64, reclaim func(context.Context) (bool, error)) error {
	c := &waiter{bytes: bytes, granted: make(chan struct{})}
	b.mu.Lock()
	b.waiting = append(b.waiting, c)
	b.grantLocked()
	b.mu.Unlock()
	for {
		select {
		case <-c.granted:
			return nil
		case <-ctx.Done():
			return b.cancel(c, ctx.Err())
		default:
		}
		freed, err := reclaim(ctx)
		if err != nil {
			return b.cancel(c, err)
		}
		if !freed {
			select {
			case <-c.granted:
			case <-ctx.Done():
			case <-time.After(reclaimInterval):
			}
		}
	}
}

// Exhausted reports whether a writer is waiting for memory.
func (b *Budget) Exhausted() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.waiting) > 0
}

// cancel removes a waiter from the queue and returns err.
func (b *Budget) cancel(c *waiter, err error) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	for i, w := range b.waiting {
		if w == c {
			b.waiting = append(b.waiting[:i:i], b.waiting[i+1:]...)
			b.grantLocked()
			return err
		}
	}
	return nil // the bytes were granted in the meantime
}

// reclaimInterval is how often a writer that waits for other clients' memory retries reclaiming its
// own.
const reclaimInterval = 100 * time.Millisecond

// FreeBuffers returns the unused part of the limit set by LimitBuffers, in bytes.
func (s *Store) FreeBuffers() int64 {
	s.budget.mu.Lock()
	defer s.budget.mu.Unlock()
	return s.budget.size - s.budget.used
}

// LimitBuffers sets the memory limit for written data that is not yet on disk. The limit must be at
// least MinBuffers bytes. Call it before any write.
func (s *Store) LimitBuffers(bytes int64) {
	s.budget.size = bytes
	s.functions.size, s.functions.parent = min(bytes*3/4, bytes-maxWriteMemory), &s.budget
	s.uploads.size, s.uploads.parent = bytes/2, &s.budget
	s.senders.share = senderShare(s.uploads.size)
	s.perFunction = max(bytes/4, maxWriteMemory)
}
