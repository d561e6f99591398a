package gc

import (
	"math/big"
	"slices"
	"sync"

	"github.com/wakefs/wakefs/fs"
)

// orphanTable tracks the orphans and the sessions that may have them open. An orphan may be deleted
// once every session that was alive when it lost its last name has since released it. Later
// sessions cannot open it.
//
// Each time an inode becomes an orphan it gets a new mark, which a session repeats when it releases
// it. A delayed release therefore never applies to a later orphaning of the same inode.
type orphanTable struct {
	mu      sync.Mutex
	orphans map[fs.Ino]*orphan
	ready   []fs.Ino // released by all sessions
	mark    uint64   // the mark of the newest orphan
	// order lists the orphans, oldest first, including some that have since been deleted. Each
	// session is offered them in this order, starting at its cursor.
	order   []fs.Orphan
	cursors map[fs.SessionID]int
	// sessions are those of the newest orphans, for the next ones to share.
	sessions []fs.SessionID
	// suspended has the time of each suspension; see suspended.go.
	suspended map[fs.SessionID]int64
}

// An orphan takes one bit for each session. A single silent session keeps all orphans in the table,
// and there may be millions of those and thousands of sessions.
type orphan struct {
	mark uint64
	// sessions were alive when the inode lost its last name. The slice is sorted, and shared with
	// other orphans.
	sessions []fs.SessionID
	released big.Int // bit i is set once sessions[i] has released the orphan
	holders  int     // the number of sessions that have not
}

// isHeldBy reports whether a session has yet to release the orphan.
func (n *orphan) isHeldBy(session fs.SessionID) bool {
	i, found := slices.BinarySearch(n.sessions, session)
	return found && n.released.Bit(i) == 0
}

// release removes a session from the holders, and reports whether it was one.
func (n *orphan) release(session fs.SessionID) bool {
	i, found := slices.BinarySearch(n.sessions, session)
	if !found || n.released.Bit(i) == 1 {
		return false
	}

	n.released.SetBit(&n.released, i, 1)
	n.holders--
	return true
}

// reset empties the table. Marks continue from seed, which exceeds those of the previous leader.
func (o *orphanTable) reset(seed uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.orphans, o.cursors = map[fs.Ino]*orphan{}, map[fs.SessionID]int{}
	o.ready, o.order = nil, nil
	o.suspended = map[fs.SessionID]int64{}
	o.mark = max(o.mark, seed)
}

// add registers new orphans, which any of the sessions may hold. It reports whether an orphan is
// ready for deletion.
func (o *orphanTable) add(inos []fs.Ino, sessions []fs.SessionID) (ready bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if sorted := slices.Sorted(slices.Values(sessions)); !slices.Equal(sorted, o.sessions) {
		o.sessions = sorted
	}

	for _, ino := range inos {
		if o.orphans[ino] != nil {
			if len(sessions) == 0 {
				continue
			}
			// It had a name again, as after an undo, so those who had released it may have opened
			// it.
			o.ready = slices.DeleteFunc(o.ready, func(i fs.Ino) bool { return i == ino })
		}
		o.mark++
		n := &orphan{mark: o.mark, sessions: o.sessions, holders: len(o.sessions)}
		o.orphans[ino] = n
		o.order = append(o.order, fs.Orphan{Ino: ino, Mark: n.mark})
		o.checkReadyLocked(ino, n)
	}
	return len(o.ready) > 0
}

// maxCandidates limits the orphans in one response to KeepAlive.
const maxCandidates = 4096

// release records that a session has released some orphans, and returns the next ones for it to
// check. A session that has been offered all orphans and releases none starts over with those that
// it still holds.
func (o *orphanTable) release(session fs.SessionID, released []fs.Orphan) (next []fs.Orphan, ready bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, r := range released {
		if n := o.orphans[r.Ino]; n != nil && n.mark == r.Mark && n.release(session) {
			o.checkReadyLocked(r.Ino, n)
		}
	}
	at := o.cursors[session]
	if at == len(o.order) && len(released) == 0 {
		at = 0
	}
	for ; at < len(o.order) && len(next) < maxCandidates; at++ {
		if a := o.order[at]; o.liveLocked(a) && o.orphans[a.Ino].isHeldBy(session) {
			next = append(next, a)
		}
	}
	o.cursors[session] = at
	return next, len(o.ready) > 0
}

// awaitsSessions reports whether some session has not been offered the newest orphan yet.
func (o *orphanTable) awaitsSessions() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	for at, a := range slices.Backward(o.order) {
		if o.liveLocked(a) {
			n := o.orphans[a.Ino]
			return slices.ContainsFunc(n.sessions, func(s fs.SessionID) bool {
				return n.isHeldBy(s) && o.cursors[s] <= at
			})
		}
	}
	return false
}

// sessionEnded releases all orphans on behalf of a session.
func (o *orphanTable) sessionEnded(session fs.SessionID) (ready bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.cursors, session)
	delete(o.suspended, session)
	for ino, n := range o.orphans {
		if n.release(session) {
			o.checkReadyLocked(ino, n)
		}
	}
	return len(o.ready) > 0
}

func (o *orphanTable) checkReadyLocked(ino fs.Ino, n *orphan) {
	if n.holders == 0 {
		o.ready = append(o.ready, ino)
	}
}

// take removes and returns the orphans that are ready. Some of them may have been linked again.
func (o *orphanTable) take() []fs.Ino {
	o.mu.Lock()
	defer o.mu.Unlock()
	out := o.ready
	o.ready = nil
	for _, ino := range out {
		delete(o.orphans, ino)
	}
	if len(o.order) > 2*len(o.orphans)+maxCandidates {
		o.compactLocked()
	}
	return out
}

func (o *orphanTable) liveLocked(a fs.Orphan) bool {
	n := o.orphans[a.Ino]
	return n != nil && n.mark == a.Mark
}

// compactLocked removes deleted orphans from order, and adjusts the cursors.
func (o *orphanTable) compactLocked() {
	kept := make([]fs.Orphan, 0, len(o.orphans))
	before := make([]int32, len(o.order)+1) // the number of live orphans before each index
	for i, a := range o.order {
		if o.liveLocked(a) {
			kept = append(kept, a)
		}
		before[i+1] = int32(len(kept))
	}
	for s, at := range o.cursors {
		o.cursors[s] = int(before[at])
	}
	o.order = kept
}
