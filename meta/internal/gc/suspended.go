package gc

import (
	"maps"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// A suspended mount may return with files open, but cannot say which. It stays a holder of orphans,
// and the leader releases them on its behalf.

// Suspend makes a session a holder of new orphans although it is not live, until Resume or
// SessionEnded. since is in ns.
func (r *Reaper) Suspend(id fs.SessionID, since int64) {
	o := &r.orphans
	o.mu.Lock()
	defer o.mu.Unlock()
	o.suspended[id] = since
}

// Resume ends Suspend. The function that Add is given must already return the session again.
func (r *Reaper) Resume(id fs.SessionID) {
	r.listing.Lock()
	defer r.listing.Unlock()

	o := &r.orphans
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.suspended, id)
	delete(o.cursors, id)
}

// Suspended returns the arguments of the calls of Suspend that are in effect.
func (r *Reaper) Suspended() map[fs.SessionID]int64 {
	o := &r.orphans
	o.mu.Lock()
	defer o.mu.Unlock()
	return maps.Clone(o.suspended)
}

// withSuspended returns the live sessions and the suspended ones, each once.
func (r *Reaper) withSuspended(live []fs.SessionID) []fs.SessionID {
	all := slices.AppendSeq(slices.Clone(live), maps.Keys(r.Suspended()))
	slices.Sort(all)
	return slices.Compact(all)
}

// ReleaseForSuspended calls keep with each orphan that a suspended session holds, oldest first.
// Those sessions release it unless keep returns true.
func (r *Reaper) ReleaseForSuspended(keep func(fs.Ino) (bool, error)) error {
	for _, orphan := range r.orphans.offerToSuspended() {
		kept, err := keep(orphan.Ino)
		if err != nil {
			return err
		}
		if !kept {
			r.orphans.releaseForSuspended(orphan)
		}
	}

	r.Kick()
	return nil
}

func (o *orphanTable) offerToSuspended() (held []fs.Orphan) {
	o.mu.Lock()
	defer o.mu.Unlock()
	sessions := slices.Collect(maps.Keys(o.suspended))
	for _, a := range o.order {
		if o.liveLocked(a) && slices.ContainsFunc(sessions, o.orphans[a.Ino].isHeldBy) {
			held = append(held, a)
		}
	}

	for _, id := range sessions {
		o.cursors[id] = len(o.order)
	}
	return held
}

func (o *orphanTable) releaseForSuspended(a fs.Orphan) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.liveLocked(a) {
		return
	}

	n := o.orphans[a.Ino]
	for id := range o.suspended {
		if n.release(id) {
			o.checkReadyLocked(a.Ino, n)
		}
	}
}
