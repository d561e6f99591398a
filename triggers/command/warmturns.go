package command

import (
	"slices"
	"time"
)

// Each new sandbox of a warm script makes the imports again, which takes as long as many calls. So
// once each CPU has one, a program waits for one of those to become free.

// warmWait returns how long it waits. Calls that take longer get more sandboxes. The wait counts
// against the wall budget, so it is a negligible part of that.
func warmWait(wall time.Duration) time.Duration { return min(time.Second, wall/100) }

// A warmQueue has the warm programs of one purpose.
type warmQueue struct {
	running int
	waiting []chan struct{} // the oldest first; closed to pass on a turn
}

// awaitTurn returns when a warm program should start. Call endTurn after its sandbox has been put
// back or has ended.
func (k *Kept) awaitTurn(p purpose, cpus int, maxWait time.Duration) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.warm == nil {
		k.warm = map[purpose]*warmQueue{}
	}
	q := k.warm[p]
	if q == nil {
		q = &warmQueue{}
		k.warm[p] = q
	}

	current := p
	current.epoch = k.epoch
	isFree := slices.ContainsFunc(k.asleep, func(s *sandbox) bool { return s.purpose == current })
	if q.running < cpus || isFree && len(q.waiting) == 0 {
		q.running++
		return
	}

	turn := make(chan struct{})
	q.waiting = append(q.waiting, turn)
	k.mu.Unlock()
	select {
	case <-turn:
	case <-time.After(maxWait):
	}
	k.mu.Lock()

	if i := slices.Index(q.waiting, turn); i >= 0 {
		q.waiting = slices.Delete(q.waiting, i, i+1)
		q.running++
	}
}

func (k *Kept) endTurn(p purpose) {
	k.mu.Lock()
	defer k.mu.Unlock()
	q := k.warm[p]
	if len(q.waiting) > 0 {
		close(q.waiting[0])
		q.waiting = q.waiting[1:]
		return
	}

	q.running--
	if q.running == 0 {
		delete(k.warm, p)
	}
}
