package client

import (
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client/internal/stripe"
)

// buffer collects written bytes that become one stripe or inline extents. Its data
// grows while it is a file's current one (guarded by file.mu) and is immutable afterwards.
type buffer struct {
	data []byte

	done   chan struct{} // closed when the upload has ended; nil: not begun
	stripe fs.Stripe     // where it was stored, valid if err is nil once done is closed
	err    error
	busy   bool // somebody may still read data when the upload has ended
}

func newBuffer(hint int) *buffer {
	b := &buffer{}
	b.data = stripe.GetBuffer(hint)
	return b
}

// isDone tells whether the upload has ended.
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

// room is how many bytes still fit.
func (b *buffer) room() int { return fs.MaxStripe - len(b.data) }

// growth is by how much appending n more bytes, which fit, makes the buffer larger.
func (b *buffer) growth(n int) int64 {
	if need := len(b.data) + n; need > cap(b.data) {
		return stripe.BufferSize(need) - int64(cap(b.data))
	}
	return 0
}

// append copies p into the buffer and returns its position. p fits in room.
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

// release gives back the buffer's memory.
func (b *buffer) release(m *stripe.Budget) {
	m.Release(int64(cap(b.data)))
	if !b.busy {
		stripe.PutBuffer(b.data)
	}
	b.data = nil
}
