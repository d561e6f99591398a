package sched

import (
	"maps"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
	"github.com/wakefs/wakefs/triggers/run/gate"
)

// This file is the table of waits. The end of a wait decides nothing: the invocation is picked
// again, and the caller judges it again.
//
//	it waits for                  until                          keeps its order keys
//	a saved version               Resume                         yes
//	a file                        Changed names what was read    no
//	another function's event      that ends; see stages.go       no
//	settling                      its time                       no
//	a retry, a server, a node     its time; see hasten.go        yes
//
// The times for settling and backoff are stored in the invocation. All else is only in memory, and
// a new leader finds it out again.

// A Wait is an entry of the table. It stays there until its invocation ends or waits again.
type Wait struct {
	wait.Reason
	Until  int64 // 0: no time ends it
	Outage Outage
	// Shortage is set if it waits for space.
	Shortage Shortage

	// The Queue carries these over from the invocation's earlier waits.
	Since   int64             // since when it has waited without an interruption
	Ran     bool              // the function has been called for it
	ForFile bool              // it has waited for a file
	Met     *gate.Obstacle    // the last file that its call was kept from, or nil
	Except  []fs.InvocationID // see Await
}

// needsAttention reports whether a person should learn of the wait if it lasts. A log may stay open
// for good. A wait for the cluster counts while it keeps being renewed.
func (w *Wait) needsAttention(now int64) bool {
	if w.Cause.OfCluster() {
		return now-w.Until < int64(time.Minute)
	}
	return w.Cause != "" && !w.Own
}

// Postpone enters a wait for picked invocations, which ends at w.Until. It also holds if they are
// read from the metadata again. The caller passes them to Finish as retries.
func (q *Queue) Postpone(call []fs.Invocation, w Wait, now int64) {
	for i := range call {
		q.enter(&call[i], w, now)
	}
}

// Park enters a wait for a picked invocation, which ends when one of the items in reads changes,
// from now on. The caller passes it to Finish as a retry. It then takes no room in its window.
func (q *Queue) Park(inv *fs.Invocation, w Wait, reads []fs.Pre, now int64) {
	w.ForFile = true
	q.enter(inv, w, now)
	q.stopAwaiting(inv.ID)
	q.awaited.Put(inv.ID, reads)
}

func (q *Queue) enter(inv *fs.Invocation, w Wait, now int64) {
	l := q.lane(inv.Trigger)
	last := q.WaitOf(inv)

	w.Since = now
	if last.needsAttention(now) {
		w.Since = last.Since
	}
	w.Ran = w.Ran || last.Ran
	w.ForFile = w.ForFile || last.ForFile
	w.Except = last.Except
	if w.Met == nil {
		w.Met = last.Met
	}
	if !w.isPostponed() { // the batch stays together
		w.Outage = last.Outage
		w.Outage.Cause = ""
	}

	l.waits[inv.ID] = &w
}

// WaitOf returns the latest wait of an unfinished invocation, which may be over. It is zero if
// there was none.
func (q *Queue) WaitOf(inv *fs.Invocation) Wait {
	if l := q.lanes[inv.Trigger]; l != nil && l.waits[inv.ID] != nil {
		return *l.waits[inv.ID]
	}
	return Wait{}
}

// ran reports whether the function was called for an invocation before.
func (q *Queue) ran(inv *fs.Invocation) bool { return inv.Retrying() || q.WaitOf(inv).Ran }

// Admit records that a picked invocation waits for no file any more.
func (q *Queue) Admit(inv *fs.Invocation) {
	q.stopAwaiting(inv.ID)
	w := q.lane(inv.Trigger).waits[inv.ID]
	if w != nil && w.Until == 0 {
		w.Reason = wait.Reason{}
	}
}

// Changed ends the waits that a change concerns, and reports whether there were any.
func (q *Queue) Changed(ch fs.Change) bool {
	ids := q.awaited.Take(ch)
	q.Wake(ids)
	return len(ids) > 0
}

// Wake ends the waits of invocations for files.
func (q *Queue) Wake(ids []fs.InvocationID) {
	for _, id := range ids {
		q.stopAwaiting(id)
		if inv := q.parked[id]; inv != nil {
			delete(q.parked, id)
			l := q.lane(inv.Trigger)
			l.woken = append(l.woken, inv)
		}
	}
}

// reconsider ends a lane's waits for files, since a new version may need other ones.
func (q *Queue) reconsider(l *lane) {
	for _, w := range l.waits {
		w.Met = nil
	}
	q.Wake(slices.Sorted(maps.Keys(l.waits)))
}

