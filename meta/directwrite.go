package meta

import (
	"slices"
	"time"
)

// writeDirect writes an entry to the log of a lone voter. Then it is committed: who waits is told, and raft, which has it applied, hears of it
// afterwards. So a lone writer's commit crosses no other goroutine. What comes while it writes is for the next one: that one goes on for
// as long as there is something.
func (p *proposer) writeDirect(e *entry, goOn bool) {
	for e != nil {
		err := p.n.log.WriteDirect(e.term, e.data)
		p.Lock()
		if err == nil {
			e.resolveDurable(nil)
		}
		p.deferred = append(p.deferred, e)
		if err == nil && p.leading && e.term == p.term {
			e.written, p.canWrite = true, goOn
			p.committedLocked(e)
			p.dispatchLocked()
		} else {
			p.appendDeferredLocked()
		}
		e = p.takeWriteLocked()
		p.Unlock()
	}
}

// awaitDirectWrites waits until nobody writes to the log of a lone voter.
func (p *proposer) awaitDirectWrites() {
	for busy := true; busy; {
		p.Lock()
		n := len(p.inFlight)
		busy = n > 0 && !p.inFlight[n-1].written
		p.Unlock()
		if busy {
			time.Sleep(100 * time.Microsecond)
		}
	}
}

// resume sends off what had to wait for the log.
func (p *proposer) resume() {
	p.Lock()
	defer p.Unlock()
	p.dispatchLocked()
}

// applyDelayLocked is for how long raft need not hear of what a lone voter has stored. To have an entry applied takes three goroutines and a write of
// the store, and a mount that is alone reads its own changes from what is pending. p is locked.
func (p *proposer) applyDelayLocked(now time.Time) time.Duration {
	if len(p.deferred) >= maxDeferred || p.bytes >= min(maxEntry, p.n.opts.Queue) || slices.ContainsFunc(p.deferred, func(e *entry) bool { return e.urgent || e.public }) {
		return 0
	}
	return p.deferred[0].sent.Add(privateBatchDelay).Sub(now)
}

// appendDeferredLocked hands raft what is stored. p is locked.
func (p *proposer) appendDeferredLocked() {
	for _, e := range p.deferred {
		p.n.log.Append(e.data)
	}
	clear(p.deferred)
	p.deferred = p.deferred[:0]
}

// takeWriteLocked returns the entry that the goroutine which holds the lock is to write, if any.
func (p *proposer) takeWriteLocked() *entry {
	e := p.toWrite
	p.canWrite, p.toWrite = false, nil
	return e
}
