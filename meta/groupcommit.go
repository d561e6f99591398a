package meta

import "time"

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
)

// groupCommit decides for how many writers an entry waits. An entry costs the same syncs and messages whatever is in it, and writers that come one after the
// other, as the kernel lets them into a directory, would each have one of their own however many they are.
//
// Those of the last entry and those who came while it was on its way are all that are known. The next one waits for three quarters of them, so that the others
// have work meanwhile. So one or two writers never wait, the number falls as soon as nobody comes during a commit, and at a steady
// rate to gather takes no longer than three commits. Guarded by Node.prop.
type groupCommit struct {
	want  int
	until time.Time // then it waits for nobody any more
}

// maxGroupDelay is the longest that an entry waits for more writers.
const maxGroupDelay = 10 * time.Millisecond

// committed takes note of an entry for which some waited, and of how many wait behind it.
func (g *groupCommit) committed(waiters, behind int, sent, now time.Time) {
	g.want = (waiters + behind) * 3 / 4
	g.until = now.Add(min(3*now.Sub(sent), maxGroupDelay))
}

// remaining is for how long an entry with so many waiters is to wait for more.
func (g *groupCommit) remaining(waiters int, now time.Time) time.Duration {
	if waiters >= g.want {
		return 0
	}
	return max(g.until.Sub(now), 0)
}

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
