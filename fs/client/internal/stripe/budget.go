package stripe

import (
	"context"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// DefaultBuffers is what written data takes in memory at most before it is on disks, bytes.
const DefaultBuffers = 128 << 20

// MinBuffers is the least that they may be bounded to.
const MinBuffers = 2 * maxWriteMemory

// maxWriteMemory is the most that one write takes, bytes.
const maxWriteMemory = 2 * fs.MaxStripe

// BudgetFor returns the budget for the buffers of a client over meta. Only its own client can
// commit a function's files, so a function that holds buffers and then waits would stall every
// other writer. It gets a share, and all functions together leave some memory to the mount.
func (s *Store) BudgetFor(meta fs.Meta) *Budget {
	if _, function := meta.(fs.Speculation); function {
		return &Budget{free: s.perFunction, parent: &s.functions}
	}
	return &s.budget
}

// memory is a budget for buffers. A writer that needs more than is free waits, first come first
// served.
type Budget struct {
	parent *Budget // is charged too; may be nil. Its lock comes after mu.

	mu      sync.Mutex
	free    int64
	waiting []*waiter
}

// waiter is somebody who waits for memory.
type waiter struct {
	bytes   int64
	granted chan struct{} // closed when the bytes are his
}

// try takes bytes if they are free and nobody waits.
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

// give returns bytes that were taken.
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

// take waits for bytes. Meanwhile it calls relieve, which reports whether it has freed any.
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

// cancel takes a claim back.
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
	return nil // it was served meanwhile
}

// reclaimInterval is how often a writer that waits for other clients' memory looks at its own again.
const reclaimInterval = 100 * time.Millisecond

// FreeBuffers is how much of the memory that LimitBuffers bounds is free, bytes.
func (s *Store) FreeBuffers() int64 {
	s.budget.mu.Lock()
	defer s.budget.mu.Unlock()
	return s.budget.free
}

// LimitBuffers bounds what written data takes in memory before it is on disks, in bytes from MinBuffers on. It is called before use.
func (s *Store) LimitBuffers(bytes int64) {
	s.budget.free = bytes
	s.functions.free, s.functions.parent = min(bytes*3/4, bytes-maxWriteMemory), &s.budget
	s.perFunction = max(bytes/4, maxWriteMemory)
}
