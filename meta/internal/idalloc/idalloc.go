// Package idalloc allocates inode numbers and stripe IDs.
//
// Each session reserves them in blocks, by a Tx, and its Allocator hands them out without further
// commits. No number is ever used twice: a block is durable before its first number is used, and
// FirstStripe makes each term skip the stripe IDs that a lost copy of the metadata may have used.
//
// An Allocator has one mutex, under which no other lock is taken.
package idalloc

import (
	"context"
	"sync"

	"github.com/wakefs/wakefs/fs"
)

// BlockSize is how many inode and stripe numbers a session reserves at once. Those that it does
// not use are lost. With 48 bits of inode numbers, that is enough for four billion sessions.
const BlockSize = 1 << 16

// Allocator hands out numbers from the blocks that a session has reserved. It prefetches the next
// block when half of one is used, so that callers rarely wait. The zero value is ready to use, and
// Take may be called concurrently.
type Allocator struct {
	mu      sync.Mutex
	blocks  []Range
	pending chan struct{} // closed when the reservation in flight ends; nil if there is none
	err     error         // the outcome of the last reservation
}

// Range is a reservation of Len inode numbers and Len stripe IDs.
type Range struct {
	Ino    fs.Ino
	Stripe fs.StripeID
	Len    uint32
}

// Take returns the next inode number and stripe ID. A caller that needs only one wastes the other.
// reserve must durably reserve BlockSize of each; it is called in the background.
func (a *Allocator) Take(ctx context.Context, reserve func(context.Context) (Range, error)) (fs.Ino, fs.StripeID, error) {
	for {
		a.mu.Lock()
		left := uint32(0)
		for _, b := range a.blocks {
			left += b.Len
		}
		if left <= BlockSize/2 && a.pending == nil {
			a.pending = make(chan struct{})
			go a.refill(reserve, a.pending)
		}
		if left > 0 {
			b := &a.blocks[0]
			ino, stripe := b.Ino, b.Stripe
			b.Ino, b.Stripe, b.Len = ino+1, stripe+1, b.Len-1
			if b.Len == 0 {
				a.blocks = a.blocks[1:]
			}
			a.mu.Unlock()
			return ino, stripe, nil
		}
		pending := a.pending
		a.mu.Unlock()
		select {
		case <-pending:
		case <-ctx.Done():
			return 0, 0, fs.E("alloc", fs.KindOf(ctx.Err()), "", ctx.Err())
		}
		a.mu.Lock()
		err := a.err
		a.mu.Unlock()
		if err != nil {
			return 0, 0, err
		}
	}
}

func (a *Allocator) refill(reserve func(context.Context) (Range, error), done chan struct{}) {
	r, err := reserve(context.Background())
	a.mu.Lock()
	defer a.mu.Unlock()
	if err == nil {
		a.blocks = append(a.blocks, r)
	}
	a.err, a.pending = err, nil
	close(done)
}
