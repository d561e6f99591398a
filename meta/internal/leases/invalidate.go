package leases

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Pending is what must happen before a change may be acknowledged. The zero value waits for
// nothing.
type Pending struct {
	table     *Table
	acks      []ack
	deadline  time.Time
	oldLeases bool
}

type ack struct {
	holder *holder
	upTo   uint64
}

// Invalidate queues invalidations for every session but own that may have cached a changed item.
// The changes must already be visible to readers.
func (t *Table) Invalidate(own fs.SessionID, changes []fs.Change) (p Pending) {
	if t.active.Load() == 0 {
		return p
	}
	now := time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	p.table, p.deadline = t, now
	if len(changes) == 0 {
		// This may be a Tx that is replayed after a reconnect. It changes nothing, but must not be
		// acknowledged before the invalidations of its first attempt are confirmed.
		for _, h := range t.holders {
			if at, ok := h.awaitedBy[own]; ok && now.Before(h.leaseEnd) {
				p.await(h, at)
			}
		}
		return p
	}
	if len(t.unclaimed) > 0 {
		p.oldLeases = now.Before(t.oldLeasesEnd)
		if p.oldLeases {
			p.deadline = t.oldLeasesEnd
		} else if now.After(t.lockGraceEnd) {
			t.unclaimed = nil
			t.countLocked()
		}
	}
	for _, c := range changes {
		key := t.Key(c)
		t.recent[t.nextChange%uint64(len(t.recent))] = key
		t.nextChange++
		for _, h := range t.holders {
			if h.id == own {
				continue
			}
			if _, held := h.cached[key]; held || h.overflowed || h.openReads > 0 {
				delete(h.cached, key)
				h.enqueue(c)
				h.invalidated[key] = recall{h.next, h.leaseEnd}
				if !held && c.Parent != 0 {
					h.unknownName = h.next
				}
			}
			if r := h.invalidated[key]; r.after > h.confirmed && now.Before(r.until) {
				p.await(h, r.after)
				h.awaitedBy[own] = max(h.awaitedBy[own], r.after)
			}
		}
	}
	return p
}

// Unconfirmed returns a wait for all invalidations that have been queued so far.
func (t *Table) Unconfirmed() Pending {
	now := time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	p := Pending{table: t, deadline: now}
	for _, h := range t.holders {
		if h.confirmed < h.next && now.Before(h.leaseEnd) {
			p.await(h, h.next)
		}
	}
	return p
}

// IncludeOldLeases makes p wait for the leases of the previous leader, which may have committed a
// Tx and failed before its invalidations were confirmed.
func (t *Table) IncludeOldLeases(p *Pending) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.unclaimed) > 0 && time.Now().Before(t.oldLeasesEnd) {
		p.table, p.oldLeases = t, true
		if t.oldLeasesEnd.After(p.deadline) {
			p.deadline = t.oldLeasesEnd
		}
	}
}

// await adds the condition that a holder has confirmed all invalidations before upTo.
func (p *Pending) await(h *holder, upTo uint64) {
	if p.deadline.Before(h.leaseEnd) {
		p.deadline = h.leaseEnd
	}
	for i := range p.acks {
		if p.acks[i].holder == h {
			p.acks[i].upTo = max(p.acks[i].upTo, upTo)
			return
		}
	}
	p.acks = append(p.acks, ack{h, upTo})
}

// Wait blocks until every holder has confirmed its invalidations or its lease has expired, or until
// ctx ends.
func (p *Pending) Wait(ctx context.Context) {
	if len(p.acks) == 0 && !p.oldLeases {
		return
	}
	expired := time.NewTimer(time.Until(p.deadline))
	defer expired.Stop()
	for _, a := range p.acks {
		from := time.Now()
		more := p.waitFor(ctx, a, expired.C)
		p.table.mu.Lock()
		now := time.Now()
		a.holder.delays.add(now.Sub(from), now)
		p.table.mu.Unlock()
		if !more {
			return
		}
	}
	for p.oldLeases {
		p.table.mu.Lock()
		p.oldLeases = len(p.table.unclaimed) > 0
		p.table.mu.Unlock()
		poll := time.NewTimer(5 * time.Millisecond)
		select {
		case <-poll.C:
		case <-expired.C:
			return
		case <-ctx.Done():
			return
		}
	}
}

// waitFor waits for one holder's confirmation. It returns false if the deadline has passed or ctx
// has ended, so that the remaining holders need not be waited for.
func (p *Pending) waitFor(ctx context.Context, a ack, expired <-chan time.Time) bool {
	for {
		p.table.mu.Lock()
		progress, done := a.holder.progress, a.holder.confirmed >= a.upTo
		p.table.mu.Unlock()
		if done {
			return true
		}
		select {
		case <-progress:
		case <-a.holder.removed:
			p.table.mu.Lock()
			done := a.holder.confirmed >= a.upTo
			p.table.mu.Unlock()
			if !done { // the node has resigned, so no confirmation can arrive
				<-expired
				return false
			}
		case <-expired:
			return false
		case <-ctx.Done():
			return false
		}
	}
}
