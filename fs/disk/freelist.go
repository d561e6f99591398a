package disk

import "sync"

// Freelist is a concurrent free list of up to 32 items. Unlike sync.Pool, it reliably returns items
// that were put back on another processor. That is the common case here, because callers block in
// system calls.
type Freelist[T any] struct {
	mu    sync.Mutex
	items []*T
}

// Get returns a recycled item, or a new zero one.
func (l *Freelist[T]) Get() *T {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := len(l.items)
	if n == 0 {
		return new(T)
	}
	item := l.items[n-1]
	l.items[n-1] = nil
	l.items = l.items[:n-1]
	return item
}

// Put recycles an item, unless the list is full.
func (l *Freelist[T]) Put(item *T) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.items) < 32 {
		l.items = append(l.items, item)
	}
}
