package stripecache

import (
	"context"
	"crypto/sha256"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// A copy from an earlier epoch has no witness for a file that was renamed or appended to since. Its
// bytes are usually still right, so a large read asks a node for their hash before it fetches them.
// A small read does not: its own bytes cost no more than the request, and the node less.

// confirmation is the comparison of a copy with the nodes' data. There is one for each epoch.
type confirmation struct {
	epoch Epoch
	ended chan struct{}
}

// confirm has the copies compared that cover a large read. It reports whether there were any.
func (c *Cache) confirm(ctx context.Context, r *request) bool {
	if len(r.dst) < largeRead {
		return false
	}

	c.mu.Lock()
	var pending []*confirmation
	for _, e := range slices.Concat(c.wholeLocked(r.key), c.partsLocked(r.key)) {
		if e.epoch != r.epoch && c.mu.overdue == 0 && c.ctx.Err() == nil {
			pending = append(pending, c.confirmationLocked(e, r.epoch))
		}
	}
	c.mu.Unlock()

	for _, p := range pending {
		select {
		case <-p.ended:
		case <-ctx.Done():
			return false
		}
	}
	return len(pending) > 0
}

// confirmationLocked returns a copy's confirmation in an epoch, and starts it if it is new.
func (c *Cache) confirmationLocked(e *entry, epoch Epoch) *confirmation {
	if e.confirmation != nil && e.confirmation.epoch == epoch {
		return e.confirmation
	}

	p := &confirmation{epoch, make(chan struct{})}
	e.confirmation = p
	c.background.Go(func() {
		defer close(p.ended)
		if c.equalsStripe(e) && c.Epoch() == epoch {
			c.mu.Lock()
			defer c.mu.Unlock()
			e.epoch = epoch
		}
	})
	return p
}

// equalsStripe reports whether a copy is known to have the bytes that the nodes have. After an
// error, the read fetches them, and reports its own.
func (c *Cache) equalsStripe(e *entry) bool {
	want, err := c.cfg.Hash(c.ctx, &fs.Extent{
		Len: e.len, PG: e.pg, Stripe: e.stripe, StripeLen: uint32(e.stripeLen), StripeOff: uint32(e.off),
	})
	if err != nil {
		return false
	}

	data := c.awaitDisk(c.ctx, func() [][]byte {
		data, err := e.readAll(c.cfg.Dir)
		if err != nil {
			c.discard(e, err)
			return nil
		}
		return [][]byte{data}
	})
	return data != nil && sha256.Sum256(data[0]) == want
}