// takeWoken makes woken invocations ready, as far as the window has room.
func (q *Queue) takeWoken(l *lane, now int64) {
	for len(l.woken) > 0 && q.hasSpareRoom(l) { // or a backlog would starve them
		q.put(*l.woken[0], now, now)
		l.woken[0] = nil
		l.woken = l.woken[1:]
	}
}

// noteReturned records that an arrival has gone back to the queue, where later ones may overtake
// it.
func (l *lane) noteReturned(inv *fs.Invocation) {
	path := inv.Event.Path
	if inv.Event.Type == fs.EventArrive && inv.Event.Step == 0 && !slices.Contains(l.returned[path], inv.ID) {
		l.returned[path] = append(l.returned[path], inv.ID)
	}
}

// Overtaken returns the earlier arrivals of an invocation's path that have gone back to the queue.
func (q *Queue) Overtaken(inv *fs.Invocation) (ids []fs.InvocationID) {
	for _, id := range q.lane(inv.Trigger).returned[inv.Event.Path] {
		if id < inv.ID {
			ids = append(ids, id)
		}
	}
	return ids
}

// forget removes all traces of an invocation that has ended.
func (q *Queue) forget(l *lane, inv *fs.Invocation) {
	q.unload(l, inv)
	q.WakeWaitersOf(inv.Trigger, inv.Event.Path)
	delete(l.waits, inv.ID)
	delete(l.raised, inv.ID)
	delete(l.tried, inv.ID)
}

// unload removes all traces of an invocation, except for its wait.
func (q *Queue) unload(l *lane, inv *fs.Invocation) {
	q.yield(inv)
	q.stopAwaiting(inv.ID)
	delete(q.known, inv.ID)
	delete(l.stepping, inv.ID)
	l.leaveLine(inv)
	l.forgetReturned(inv)
}

func (l *lane) forgetReturned(inv *fs.Invocation) {
	path := inv.Event.Path
	rest := slices.DeleteFunc(l.returned[path], func(id fs.InvocationID) bool { return id == inv.ID })
	if len(rest) == 0 {
		delete(l.returned, path)
		return
	}
	l.returned[path] = rest
}

// sweepWaits forgets the waits of invocations that a reload has not found again.
func (q *Queue) sweepWaits(l *lane) {
	if !l.reloaded || l.skipped != 0 || l.aside.from != 0 {
		return
	}
	maps.DeleteFunc(l.waits, func(id fs.InvocationID, _ *Wait) bool { return !q.known[id] })
	maps.DeleteFunc(l.raised, func(id fs.InvocationID, _ priority) bool { return !q.known[id] })
	maps.DeleteFunc(l.tried, func(id fs.InvocationID, _ []TriedNode) bool { return !q.known[id] })
	l.reloaded = false
}

// Hold makes all invocations of a trigger wait: for a server until w.Until, or for a save until
// Resume. It does not shorten an earlier wait with the same cause.
func (q *Queue) Hold(trigger string, w Wait, now int64) {
	l := q.lane(trigger)
	if last, ok := l.holds[w.Cause]; ok && last.Until >= w.Until {
		return
	}
	w.Since = now
	l.holds[w.Cause] = w
}

// Resume ends what Hold has begun for a cause, for all triggers.
func (q *Queue) Resume(cause wait.Cause) {
	for _, l := range q.order {
		delete(l.holds, cause)
	}
}

// hold returns the wait of all of a lane's invocations, if there is one.
func (l *lane) hold(now int64) (w Wait, ok bool) {
	if w, ok := l.holds[wait.Save]; ok {
		return w, true
	}
	w = l.holds[wait.Server]
	return w, w.Until > now
}

// LongestWait returns the oldest wait of a trigger that needs attention if it lasts.
func (q *Queue) LongestWait(trigger string, now int64) (longest Wait, ok bool) {
	l := q.lanes[trigger]
	if l == nil {
		return longest, false
	}
	if len(l.items) > 0 {
		longest, ok = l.hold(now)
	}

	for id, entry := range l.waits {
		w := *entry
		w.Reason = q.reasonOf(id, entry)
		if !w.needsAttention(now) || !q.known[id] {
			continue
		}

		// A stage that is still at work needs nobody, and reports its own waits.
		if w.Cause == wait.Stage || w.Cause.OfStage() && !q.awaited.Has(id) {
			continue
		}
		if !ok || w.Since < longest.Since {
			longest, ok = w, true
		}
	}
	return longest, ok
}
