package wire

import (
	"context"
	"math/bits"
	"sync"

	"github.com/wakefs/wakefs/fs"
)

// Bulk buffers are pooled by size class. The sizes are powers of two.
const (
	minBufferBits = 12 // 4 KiB
	maxBufferBits = 24 // MaxFrame
)

type buffer struct{ b []byte }

var bufferPools [maxBufferBits + 1]sync.Pool

func bufferClass(n int) int {
	if n <= 1<<minBufferBits {
		return minBufferBits
	}
	return bits.Len(uint(n - 1))
}

// getBuffer returns a buffer of n ≤ MaxFrame bytes. Its content is undefined.
func getBuffer(n int) *buffer {
	class := bufferClass(n)
	p, _ := bufferPools[class].Get().(*buffer)
	if p == nil {
		p = &buffer{b: make([]byte, 1<<class)}
	}
	p.b = p.b[:n]
	return p
}

func (p *buffer) free() {
	p.b = p.b[:cap(p.b)]
	bufferPools[bufferClass(len(p.b))].Put(p)
}

// maxPooledMessage is the largest message buffer that a pooled call or request retains, in bytes.
const maxPooledMessage = 64 << 10

// resize returns b with length n, reallocating it if necessary.
func resize(b []byte, n int) []byte {
	if cap(b) < n {
		return make([]byte, n, max(n, 256))
	}
	return b[:n]
}

// budget is a weighted semaphore that limits the memory for bulk data in flight, over all
// connections of a server. Waiters are served in FIFO order, so that large requests do not starve.
// It cannot deadlock: a call acquires at most once, and waits for nothing else that needs the
// budget. A relay does wait for that of other servers, but relays hold only a part of it.
type budget struct {
	mu    sync.Mutex
	free  int // bytes
	queue []*budgetWaiter
}

type budgetWaiter struct {
	n     int
	ready chan struct{}
}

// acquire waits until n bytes are available. If ctx ends first, it returns ctx's error and holds
// nothing.
func (g *budget) acquire(ctx context.Context, n int) error {
	g.mu.Lock()
	if len(g.queue) == 0 && g.free >= n {
		g.free -= n
		g.mu.Unlock()
		return nil
	}
	w := &budgetWaiter{n: n, ready: make(chan struct{})}
	g.queue = append(g.queue, w)
	g.mu.Unlock()
	select {
	case <-w.ready:
		return nil
	case <-ctx.Done():
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for i, q := range g.queue {
		if q == w {
			g.queue = append(g.queue[:i], g.queue[i+1:]...)
			g.grantLocked() // the next waiter may fit
			return fs.E("wait for memory", fs.KindOf(ctx.Err()), "", ctx.Err())
		}
	}
	g.free += n // granted in the meantime
	g.grantLocked()
	return fs.E("wait for memory", fs.KindOf(ctx.Err()), "", ctx.Err())
}

func (g *budget) release(n int) {
	g.mu.Lock()
	g.free += n
	g.grantLocked()
	g.mu.Unlock()
}

func (g *budget) grantLocked() {
	for len(g.queue) > 0 && g.queue[0].n <= g.free {
		g.free -= g.queue[0].n
		close(g.queue[0].ready)
		g.queue = g.queue[1:]
	}
}
