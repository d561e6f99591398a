package meta

import (
	"context"
	"sync"

	"github.com/wakefs/wakefs/fs"
)

// allocBlock is how many inode and stripe numbers a session reserves at once. Those that it does
// not use are lost. With 48 bits of inode numbers, that is enough for four billion sessions.
const allocBlock = 1 << 16

// allocator hands out numbers from the blocks that a session has reserved. It prefetches the next
// block when half of one is used, so that callers rarely wait.
type allocator struct {
	mu      sync.Mutex
	blocks  []allocRange
	pending chan struct{} // closed when the reservation in flight ends; nil if there is none
	err     error         // the outcome of the last reservation
}

type allocRange struct {
	ino    fs.Ino
	stripe fs.StripeID
	left   uint32
}

// take returns the next inode number and stripe ID. A caller that needs only one wastes the other.
func (a *allocator) take(ctx context.Context, reserve func(context.Context) (allocRange, error)) (fs.Ino, fs.StripeID, error) {
	for {
		a.mu.Lock()
		left := uint32(0)
		for _, b := range a.blocks {
			left += b.left
		}
		if left <= allocBlock/2 && a.pending == nil {
			a.pending = make(chan struct{})
			go a.refill(reserve, a.pending)
		}
		if left > 0 {
			b := &a.blocks[0]
			ino, stripe := b.ino, b.stripe
			b.ino, b.stripe, b.left = ino+1, stripe+1, b.left-1
			if b.left == 0 {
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

func (a *allocator) refill(reserve func(context.Context) (allocRange, error), done chan struct{}) {
	r, err := reserve(context.Background())
	a.mu.Lock()
	defer a.mu.Unlock()
	if err == nil {
		a.blocks = append(a.blocks, r)
	}
	a.err, a.pending = err, nil
	close(done)
}

// reserve commits an Alloc. It must be durable before a number is used, because a stripe's shards
// reach the disks before the Tx that refers to them.
func (svc *service) reserve(ctx context.Context) (allocRange, error) {
	res, err := svc.n.propose(ctx, svc, &fs.Tx{Ops: []fs.Op{&fs.Alloc{Inos: allocBlock, Stripes: allocBlock}}}, fs.Committed)
	if err != nil {
		return allocRange{}, err
	}
	return allocRange{fs.Ino(res.Ops[0].ID), fs.StripeID(res.Ops[0].ID2), allocBlock}, nil
}
