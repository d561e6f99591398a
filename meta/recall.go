package meta

import (
	"context"
	"hash/maphash"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/kv"
)

// keepers knows which sessions may have kept what they read, so that a change by another one is acknowledged only when they have let go of it, or
// their lease is over. It is the leader's, in memory.
type keepers struct {
	now    func() time.Time
	seed   maphash.Seed
	active atomic.Int32 // sessions that keep

	mu           sync.Mutex
	holders      map[fs.SessionID]*holder
	recent       [256]uint64             // keys of what changed last: that at position p at p % len
	nextChange   uint64                  // position of the next
	unclaimed    map[fs.SessionID]string // names; they kept under the leader before, and have not come here yet
	oldLeasesEnd time.Time               // when that does not matter any more
	lockGraceEnd time.Time               // until then they may still say which locks they had
}

// holder is a session that keeps what it reads.
type holder struct {
	id          fs.SessionID
	cached      map[uint64]struct{} // what it may have kept, by key: see inode and entry
	invalidated map[uint64]uint64   // what it was told to forget and may not have yet, and the position behind that
	overflowed  bool                // it may have kept anything
	openReads   int                 // reads of which nobody knows yet what they tell: while there are any, it may keep anything
	leaseEnd    time.Time           // its lease: when it stops to use what it keeps, unless it asks before
	delays      delays              // of changes, for it

	awaitedBy map[fs.SessionID]uint64 // the position that a session's changes wait for, until done reaches it

	queue     []fs.Change   // changes from position done on; a response may be lost, so they stay
	next      uint64        // position behind queue
	confirmed uint64        // all before it is forgotten there
	queued    chan struct{} // closed when next grows; nil: no poll waits
	progress  chan struct{} // closed when done grows
	removed   chan struct{} // closed when it is not a keeper here any more
}

// maxTracked bounds what is known of a session. Mounts begin anew long before.
const maxTracked = 4 * fs.MostKept

func (k *keepers) init(now func() time.Time) {
	k.now, k.seed, k.holders = now, maphash.MakeSeed(), map[fs.SessionID]*holder{}
}

// Lead begins anew: those who kept things under the leader before, who answered nobody after since, have to come, or their time to end, before
// anything changes.
func (k *keepers) Lead(sessions []fs.SessionInfo, since time.Time) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.resignLocked()
	k.unclaimed, k.oldLeasesEnd = map[fs.SessionID]string{}, since.Add(fs.KeptFor)
	k.lockGraceEnd = time.Now().Add(lockGrace)
	for _, s := range sessions {
		if s.Keeps() {
			k.unclaimed[s.ID] = s.Name
		}
	}
	k.active.Store(int32(len(k.unclaimed))) // until the first change after that finds out
}

// Resign ends what is kept under this leader: who waits to be told of changes must ask the next one.
func (k *keepers) Resign() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.resignLocked()
}

func (k *keepers) resignLocked() {
	for _, s := range k.holders {
		close(s.removed)
	}
	k.holders, k.unclaimed = map[fs.SessionID]*holder{}, nil
	k.countLocked()
}

func (k *keepers) InodeKey(ino fs.Ino) uint64 { return uint64(ino) * 0x9e3779b97f4a7c15 }

func (k *keepers) DentryKey(dir fs.Ino, name string) uint64 {
	return maphash.String(k.seed, name) ^ k.InodeKey(dir)
}

// SessionOpened hears of a new session: one of the same mount is of an earlier life of it.
func (k *keepers) SessionOpened(name string) {
	if k.active.Load() == 0 {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	for id, n := range k.unclaimed {
		if n == name {
			delete(k.unclaimed, id)
		}
	}
	k.countLocked()
}

// SessionEnded forgets a session.
func (k *keepers) SessionEnded(id fs.SessionID) {
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.unclaimed, id)
	if s := k.holders[id]; s != nil {
		delete(k.holders, id)
		s.confirmed = s.next // it keeps nothing any more
		close(s.removed)
		k.countLocked()
	}
}

