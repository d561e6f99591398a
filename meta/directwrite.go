package meta

import "time"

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
		p.n.log.Append(e.data)
		if err == nil && p.leading && e.term == p.term {
			e.written, p.canWrite = true, goOn
			p.committedLocked(e)
			p.dispatchLocked()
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

// takeWriteLocked returns the entry that the goroutine which holds the lock is to write, if any.
func (p *proposer) takeWriteLocked() *entry {
	e := p.toWrite
	p.canWrite, p.toWrite = false, nil
	return e
}
