package client

import (
	"cmp"
	"context"
	"slices"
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

// budgetFor returns the budget for the buffers of a client over meta. Only its own client can
// commit a function's files, so a function that holds buffers and then waits would stall every
// other writer. It gets a share, and all functions together leave some memory to the mount.
func (s *Stripes) budgetFor(meta fs.Meta) *memory {
	if _, function := meta.(fs.Speculation); function {
		return &memory{free: s.perFunction, parent: &s.functions}
	}
	return &s.memory
}

// memory is a budget for buffers. A writer that needs more than is free waits, first come first
// served.
type memory struct {
	parent *memory // is charged too; may be nil. Its lock comes after mu.

	mu      sync.Mutex
	free    int64
	waiting []*claim
}

// claim is somebody who waits for memory.
type claim struct {
	bytes int64
	got   chan struct{} // closed when the bytes are his
}

// try takes bytes if they are free and nobody waits.
func (m *memory) try(bytes int64) bool {
	if bytes == 0 {
		return true
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.waiting) > 0 || m.free < bytes || m.parent != nil && !m.parent.try(bytes) {
		return false
	}
	m.free -= bytes
	return true
}

// give returns bytes that were taken.
func (m *memory) give(bytes int64) {
	if bytes == 0 {
		return
	}
	for ; m != nil; m = m.parent {
		m.giveOwn(bytes)
	}
}

func (m *memory) giveOwn(bytes int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.free += bytes
	m.serveLocked()
}

func (m *memory) serveLocked() {
	for len(m.waiting) > 0 && m.free >= m.waiting[0].bytes {
		m.free -= m.waiting[0].bytes
		close(m.waiting[0].got)
		m.waiting = m.waiting[1:]
	}
}

// take waits for bytes. Meanwhile it calls relieve, which reports whether it has freed any.
func (m *memory) take(ctx context.Context, bytes int64, relieve func(context.Context) (bool, error)) error {
	if err := m.takeOwn(ctx, bytes, relieve); err != nil || m.parent == nil {
		return err
	}
	err := m.parent.take(ctx, bytes, relieve)
	if err != nil {
		m.giveOwn(bytes)
	}
	return err
}

func (m *memory) takeOwn(ctx context.Context, bytes int64, relieve func(context.Context) (bool, error)) error {
	c := &claim{bytes: bytes, got: make(chan struct{})}
	m.mu.Lock()
	m.waiting = append(m.waiting, c)
	m.serveLocked()
	m.mu.Unlock()
	for {
		select {
		case <-c.got:
			return nil
		case <-ctx.Done():
			return m.leave(c, ctx.Err())
		default:
		}
		freed, err := relieve(ctx)
		if err != nil {
			return m.leave(c, err)
		}
		if !freed {
			select {
			case <-c.got:
			case <-ctx.Done():
			case <-time.After(relieveEvery):
			}
		}
	}
}

// leave takes a claim back.
func (m *memory) leave(c *claim, err error) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for i, w := range m.waiting {
		if w == c {
			m.waiting = append(m.waiting[:i:i], m.waiting[i+1:]...)
			m.serveLocked()
			return err
		}
	}
	return nil // it was served meanwhile
}

// relieveEvery is how often a writer that waits for other clients' memory looks at its own again.
const relieveEvery = 100 * time.Millisecond

// relieve commits the buffers of one file, or of the next if that fails, and reports whether it
// did. Full stripes go first, since committing them fragments nothing; then the file that was
// written the longest ago.
func (c *Client) relieve(ctx context.Context) (freed bool, err error) {
	var list []buffered
	c.mu.Lock()
	for _, f := range c.mu.files {
		if b, ok := f.buffered(); ok {
			f.refs++
			list = append(list, b)
		}
	}
	c.mu.Unlock()
	slices.SortFunc(list, func(a, b buffered) int { return cmp.Or(cmp.Compare(b.full, a.full), cmp.Compare(a.at, b.at)) })
	for _, b := range list {
		if !freed {
			failed := b.f.commit(ctx, flushOptions{wait: fs.Accepted, stored: b.full > 0})
			freed, err = failed == nil && b.f.editCount() != b.edits, cmp.Or(err, failed)
		}
		c.put(b.f)
	}
	if freed { // a file that failed keeps its data, and its own close reports the error
		return true, nil
	}
	return false, err
}

// buffered describes a file that has buffers.
type buffered struct {
	f     *file
	at    int64 // ns, of its last write
	full  int   // buffers that take no more writes
	edits uint64
}

func (f *file) buffered() (b buffered, ok bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	b = buffered{f: f, at: f.mu.mtime, full: len(f.mu.bufs), edits: f.mu.edits}
	if f.mu.cur != nil {
		b.full--
	}
	return b, len(f.mu.bufs) > 0
}

// FreeBuffers is how much of the memory that LimitBuffers bounds is free, bytes.
func (s *Stripes) FreeBuffers() int64 {
	s.memory.mu.Lock()
	defer s.memory.mu.Unlock()
	return s.memory.free
}
