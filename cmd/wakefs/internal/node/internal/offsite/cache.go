package offsite

import (
	"context"
	"slices"
	"sync"
	"time"
)

// A blob can be decrypted only as a whole, and programs read it in many small parts.
const (
	cacheEntries = 8
	cacheFor     = 30 * time.Second
)

// A cache holds the values that were fetched last, and shares the downloads in flight, of
// which there are at most cacheEntries. The zero value is ready to use.
type cache[K comparable, V any] struct {
	mu      sync.Mutex
	entries []*cacheEntry[K, V] // the least recently used first
}

type cacheEntry[K comparable, V any] struct {
	id   K
	used time.Time // guarded by cache.mu

	loaded    chan struct{} // closed when the other fields are set
	data      V
	err       error
	abandoned bool // the context of the caller that loaded it has ended
}

func (e *cacheEntry[K, V]) isLoaded() bool {
	select {
	case <-e.loaded:
		return true
	default:
		return false
	}
}

// get returns a value, which the caller must not change. It calls load unless another caller has.
func (c *cache[K, V]) get(ctx context.Context, id K, load func() (V, error)) (V, error) {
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
			var none V
			return none, ctx.Err()
		}
		if e.id == id && (e.err == nil || !e.abandoned) {
			return e.data, e.err
		}
	}
}

// find returns a key's entry or, if there is no room for one, another to wait for.
func (c *cache[K, V]) find(id K) (e *cacheEntry[K, V], isNew bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entries = slices.DeleteFunc(c.entries, func(e *cacheEntry[K, V]) bool { return e.isLoaded() && e.err != nil })
	i := slices.IndexFunc(c.entries, func(e *cacheEntry[K, V]) bool { return e.id == id })
	if i >= 0 {
		e = c.entries[i]
	} else {
		e, isNew = &cacheEntry[K, V]{id: id, loaded: make(chan struct{})}, true
	}
	if isNew && len(c.entries) == cacheEntries {
		i = slices.IndexFunc(c.entries, (*cacheEntry[K, V]).isLoaded)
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

// expire frees the values that have not been read for a while.
func (c *cache[K, V]) expire() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entries = slices.DeleteFunc(c.entries, func(e *cacheEntry[K, V]) bool { return e.isLoaded() && time.Since(e.used) > cacheFor })
}