func (k *keepers) countLocked() { k.active.Store(int32(len(k.holders) + len(k.unclaimed))) }

// register takes in a session that has kept nothing yet.
func (k *keepers) register(id fs.SessionID) uint64 {
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.unclaimed, id)
	s := k.holders[id]
	if s == nil {
		s = &holder{id: id, awaitedBy: map[fs.SessionID]uint64{}, progress: make(chan struct{}), removed: make(chan struct{})}
		k.holders[id] = s
		k.countLocked()
	}
	s.cached, s.invalidated, s.overflowed, s.queue = map[uint64]struct{}{}, map[uint64]uint64{}, false, nil
	// The request may be a late one from a dead connection. A new position makes the live poll
	// begin anew too, since nothing that it has cached is tracked any more.
	s.advance()
	k.confirmLocked(s, s.next)
	return s.next
}

func (k *keepers) confirmLocked(s *holder, done uint64) {
	if done > s.confirmed {
		s.confirmed = done
		maps.DeleteFunc(s.invalidated, func(_, at uint64) bool { return at <= done })
		maps.DeleteFunc(s.awaitedBy, func(_ fs.SessionID, at uint64) bool { return at <= done })
		close(s.progress)
		s.progress = make(chan struct{})
	}
}

// Poll implements fs.Meta.Recalls. After a reconnect the poll of the dead connection may still be
// waiting beside the live one, so a response consumes nothing: only the next done does.
func (k *keepers) Poll(ctx context.Context, id fs.SessionID, done uint64) ([]fs.Change, uint64, error) {
	if done == 0 {
		return nil, k.register(id), nil
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	for s := k.holders[id]; s != nil && s == k.holders[id] && s.confirmed <= done && done <= s.next; {
		s.queue = s.queue[done-s.confirmed:]
		k.confirmLocked(s, done)
		if len(s.queue) > 0 {
			return slices.Clone(s.queue), s.next, nil
		}
		if s.queued == nil {
			s.queued = make(chan struct{})
		}
		news := s.queued
		s.queue = nil
		k.mu.Unlock()
		select {
		case <-news:
		case <-s.removed:
		case <-ctx.Done():
		}
		k.mu.Lock()
		if err := ctx.Err(); err != nil {
			return nil, done, fs.E("recalls", fs.KindOf(err), "", err)
		}
	}
	return []fs.Change{{}}, 0, nil // it has to begin anew
}

// Renew lets a session use what it keeps for a while, once it has forgotten all that it is told before a position. 0: it keeps nothing here.
func (k *keepers) Renew(id fs.SessionID) uint64 {
	k.mu.Lock()
	defer k.mu.Unlock()
	s := k.holders[id]
	if s == nil {
		return 0
	}
	s.leaseEnd = k.now().Add(fs.KeptFor)
	return s.next
}

// position is where the changes are that come from now on.
func (k *keepers) position() uint64 {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.nextChange
}

// trackIfUnchanged remembers that a session may keep some things that it read since a position. It returns false if one of them has changed meanwhile: whoever
// made that change did not know.
func (k *keepers) trackIfUnchanged(id fs.SessionID, since uint64, keys []uint64) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	s := k.holders[id]
	if s == nil {
		return true
	}
	if k.nextChange-since > uint64(len(k.recent)) {
		return false
	}
	for at := since; at < k.nextChange; at++ {
		if slices.Contains(keys, k.recent[at%uint64(len(k.recent))]) {
			return false
		}
	}
	k.trackLocked(s, keys)
	return true
}

// track remembers that a session may keep some things, whatever happens to them from now on.
func (k *keepers) track(id fs.SessionID, keys []uint64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if s := k.holders[id]; s != nil && len(keys) > 0 {
		k.trackLocked(s, keys)
	}
}

