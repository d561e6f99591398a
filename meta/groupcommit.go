package meta

import (
	"slices"
	"time"
)

// This file decides when a queued entry is dispatched to the log, and which goroutine writes it.

const (
	// maxInFlight limits the entries in flight with several voters: one is being replicated while
	// the previous one is being applied.
	maxInFlight = 2
	// maxUnapplied limits the entries that a single voter has written but not applied.
	maxUnapplied = 32
	// batchDelay is how long an entry collects Txs if no caller waits for it. privateBatchDelay
	// applies instead if the entry concerns only the one mount that wrote it.
	batchDelay        = 2 * time.Millisecond
	privateBatchDelay = 10 * time.Millisecond
)

// groupCommit delays an entry so that concurrent writers share one fsync and one round of
// replication. Without it, writers that arrive one after another, as the kernel admits them to a
// directory, would each get an entry of their own.
//
// An entry waits for 3/4 of the writers seen during the previous commit, so that the rest have work
// meanwhile, for at most three commit latencies or maxGroupDelay. The target falls as soon as no
// writer arrives during a commit. Waiting for all known writers would hold a fast writer back
// beside slow ones.
//
// With several voters an entry costs more, and a follower syncs entries one after the other. So
// there two writers also wait for each other (pairing), and Txs that nobody waits for ride with a
// busy writer (streak).
//
// Measured gain: eight threads create 17 % more small files per second (bench step small-8).
//
// The proposer's lock guards it.
type groupCommit struct {
	want  int
	until time.Time // the deadline for waiting

	replicated bool // there are several voters
	pairing    pairing
	streak     streak
}

// maxGroupDelay is the longest that an entry waits for more writers.
const maxGroupDelay = 10 * time.Millisecond

// committed sets the target after a commit, from the entry's waiters and those queued behind it.
func (g *groupCommit) committed(waiters, behind int, sent, now time.Time) {
	waitedInVain := waiters < g.want && !sent.Before(g.until)
	g.want = (waiters + behind) * 3 / 4
	g.until = now.Add(min(3*now.Sub(sent), maxGroupDelay))
	if !g.replicated {
		g.streak = streak{}
		return
	}

	if g.pairing.committed(waiters, behind, waitedInVain) {
		g.want = 2
	}
	if waiters > 0 {
		g.streak.committed(sent, now, g.until)
	}
}

// pairing lets two writers share an entry. The kernel locks a directory until a create is
// committed, so however many programs write there, the leader sees two: one closes its file, and
// the next creates its own. Pairing backs off exponentially, or a slow writer would hold back a
// fast one.
//
// Measured gain: see "Fast paths" in bench/README.md.
type pairing struct {
	active bool // the next entry waits for a second writer
	seen   int  // writers during the previous commit
	misses int  // rises when an entry has waited in vain, and falls when it has not
	pause  int  // commits until the next try
}

// maxMisses limits the pause to 256 commits.
const maxMisses = 8

// committed reports whether the next entry should wait for a second writer, although group commit
// alone would not.
func (p *pairing) committed(waiters, behind int, waitedInVain bool) bool {
	switch {
	case p.pause > 0:
		p.pause--
	case p.active && waiters >= 2:
		p.misses = max(p.misses-1, 0)
	case p.active && waitedInVain:
		p.misses = min(p.misses+2, maxMisses)
		p.pause = 1 << p.misses
	}

	writers := waiters + behind
	p.active = p.pause == 0 && writers <= 2 && max(p.seen, writers) >= 2
	p.seen = writers
	return p.active
}

// A streak is a run of commits in which a writer has come back at once. An entry that nobody waits
// for, such as an arrival or a function's acknowledgement, would make that writer's next entry wait
// for two syncs, so it waits for the writer instead. The last event of a burst may therefore start
// up to maxGroupDelay later.
type streak struct {
	length   int
	released time.Time // when the writers of its last commit were released
	expected time.Time // until when a writer is expected back
}

// minStreak is more commits than a single file takes, so that its event is not delayed.
const minStreak = 8

func (s *streak) committed(sent, now, until time.Time) {
	if sent.Sub(s.released) > maxGroupDelay {
		s.length = 0
	}
	s.length++
	s.released = now
	if s.busy() {
		s.expected = until
	}
}

