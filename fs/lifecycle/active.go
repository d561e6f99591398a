package lifecycle

import (
	"slices"
	"sync"
)

// An activeSet has a name for each goroutine and closer that is running.
type activeSet struct {
	mu    sync.Mutex
	names []string
}

func (a *activeSet) add(name string) (ended func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.names = append(a.names, name)

	return func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		i := slices.Index(a.names, name)
		a.names = slices.Delete(a.names, i, i+1)
	}
}

// Active returns the sorted names of the goroutines and closers that are running. During Close,
// they are what it waits for.
func (g *Group) Active() []string {
	g.active.mu.Lock()
	defer g.active.mu.Unlock()
	return slices.Compact(slices.Sorted(slices.Values(g.active.names)))
}