func (k *keepers) trackLocked(s *holder, keys []uint64) {
	s.leaseEnd = k.now().Add(fs.KeptFor) // of the answer too, without a lease
	if s.overflowed = s.overflowed || len(s.cached)+len(keys) > maxTracked; s.overflowed {
		return
	}
	for _, key := range keys {
		s.cached[key] = struct{}{}
	}
}

// TrackTx remembers that a session may keep what it is about to be answered to a Tx.
func (k *keepers) TrackTx(id fs.SessionID, tx *fs.Tx) {
	var keys []uint64
	inode := func(ino fs.Ino) { keys = append(keys, k.InodeKey(ino)) }
	for _, op := range tx.Ops {
		switch op := op.(type) {
		case *fs.Create:
			inode(op.Ino)
			keys = append(keys, k.DentryKey(op.Parent, op.Name))
		case *fs.Link:
			inode(op.Ino)
			keys = append(keys, k.DentryKey(op.Parent, op.Name))
		case *fs.Rename: // it has the inodes from before
			keys = append(keys, k.DentryKey(op.Parent, op.Name), k.DentryKey(op.NewParent, op.NewName))
		case *fs.SetAttr:
			inode(op.Ino)
		case *fs.SetXattr:
			inode(op.Ino)
		case *fs.Commit:
			inode(op.Ino)
		}
	}
	k.track(id, keys)
}

// trackAll says that a session may keep anything, until it is known what a read tells it: then done is called.
func (k *keepers) trackAll(id fs.SessionID) (done func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	s := k.holders[id]
	if s == nil {
		return func() {}
	}
	s.openReads++
	s.leaseEnd = k.now().Add(fs.KeptFor)
	return func() {
		k.mu.Lock()
		defer k.mu.Unlock()
		s.openReads--
	}
}

// lockGrace is how long sessions that a new leader does not know yet have to tell it of their locks.
const lockGrace = 2 * time.Second

// AwaitLockReclaim returns when nobody can have a lock any more that is not known here.
func (k *keepers) AwaitLockReclaim(ctx context.Context) error {
	for k.active.Load() > 0 {
		k.mu.Lock()
		wait := len(k.unclaimed) > 0 && k.now().Before(k.lockGraceEnd)
		k.mu.Unlock()
		if !wait {
			return nil
		}
		if err := fs.Sleep(ctx, 5*time.Millisecond); err != nil {
			return fs.E("lock", fs.KindInterrupted, "", err)
		}
	}
	return nil
}

// recalled is what has to come before a change is acknowledged.
type recalled struct {
	table     *keepers
	acks      []ack
	deadline  time.Time
	oldLeases bool
}

type ack struct {
	holder *holder
	upTo   uint64
}

// Invalidate asks all who may have kept what a session has changed to forget it. The change is visible to readers already.
func (k *keepers) Invalidate(own fs.SessionID, changes []fs.Change) (r recalled) {
	if k.active.Load() == 0 {
		return r
	}
	now := k.now()
	k.mu.Lock()
	defer k.mu.Unlock()
	r.table, r.deadline = k, now
	if len(changes) == 0 {
		// It may be a Tx that is sent again after a reconnect. That changes nothing, but must not
		// be acknowledged before the invalidations of its first attempt are.
		for _, s := range k.holders {
			if at, ok := s.awaitedBy[own]; ok && now.Before(s.leaseEnd) {
				r.await(s, at)
			}
		}
		return r
	}
	if len(k.unclaimed) > 0 {
		if r.oldLeases = now.Before(k.oldLeasesEnd); r.oldLeases {
			r.deadline = k.oldLeasesEnd
		} else if now.After(k.lockGraceEnd) {
			k.unclaimed = nil
			k.countLocked()
		}
	}
	for _, c := range changes {
		key := k.InodeKey(c.Ino)
		if c.Parent != 0 {
			key = k.DentryKey(c.Parent, c.Name)
		}
		k.recent[k.nextChange%uint64(len(k.recent))] = key
		k.nextChange++
		for _, s := range k.holders {
			if s.id == own {
				continue
			}
			if _, held := s.cached[key]; held || s.overflowed || s.openReads > 0 {
				delete(s.cached, key)
				s.enqueue(c)
				s.invalidated[key] = s.next
			}
			if at := s.invalidated[key]; at > s.confirmed && now.Before(s.leaseEnd) {
				r.await(s, at)
				s.awaitedBy[own] = max(s.awaitedBy[own], at)
			}
		}
	}
	return r
}

