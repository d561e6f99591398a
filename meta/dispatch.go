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
	// maxUnapplied is how many entries a lone voter may have on disk and not applied.
	maxUnapplied = 32
	// batchDelay is how long Txs that nobody waits for may gather in an entry, and privateBatchDelay those that nobody is to hear of either. For as
	// long a lone voter leaves such entries to be applied together, up to maxDeferred.
	batchDelay        = 2 * time.Millisecond
	privateBatchDelay = 10 * time.Millisecond
	maxDeferred       = maxUnapplied / 2
)

// need is what somebody waits for of an entry.
type need uint8

const (
	needNothing need = iota
	needDurable      // it may wait for other writers, see gathering
	needApplied      // at once
)

// addWaiterLocked takes note of who waits for an entry, if there is one, and sends off what can be sent. p is locked.
func (p *proposer) addWaiterLocked(e *entry, n need) {
	switch {
	case e == nil:
	case n == needDurable:
		e.waiters++
	case n == needApplied:
		e.urgent = true
	}
	p.dispatchLocked()
}

// canSendLocked tells whether another entry may go into the log. A lone voter's log takes one at a time, so that
// all that comes while it writes is in the next one; it applies them behind that. p is locked.
func (p *proposer) canSendLocked() bool {
	if !p.n.log.SoleVoter() {
		return len(p.inFlight) < maxInFlight
	}
	n := len(p.inFlight)
	return (n == 0 || p.inFlight[n-1].written && n < maxUnapplied) && !p.n.log.DirectWritesPaused()
}

// dispatchLocked does what is due: it tells raft of entries, and sends others into the log while there is room. p is locked.
func (p *proposer) dispatchLocked() {
	now := time.Now()
	if len(p.deferred) > 0 && !p.scheduleLocked(now, p.applyDelayLocked(now)) {
		p.appendDeferredLocked()
	}
	for len(p.queue) > 0 && p.canSendLocked() {
		e := p.queue[0]
		if p.scheduleLocked(now, p.batchDelayLocked(e, now)) {
			return
		}
		p.queue = p.queue[1:]
		p.inFlight = append(p.inFlight, e)
		p.n.stats.entries.Add(1)
		e.sent, p.lastSize = now, min(e.size, maxEntry)
		if e.changesOnly || !p.n.log.SoleMember() && !p.n.opts.sendTxs {
			e.encodeAsChanges()
		}
		switch {
		case !p.n.log.SoleVoter():
			p.n.log.Append(e.data)
		case p.canWrite:
			p.toWrite = e
		default:
			go p.writeDirect(e, true)
		}
	}
}

// batchDelayLocked is for how long the next entry is to take more Txs. p is locked.
func (p *proposer) batchDelayLocked(e *entry, now time.Time) time.Duration {
	switch {
	case e.urgent || len(e.data) >= maxEntry:
		return 0
	case e.waiters > 0 || e.queuedInvocation:
		return p.group.remaining(max(e.waiters, 1), now)
	case !e.public:
		return e.created.Add(privateBatchDelay).Sub(now)
	}
	return max(e.created.Add(batchDelay).Sub(now), p.group.remaining(1, now))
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

// scheduleLocked tells whether there is time left for something, and sees to a dispatch when it is over. p is locked.
func (p *proposer) scheduleLocked(now time.Time, left time.Duration) bool {
	if at := now.Add(left); left > 0 && (p.due.IsZero() || at.Before(p.due)) {
		p.due = at
		p.timer.Reset(left)
	}
	return left > 0
}

// onTimer runs when something may be due.
func (p *proposer) onTimer() {
	p.Lock()
	p.due, p.canWrite = time.Time{}, true
	p.dispatchLocked()
	e := p.takeWriteLocked()
	p.Unlock()
	p.writeDirect(e, true)
}

// resume sends off what had to wait for the log.
func (p *proposer) resume() {
	p.Lock()
	defer p.Unlock()
	p.dispatchLocked()
}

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

// committedLocked takes note that those who waited for an entry go on. p is locked.
func (p *proposer) committedLocked(e *entry) {
	behind := 0
	for _, list := range [...][]*entry{p.inFlight, p.queue} {
		for _, o := range list {
			if o.number > e.number {
				behind += o.waiters
			}
		}
	}
	p.group.committed(e.waiters, behind, e.sent, time.Now())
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
