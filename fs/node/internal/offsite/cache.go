package offsite

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// A stripe can be decrypted only as a whole, and programs read it in many small parts.
const (
	cachedStripes = 8
	cacheFor      = 30 * time.Second
)

// stripeCache holds the stripes that were fetched last, and shares the downloads in flight, of
// which there are at most cachedStripes. The zero value is ready to use.
type stripeCache struct {
	mu      sync.Mutex
	entries []*cacheEntry // the least recently used first
}

type cacheEntry struct {
	id   fs.StripeID
	used time.Time // guarded by stripeCache.mu

	loaded    chan struct{} // closed when the other fields are set
	data      []byte
	err       error
	abandoned bool // the context of the caller that loaded it has ended
}

func (e *cacheEntry) isLoaded() bool {
	select {
	case <-e.loaded:
		return true
	default:
		return false
	}
}

// get returns a stripe, which the caller must not change. It calls load unless another caller has.
func (c *stripeCache) get(ctx context.Context, id fs.StripeID, load func() ([]byte, error)) ([]byte, error) {
	for {
		e, isNew := c.find(id)
		if isNew {
			e.data, e.err = load()
			e.abandoned = ctx.Err() != nil
			close(e.loaded)
			return e.data, e.err
		}
		select {
		case <-e.loaded:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		if e.id == id && (e.err == nil || !e.abandoned) {
			return e.data, e.err
		}
	}
}

// find returns a stripe's entry or, if there is no room for one, another to wait for.
func (c *stripeCache) find(id fs.StripeID) (e *cacheEntry, isNew bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entries = slices.DeleteFunc(c.entries, func(e *cacheEntry) bool { return e.isLoaded() && e.err != nil })
	i := slices.IndexFunc(c.entries, func(e *cacheEntry) bool { return e.id == id })
	if i >= 0 {
		e = c.entries[i]
	} else {
		e, isNew = &cacheEntry{id: id, loaded: make(chan struct{})}, true
	}
	if isNew && len(c.entries) == cachedStripes {
		i = slices.IndexFunc(c.entries, (*cacheEntry).isLoaded)
		if i < 0 {
			return c.entries[0], false
		}
	}
	if i >= 0 {
		c.entries = slices.Delete(c.entries, i, i+1)
	}
	e.used = time.Now()
	c.entries = append(c.entries, e)
	return e, isNew
}

// expire frees the stripes that have not been read for a while.
func (c *stripeCache) expire() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entries = slices.DeleteFunc(c.entries, func(e *cacheEntry) bool { return e.isLoaded() && time.Since(e.used) > cacheFor })
}