// IncludeOldLeases makes a Tx that is sent again wait for the leases of the former leader, which may
// have committed it and ended before its invalidations were confirmed.
func (k *keepers) IncludeOldLeases(r *recalled) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.unclaimed) > 0 && k.now().Before(k.oldLeasesEnd) {
		r.table, r.oldLeases, r.deadline = k, true, latest(r.deadline, k.oldLeasesEnd)
	}
}

// enqueue puts a change in line for a session.
func (s *holder) enqueue(c fs.Change) {
	s.queue = append(s.queue, c)
	s.advance()
}

// advance moves to the next position and wakes the polls.
func (s *holder) advance() {
	s.next++
	if s.queued != nil {
		close(s.queued)
		s.queued = nil
	}
}

// await adds that a session has to have forgotten all before a position.
func (r *recalled) await(s *holder, upTo uint64) {
	if r.deadline.Before(s.leaseEnd) {
		r.deadline = s.leaseEnd
	}
	for i := range r.acks {
		if r.acks[i].holder == s {
			r.acks[i].upTo = max(r.acks[i].upTo, upTo)
			return
		}
	}
	r.acks = append(r.acks, ack{s, upTo})
}

// Wait returns when all have forgotten it, or have had to.
func (r *recalled) Wait(ctx context.Context) {
	if len(r.acks) == 0 && !r.oldLeases {
		return
	}
	late := time.NewTimer(r.deadline.Sub(r.table.now()))
	defer late.Stop()
	for _, a := range r.acks {
		from := r.table.now()
		goOn := r.waitFor(ctx, a, late.C)
		r.table.mu.Lock()
		now := r.table.now()
		a.holder.delays.add(now.Sub(from), now)
		r.table.mu.Unlock()
		if !goOn {
			return
		}
	}
	for r.oldLeases {
		r.table.mu.Lock()
		r.oldLeases = len(r.table.unclaimed) > 0
		r.table.mu.Unlock()
		look := time.NewTimer(5 * time.Millisecond)
		select {
		case <-look.C:
		case <-late.C:
			return
		case <-ctx.Done():
			return
		}
	}
}

// waitFor returns when a session has forgotten it; false: nobody is to be waited for any more.
func (r *recalled) waitFor(ctx context.Context, a ack, late <-chan time.Time) bool {
	for {
		r.table.mu.Lock()
		settled, done := a.holder.progress, a.holder.confirmed >= a.upTo
		r.table.mu.Unlock()
		if done {
			return true
		}
		select {
		case <-settled:
		case <-a.holder.removed:
			r.table.mu.Lock()
			done := a.holder.confirmed >= a.upTo
			r.table.mu.Unlock()
			if !done { // this node leads no longer, so nobody can ask it here
				<-late
				return false
			}
		case <-late:
			return false
		case <-ctx.Done():
			return false
		}
	}
}

// readCached is read for a session that may keep the answer. keys are what the answer tells of.
func readCached[T any](ctx context.Context, b *service, f func(r kv.Reader) (T, error), keys func(*T) []uint64) (T, error) {
	k := &b.n.leases
	if !b.session().caching.Load() {
		return read(ctx, b, f)
	}
	id := b.session().id
	for range 2 {
		since := k.position()
		v, err := read(ctx, b, f)
		if k.trackIfUnchanged(id, since, keys(&v)) {
			return v, err
		}
	}
	defer k.trackAll(id)() // what it reads changes too fast
	v, err := read(ctx, b, f)
	k.track(id, keys(&v))
	return v, err
}
