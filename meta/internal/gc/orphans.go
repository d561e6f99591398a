package gc

import (
	"slices"
	"sync"

	"github.com/wakefs/wakefs/fs"
)

// orphanTable knows the inodes without a name, and who may still hold them open. An orphan may be
// deleted when every session that lived when it lost its name has said, since, that it does
// not hold it; later sessions can't get at it.
//
// Each loss of a last name has a mark of its own, which questions carry and answers repeat: a late answer is
// one to its own question, whatever was asked since.
type orphanTable struct {
	mu      sync.Mutex
	orphans map[fs.Ino]*orphan
	ready   []fs.Ino // to be deleted
	mark    uint64   // of the newest orphan
	// order is all orphans in the order in which they came, and some that are gone since. Each session is asked about them in that
	// order, from its place on.
	order   []fs.Orphan
	cursors map[fs.SessionID]int
}

type orphan struct {
	mark uint64
	// holders are the sessions that have not let go of it.
	holders []fs.SessionID
}

// release takes a session from those waited for and tells whether it was one.
func (n *orphan) release(session fs.SessionID) bool {
	i := slices.Index(n.holders, session)
	if i < 0 {
		return false
	}
	last := len(n.holders) - 1
	n.holders[i] = n.holders[last]
	n.holders = n.holders[:last]
	return true
}

// reset forgets all. Marks go on from seed, which is greater than those of the leader before.
func (o *orphanTable) reset(seed uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.orphans, o.cursors = map[fs.Ino]*orphan{}, map[fs.SessionID]int{}
	o.ready, o.order = nil, nil
	o.mark = max(o.mark, seed)
}

// add takes in new orphans. Sessions are those alive.
func (o *orphanTable) add(inos []fs.Ino, sessions []fs.SessionID) (ready bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, ino := range inos {
		if o.orphans[ino] != nil {
			continue
		}
		o.mark++
		n := &orphan{mark: o.mark, holders: slices.Clone(sessions)}
		o.orphans[ino] = n
		o.order = append(o.order, fs.Orphan{Ino: ino, Mark: n.mark})
		o.checkReadyLocked(ino, n)
	}
	return len(o.ready) > 0
}

// maxCandidates bounds what one answer of KeepAlive asks about.
const maxCandidates = 4096

// release takes a session's word that it has let go of orphans it was asked about, and returns those to ask about next. Who
// has let go of nothing and was asked about all is asked anew, about what it still held the last time.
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
		if a := o.order[at]; o.liveLocked(a) && slices.Contains(o.orphans[a.Ino].holders, session) {
			next = append(next, a)
		}
	}
	o.cursors[session] = at
	return next, len(o.ready) > 0
}

// sessionEnded lets go of everything that a session held.
func (o *orphanTable) sessionEnded(session fs.SessionID) (ready bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.cursors, session)
	for ino, n := range o.orphans {
		if n.release(session) {
			o.checkReadyLocked(ino, n)
		}
	}
	return len(o.ready) > 0
}

func (o *orphanTable) checkReadyLocked(ino fs.Ino, n *orphan) {
	if len(n.holders) == 0 {
		o.ready = append(o.ready, ino)
	}
}

// take returns the orphans to delete and forgets them. Those that got a name meanwhile are among them.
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

// compactLocked drops the orphans that are gone from the order of questions. Every session keeps its place.
func (o *orphanTable) compactLocked() {
	kept := make([]fs.Orphan, 0, len(o.orphans))
	before := make([]int32, len(o.order)+1) // how many are kept of those before each place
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
