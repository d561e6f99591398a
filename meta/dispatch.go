package meta

import (
	"slices"
	"time"
)

// This file has when the proposer's entries go into the log, and who writes them there.

const (
	// maxInFlight is how many entries are on their way through the log of several voters: one being
	// replicated while the one before it is being applied.
	maxInFlight = 2
	// maxStored is how many entries a lone voter may have on disk and not applied.
	maxStored = 32
	// linger is how long Txs that nobody waits for may gather in an entry, and lingerAlone those that nobody is to hear of either. For as
	// long a lone voter leaves such entries to be applied together, up to mostUntold.
	linger      = 2 * time.Millisecond
	lingerAlone = 10 * time.Millisecond
	mostUntold  = maxStored / 2
)

// need is what somebody waits for of an entry.
type need uint8

const (
	needNothing need = iota
	needDurable      // it may wait for other writers, see gathering
	needApplied      // at once
)

// hurry takes note of who waits for an entry, if there is one, and sends off what can be sent. p is locked.
func (p *proposer) hurry(e *entry, n need) {
	switch {
	case e == nil:
	case n == needDurable:
		e.waiters++
	case n == needApplied:
		e.urgent = true
	}
	p.dispatch()
}

// clear tells whether another entry may go into the log. A lone voter's log takes one at a time, so that
// all that comes while it writes is in the next one; it applies them behind that. p is locked.
func (p *proposer) clear() bool {
	if !p.n.log.lone() {
		return len(p.inFlight) < maxInFlight
	}
	n := len(p.inFlight)
	return (n == 0 || p.inFlight[n-1].stored && n < maxStored) && !p.n.log.held()
}

// dispatch does what is due: it tells raft of entries, and sends others into the log while there is room. p is locked.
func (p *proposer) dispatch() {
	now := time.Now()
	if len(p.untold) > 0 && !p.later(now, p.tellIn(now)) {
		p.tell()
	}
	for len(p.queue) > 0 && p.clear() {
		e := p.queue[0]
		if p.later(now, p.sendIn(e, now)) {
			return
		}
		p.queue = p.queue[1:]
		p.inFlight = append(p.inFlight, e)
		p.n.stats.entries.Add(1)
		e.sent, p.lastSize = now, min(e.size, maxEntry)
		if e.changes || !p.n.log.single() && !p.n.o.sendTxs {
			e.forOthers()
		}
		switch {
		case !p.n.log.lone():
			p.n.log.append(e.data)
		case p.writes:
			p.write = e
		default:
			go p.store(e, true)
		}
	}
}

// sendIn is for how long the next entry is to take more Txs. p is locked.
func (p *proposer) sendIn(e *entry, now time.Time) time.Duration {
	switch {
	case e.urgent || len(e.data) >= maxEntry:
		return 0
	case e.waiters > 0 || e.woke:
		return p.gathering.left(max(e.waiters, 1), now)
	case !e.news:
		return e.made.Add(lingerAlone).Sub(now)
	}
	return max(e.made.Add(linger).Sub(now), p.gathering.left(1, now))
}

// tellIn is for how long raft need not hear of what a lone voter has stored. To have an entry applied takes three goroutines and a write of
// the store, and a mount that is alone reads its own changes from what is pending. p is locked.
func (p *proposer) tellIn(now time.Time) time.Duration {
	if len(p.untold) >= mostUntold || p.bytes >= min(maxEntry, p.n.o.Queue) || slices.ContainsFunc(p.untold, func(e *entry) bool { return e.urgent || e.news }) {
		return 0
	}
	return p.untold[0].sent.Add(lingerAlone).Sub(now)
}

// tell hands raft what is stored. p is locked.
func (p *proposer) tell() {
	for _, e := range p.untold {
		p.n.log.append(e.data)
	}
	clear(p.untold)
	p.untold = p.untold[:0]
}

// later tells whether there is time left for something, and sees to a dispatch when it is over. p is locked.
func (p *proposer) later(now time.Time, left time.Duration) bool {
	if at := now.Add(left); left > 0 && (p.due.IsZero() || at.Before(p.due)) {
		p.due = at
		p.timer.Reset(left)
	}
	return left > 0
}

// ring runs when something may be due.
func (p *proposer) ring() {
	p.Lock()
	p.due, p.writes = time.Time{}, true
	p.dispatch()
	e := p.written()
	p.Unlock()
	p.store(e, true)
}

// kick sends off what had to wait for the log.
func (p *proposer) kick() {
	p.Lock()
	defer p.Unlock()
	p.dispatch()
}

// store writes an entry to the log of a lone voter. Then it is committed: who waits is told, and raft, which has it applied, hears of it
// afterwards. So a lone writer's commit crosses no other goroutine. What comes while it writes is for the next one: that one goes on for
// as long as there is something.
func (p *proposer) store(e *entry, goOn bool) {
	for e != nil {
		err := p.n.log.store(e.term, e.data)
		p.Lock()
		if err == nil {
			e.settle(nil)
		}
		p.untold = append(p.untold, e)
		if err == nil && p.leading && e.term == p.term {
			e.stored, p.writes = true, goOn
			p.committed(e)
			p.dispatch()
		} else {
			p.tell()
		}
		e = p.written()
		p.Unlock()
	}
}

// committed takes note that those who waited for an entry go on. p is locked.
func (p *proposer) committed(e *entry) {
	behind := 0
	for _, list := range [...][]*entry{p.inFlight, p.queue} {
		for _, o := range list {
			if o.number > e.number {
				behind += o.waiters
			}
		}
	}
	p.gathering.committed(e.waiters, behind, e.sent, time.Now())
}

// settled waits until nobody writes to the log of a lone voter.
func (p *proposer) settled() {
	for busy := true; busy; {
		p.Lock()
		n := len(p.inFlight)
		busy = n > 0 && !p.inFlight[n-1].stored
		p.Unlock()
		if busy {
			time.Sleep(100 * time.Microsecond)
		}
	}
}
