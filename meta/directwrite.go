package meta

import "time"

// writeDirect writes an entry to a single voter's log, which commits it. It then wakes the waiters
// and passes the entry to raft, which has it applied. A single writer's commit therefore involves
// no other goroutine.
//
// Txs that arrive during the write form the next entry. With keepWriting, this goroutine writes
// that one too, and so on until the queue is empty. Otherwise a new goroutine does.
func (p *proposer) writeDirect(e *entry, keepWriting bool) {
	for e != nil {
		err := p.n.log.WriteDirect(e.term, e.data)
		p.Lock()
		if err == nil {
			e.resolveDurable(nil)
		}
		p.n.log.Append(e.data)
		if err == nil && p.leading && e.term == p.term {
			e.written, p.canWrite = true, keepWriting
			p.committedLocked(e)
			p.dispatchLocked()
		}
		e = p.takeWriteLocked()
		p.Unlock()
	}
}

// awaitDirectWrites waits until no direct write is in progress.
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

// resume dispatches the entries that were queued while direct writes were paused.
func (p *proposer) resume() {
	p.Lock()
	defer p.Unlock()
	p.dispatchLocked()
}

// takeWriteLocked returns the entry that the holder of the lock must write, or nil.
func (p *proposer) takeWriteLocked() *entry {
	e := p.toWrite
	p.canWrite, p.toWrite = false, nil
	return e
}
