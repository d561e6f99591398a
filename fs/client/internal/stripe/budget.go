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

// maxWriteMemory is the most memory that a single write needs, in bytes.
const maxWriteMemory = 2 * fs.MaxStripe

// BudgetFor returns the buffer budget for a client of meta. Only a function's own client can commit
// its files, so a function that holds buffers and then waits could stall every other writer. Each
// function therefore gets a limited share, and all functions together leave some memory to the
// mount.
func (s *Store) BudgetFor(meta fs.Meta) *Budget {
	if _, function := meta.(fs.Speculation); function {
		return &Budget{free: s.perFunction, parent: &s.functions}
	}
	return &s.budget
}

// Budget limits the memory of write buffers. Writers that exceed it wait in FIFO order. It is safe
// for concurrent use.
type Budget struct {
	parent *Budget // also charged, unless nil; its mutex is locked after mu

	mu      sync.Mutex
	free    int64
	waiting []*waiter
}

// waiter is a pending Acquire.
type waiter struct {
	bytes   int64
	granted chan struct{} // closed once the bytes are acquired
}

// TryAcquire acquires bytes if they are free and no writer is waiting, and reports whether it did.
func (m *Budget) TryAcquire(bytes int64) bool {
	if bytes == 0 {
		return true
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.waiting) > 0 || m.free < bytes || m.parent != nil && !m.parent.TryAcquire(bytes) {
		return false
	}
	m.free -= bytes
	return true
}

// Release returns acquired bytes to the budget.
func (m *Budget) Release(bytes int64) {
	if bytes == 0 {
		return
	}
	for ; m != nil; m = m.parent {
		m.releaseOwn(bytes)
	}
}

func (m *Budget) releaseOwn(bytes int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.free += bytes
	m.grantLocked()
}

func (m *Budget) grantLocked() {
	for len(m.waiting) > 0 && m.free >= m.waiting[0].bytes {
		m.free -= m.waiting[0].bytes
		close(m.waiting[0].granted)
		m.waiting = m.waiting[1:]
	}
}

// Acquire waits until it can acquire bytes. While it waits it calls reclaim, which tries to free
// the caller's own buffers and reports whether it did.
func (m *Budget) Acquire(ctx context.Context, bytes int64, reclaim func(context.Context) (bool, error)) error {
	if err := m.acquireOwn(ctx, bytes, reclaim); err != nil || m.parent == nil {
		return err
	}
	err := m.parent.Acquire(ctx, bytes, reclaim)
	if err != nil {
		m.releaseOwn(bytes)
	}
	return err
}

func (m *Budget) acquireOwn(ctx context.Context, bytes int64, reclaim func(context.Context) (bool, error)) error {
	c := &waiter{bytes: bytes, granted: make(chan struct{})}
	m.mu.Lock()
	m.waiting = append(m.waiting, c)
	m.grantLocked()
	m.mu.Unlock()
	for {
		select {
		case <-c.granted:
			return nil
		case <-ctx.Done():
			return m.cancel(c, ctx.Err())
		default:
		}
		freed, err := reclaim(ctx)
		if err != nil {
			return m.cancel(c, err)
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

// cancel removes a waiter from the queue and returns err.
func (m *Budget) cancel(c *waiter, err error) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for i, w := range m.waiting {
		if w == c {
			m.waiting = append(m.waiting[:i:i], m.waiting[i+1:]...)
			m.grantLocked()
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
	return s.budget.free
}

// LimitBuffers sets the memory limit for written data that is not yet on disk. The limit must be at
// least MinBuffers bytes. Call it before any write.
func (s *Store) LimitBuffers(bytes int64) {
	s.budget.free = bytes
	s.functions.free, s.functions.parent = min(bytes*3/4, bytes-maxWriteMemory), &s.budget
	s.perFunction = max(bytes/4, maxWriteMemory)
}
