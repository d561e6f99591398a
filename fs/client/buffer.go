package client

import (
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client/internal/stripe"
)

// buffer collects written bytes that become one stripe or inline extents. While it is a file's
// current buffer, its data grows and is guarded by file.mu. Afterwards it is immutable.
type buffer struct {
	data []byte

	done   chan struct{} // closed when the upload has ended; nil before it starts
	stripe fs.Stripe     // valid once done is closed, if err is nil
	err    error
	busy   bool // a straggler may still read data, so it must not be pooled
}

func newBuffer(hint int) *buffer {
	b := &buffer{}
	b.data = stripe.GetBuffer(hint)
	return b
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
		grown := append(stripe.GetBuffer(need), b.data...)
		stripe.PutBuffer(b.data)
		b.data = grown
	}
	b.data = append(b.data, p...)
	return pos
}

// release returns the buffer's memory to the budget and the pool.
func (b *buffer) release(m *stripe.Budget) {
	m.Release(int64(cap(b.data)))
	if !b.busy {
		stripe.PutBuffer(b.data)
	}
	b.data = nil
}
