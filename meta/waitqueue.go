package meta

import "sync"

// waitQueue wakes the goroutines that wait for an event.
type waitQueue struct {
	mu sync.Mutex
	ch chan struct{} // nil while no goroutine waits
}

func newWaitQueue() *waitQueue { return &waitQueue{} }

// wait returns a channel that the next wake closes. Call it before checking the condition.
func (q *waitQueue) wait() <-chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.ch == nil {
		q.ch = make(chan struct{})
	}
	return q.ch
}

func (q *waitQueue) wake() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.ch != nil {
		close(q.ch)
		q.ch = nil
	}
}
