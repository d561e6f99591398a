package client

import (
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client/internal/stripe"
	"github.com/wakefs/wakefs/fs/kept"
)

// buffer collects written bytes that become one stripe or inline extents. While it is a file's
// current buffer, its data grows and is guarded by file.mu. Afterwards it is immutable.
type buffer struct {
	data   []byte
	memory *kept.Memory // nil if data is on the heap
	block  *kept.Cell   // holds data otherwise

	done     chan struct{} // closed when the upload has ended; nil before it starts
	stripe   fs.Stripe     // valid once done is closed, if err is nil
	storedAt storedAt
	err      error
	busy     bool // a straggler may still read data, so it must not be pooled
}

func (c *Client) newBuffer() *buffer {
	if c.o.Kept == nil {
		return &buffer{}
	}
	return &buffer{memory: c.o.Kept.memory}
}

// isDone reports whether the upload has ended.
func (b *buffer) isDone() bool {
	if b.done == nil {
		return false
	}
	select {
	case <-b.done:
		return true
	default:
		return false
	}
}

// room returns the number of bytes that still fit.
func (b *buffer) room() int { return fs.MaxStripe - len(b.data) }

// growth returns the additional memory needed to append n bytes, n ≤ room().
func (b *buffer) growth(n int) int64 {
	if need := len(b.data) + n; need > cap(b.data) {
		return stripe.BufferSize(need) - int64(cap(b.data))
	}
	return 0
}

// append copies p into the buffer and returns its position. p must fit.
func (b *buffer) append(p []byte) int {
	pos := len(b.data)
	if need := pos + len(p); need > cap(b.data) {
		b.grow(need)
	}
	b.data = append(b.data, p...)
	return pos
}

func (b *buffer) grow(need int) {
	if b.memory != nil {
		b.block = b.memory.PutBlock(b.block, kept.Buffer, b.data, int(stripe.BufferSize(need)))
		b.data = b.block.Bytes()[:len(b.data)]
		return
	}
	grown := append(stripe.GetBuffer(need), b.data...)
	if b.data != nil {
		stripe.PutBuffer(b.data)
	}
	b.data = grown
}

// release returns the buffer's memory to the budget and the pool.
func (b *buffer) release(c *Client) {
	c.budget.Release(int64(cap(b.data)))
	switch {
	case b.memory != nil && b.busy:
		c.stripes.AfterStragglers(func() { b.memory.Free(b.block) })
	case b.memory != nil:
		b.memory.Free(b.block)
	case !b.busy:
		stripe.PutBuffer(b.data)
	}
	b.data = nil
}