func (s *streak) busy() bool { return s.length >= minStreak }

// remaining returns how much longer an entry with this many waiters should wait for more.
func (g *groupCommit) remaining(waiters int, now time.Time) time.Duration {
	if waiters >= g.want {
		return 0
	}
	return max(g.until.Sub(now), 0)
}

// need is the stage of an entry that a caller waits for.
type need uint8

const (
	needNothing need = iota
	needDurable      // subject to group commit
	needApplied      // dispatched without delay
)

// addWaiterLocked registers a caller that waits for e, which may be nil, and dispatches what is
// due.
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

// canSendLocked reports whether another entry may be dispatched. A single voter writes one entry at
// a time, so that all Txs that arrive during the write share the next one. It does not wait for
// entries to be applied.
func (p *proposer) canSendLocked() bool {
	if !p.n.log.SoleVoter() {
		return len(p.inFlight) < maxInFlight
	}
	n := len(p.inFlight)
	return (n == 0 || p.inFlight[n-1].written && n < maxUnapplied) && !p.n.log.DirectWritesPaused()
}

// dispatchLocked sends queued entries to the log, as long as they are due and there is room.
func (p *proposer) dispatchLocked() {
	now := time.Now()
	for len(p.queue) > 0 && p.canSendLocked() {
		e := p.queue[0]
		if p.scheduleLocked(now, p.batchDelayLocked(e, now)) {
			return
		}
		p.queue = p.queue[1:]
		if !p.due.IsZero() && p.timer.Stop() { // it was for this entry, and would wake a thread
			p.due = time.Time{}
		}
		p.inFlight = append(p.inFlight, e)
		p.n.stats.entries.Add(1)
		e.sent = now
		if e.cost > 0 {
			p.n.pausePlacerFor(e)
		}
		e.encode()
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

// pausePlacerFor pauses the placer until a large entry is applied or lost. On a slow link that can
// take minutes, during which the servers wait for the responses to their reports.
func (n *Node) pausePlacerFor(e *entry) {
	began := n.placer.Pause()
	go func() {
		<-e.done
		n.placer.Resume(began)
	}()
}

// batchDelayLocked returns how much longer an entry should collect Txs.
func (p *proposer) batchDelayLocked(e *entry, now time.Time) time.Duration {
	switch {
	case e.urgent || e.isFull() || len(p.queue) > 1:
		return 0
	case e.waiters == 0 && p.group.streak.busy() && p.hasAwaitedEntryLocked():
		return maxGroupDelay
	case e.waiters == 0 && now.Before(p.group.streak.expected):
		return max(p.group.streak.expected.Sub(now), p.group.remaining(1, now))
	case e.waiters > 0 || e.queuedInvocation:
		return p.group.remaining(max(e.waiters, 1), now)
	case !e.public:
		return e.created.Add(privateBatchDelay).Sub(now)
	}
	return max(e.created.Add(batchDelay).Sub(now), p.group.remaining(1, now))
}

// hasAwaitedEntryLocked reports whether a writer waits for an entry in flight.
func (p *proposer) hasAwaitedEntryLocked() bool {
	return slices.ContainsFunc(p.inFlight, func(e *entry) bool { return e.waiters > 0 && !e.written })
}

// scheduleLocked reports whether any time is left. If so, it arms the timer to dispatch when it is
// up.
func (p *proposer) scheduleLocked(now time.Time, left time.Duration) bool {
	if at := now.Add(left); left > 0 && (p.due.IsZero() || at.Before(p.due)) {
		p.due = at
		p.timer.Reset(left)
	}
	return left > 0
}

// onTimer dispatches the entries that have become due.
func (p *proposer) onTimer() {
	p.Lock()
	p.due, p.canWrite = time.Time{}, true
	p.dispatchLocked()
	e := p.takeWriteLocked()
	p.Unlock()
	p.writeDirect(e, true)
}

// committedLocked updates the group commit after an entry's waiters have been released.
func (p *proposer) committedLocked(e *entry) {
	behind := 0
	for _, list := range [...][]*entry{p.inFlight, p.queue} {
		for _, o := range list {
			if o.number > e.number {
				behind += o.waiters
			}
		}
	}
	p.group.replicated = !p.n.log.SoleVoter()
	p.group.committed(e.waiters, behind, e.sent, time.Now())
}
