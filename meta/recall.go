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
	now   func() time.Time
	seed  maphash.Seed
	count atomic.Int32 // sessions that keep

	mu      sync.Mutex
	by      map[fs.SessionID]*keeper
	recent  [256]uint64             // keys of what changed last: that at position p at p % len
	changes uint64                  // position of the next
	missing map[fs.SessionID]string // names; they kept under the leader before, and have not come here yet
	until   time.Time               // when that does not matter any more
	locks   time.Time               // until then they may still say which locks they had
}

// keeper is a session that keeps what it reads.
type keeper struct {
	id    fs.SessionID
	held  map[uint64]struct{} // what it may have kept, by key: see inode and entry
	told  map[uint64]uint64   // what it was told to forget and may not have yet, and the position behind that
	all   bool                // it may have kept anything
	reads int                 // reads of which nobody knows yet what they tell: while there are any, it may keep anything
	until time.Time           // its lease: when it stops to use what it keeps, unless it asks before
	waits waits               // of changes, for it

	askedBy map[fs.SessionID]uint64 // the position that a session's changes wait for, until done reaches it

	queue   []fs.Change   // changes from position done on; a response may be lost, so they stay
	next    uint64        // position behind queue
	done    uint64        // all before it is forgotten there
	news    chan struct{} // closed when next grows; nil: no poll waits
	settled chan struct{} // closed when done grows
	over    chan struct{} // closed when it is not a keeper here any more
}

// mostHeld bounds what is known of a session. Mounts begin anew long before.
const mostHeld = 4 * fs.MostKept

func (k *keepers) init(now func() time.Time) {
	k.now, k.seed, k.by = now, maphash.MakeSeed(), map[fs.SessionID]*keeper{}
}

// lead begins anew: those who kept things under the leader before, who answered nobody after since, have to come, or their time to end, before
// anything changes.
func (k *keepers) lead(sessions []fs.SessionInfo, since time.Time) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.resignLocked()
	k.missing, k.until = map[fs.SessionID]string{}, since.Add(fs.KeptFor)
	k.locks = time.Now().Add(lockGrace)
	for _, s := range sessions {
		if s.Keeps() {
			k.missing[s.ID] = s.Name
		}
	}
	k.count.Store(int32(len(k.missing))) // until the first change after that finds out
}

// resign ends what is kept under this leader: who waits to be told of changes must ask the next one.
func (k *keepers) resign() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.resignLocked()
}

func (k *keepers) resignLocked() {
	for _, s := range k.by {
		close(s.over)
	}
	k.by, k.missing = map[fs.SessionID]*keeper{}, nil
	k.countLocked()
}

func (k *keepers) inode(ino fs.Ino) uint64 { return uint64(ino) * 0x9e3779b97f4a7c15 }

func (k *keepers) entry(dir fs.Ino, name string) uint64 {
	return maphash.String(k.seed, name) ^ k.inode(dir)
}

// opened hears of a new session: one of the same mount is of an earlier life of it.
func (k *keepers) opened(name string) {
	if k.count.Load() == 0 {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	for id, n := range k.missing {
		if n == name {
			delete(k.missing, id)
		}
	}
	k.countLocked()
}

// end forgets a session.
func (k *keepers) end(id fs.SessionID) {
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.missing, id)
	if s := k.by[id]; s != nil {
		delete(k.by, id)
		s.done = s.next // it keeps nothing any more
		close(s.over)
		k.countLocked()
	}
}

func (k *keepers) countLocked() { k.count.Store(int32(len(k.by) + len(k.missing))) }

// begin takes in a session that has kept nothing yet.
func (k *keepers) begin(id fs.SessionID) uint64 {
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.missing, id)
	s := k.by[id]
	if s == nil {
		s = &keeper{id: id, askedBy: map[fs.SessionID]uint64{}, settled: make(chan struct{}), over: make(chan struct{})}
		k.by[id] = s
		k.countLocked()
	}
	s.held, s.told, s.all, s.queue = map[uint64]struct{}{}, map[uint64]uint64{}, false, nil
	// The request may be a late one from a dead connection. A new position makes the live poll
	// begin anew too, since nothing that it has cached is tracked any more.
	s.advance()
	k.doneLocked(s, s.next)
	return s.next
}

func (k *keepers) doneLocked(s *keeper, done uint64) {
	if done > s.done {
		s.done = done
		maps.DeleteFunc(s.told, func(_, at uint64) bool { return at <= done })
		maps.DeleteFunc(s.askedBy, func(_ fs.SessionID, at uint64) bool { return at <= done })
		close(s.settled)
		s.settled = make(chan struct{})
	}
}

// read implements fs.Meta.Recalls. After a reconnect the poll of the dead connection may still be
// waiting beside the live one, so a response consumes nothing: only the next done does.
func (k *keepers) read(ctx context.Context, id fs.SessionID, done uint64) ([]fs.Change, uint64, error) {
	if done == 0 {
		return nil, k.begin(id), nil
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	for s := k.by[id]; s != nil && s == k.by[id] && s.done <= done && done <= s.next; {
		s.queue = s.queue[done-s.done:]
		k.doneLocked(s, done)
		if len(s.queue) > 0 {
			return slices.Clone(s.queue), s.next, nil
		}
		if s.news == nil {
			s.news = make(chan struct{})
		}
		news := s.news
		s.queue = nil
		k.mu.Unlock()
		select {
		case <-news:
		case <-s.over:
		case <-ctx.Done():
		}
		k.mu.Lock()
		if err := ctx.Err(); err != nil {
			return nil, done, fs.E("recalls", fs.KindOf(err), "", err)
		}
	}
	return []fs.Change{{}}, 0, nil // it has to begin anew
}

// lease lets a session use what it keeps for a while, once it has forgotten all that it is told before a position. 0: it keeps nothing here.
func (k *keepers) lease(id fs.SessionID) uint64 {
	k.mu.Lock()
	defer k.mu.Unlock()
	s := k.by[id]
	if s == nil {
		return 0
	}
	s.until = k.now().Add(fs.KeptFor)
	return s.next
}

// position is where the changes are that come from now on.
func (k *keepers) position() uint64 {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.changes
}

// note remembers that a session may keep some things that it read since a position. It returns false if one of them has changed meanwhile: whoever
// made that change did not know.
func (k *keepers) note(id fs.SessionID, since uint64, keys []uint64) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	s := k.by[id]
	if s == nil {
		return true
	}
	if k.changes-since > uint64(len(k.recent)) {
		return false
	}
	for at := since; at < k.changes; at++ {
		if slices.Contains(keys, k.recent[at%uint64(len(k.recent))]) {
			return false
		}
	}
	k.holdLocked(s, keys)
	return true
}

// hold remembers that a session may keep some things, whatever happens to them from now on.
func (k *keepers) hold(id fs.SessionID, keys []uint64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if s := k.by[id]; s != nil && len(keys) > 0 {
		k.holdLocked(s, keys)
	}
}

func (k *keepers) holdLocked(s *keeper, keys []uint64) {
	s.until = k.now().Add(fs.KeptFor) // of the answer too, without a lease
	if s.all = s.all || len(s.held)+len(keys) > mostHeld; s.all {
		return
	}
	for _, key := range keys {
		s.held[key] = struct{}{}
	}
}

// answering remembers that a session may keep what it is about to be answered to a Tx.
func (k *keepers) answering(id fs.SessionID, tx *fs.Tx) {
	var keys []uint64
	inode := func(ino fs.Ino) { keys = append(keys, k.inode(ino)) }
	for _, op := range tx.Ops {
		switch op := op.(type) {
		case *fs.Create:
			inode(op.Ino)
			keys = append(keys, k.entry(op.Parent, op.Name))
		case *fs.Link:
			inode(op.Ino)
			keys = append(keys, k.entry(op.Parent, op.Name))
		case *fs.Rename: // it has the inodes from before
			keys = append(keys, k.entry(op.Parent, op.Name), k.entry(op.NewParent, op.NewName))
		case *fs.SetAttr:
			inode(op.Ino)
		case *fs.SetXattr:
			inode(op.Ino)
		case *fs.Commit:
			inode(op.Ino)
		}
	}
	k.hold(id, keys)
}

// reading says that a session may keep anything, until it is known what a read tells it: then done is called.
func (k *keepers) reading(id fs.SessionID) (done func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	s := k.by[id]
	if s == nil {
		return func() {}
	}
	s.reads++
	s.until = k.now().Add(fs.KeptFor)
	return func() {
		k.mu.Lock()
		defer k.mu.Unlock()
		s.reads--
	}
}

// lockGrace is how long sessions that a new leader does not know yet have to tell it of their locks.
const lockGrace = 2 * time.Second

// locked returns when nobody can have a lock any more that is not known here.
func (k *keepers) locked(ctx context.Context) error {
	for k.count.Load() > 0 {
		k.mu.Lock()
		wait := len(k.missing) > 0 && k.now().Before(k.locks)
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
	k     *keepers
	asked []asked
	until time.Time
	grace bool
}

type asked struct {
	s    *keeper
	upTo uint64
}

// recall asks all who may have kept what a session has changed to forget it. The change is visible to readers already.
func (k *keepers) recall(own fs.SessionID, changes []fs.Change) (r recalled) {
	if k.count.Load() == 0 {
		return r
	}
	now := k.now()
	k.mu.Lock()
	defer k.mu.Unlock()
	r.k, r.until = k, now
	if len(changes) == 0 {
		// It may be a Tx that is sent again after a reconnect. That changes nothing, but must not
		// be acknowledged before the invalidations of its first attempt are.
		for _, s := range k.by {
			if at, ok := s.askedBy[own]; ok && now.Before(s.until) {
				r.ask(s, at)
			}
		}
		return r
	}
	if len(k.missing) > 0 {
		if r.grace = now.Before(k.until); r.grace {
			r.until = k.until
		} else if now.After(k.locks) {
			k.missing = nil
			k.countLocked()
		}
	}
	for _, c := range changes {
		key := k.inode(c.Ino)
		if c.Parent != 0 {
			key = k.entry(c.Parent, c.Name)
		}
		k.recent[k.changes%uint64(len(k.recent))] = key
		k.changes++
		for _, s := range k.by {
			if s.id == own {
				continue
			}
			if _, held := s.held[key]; held || s.all || s.reads > 0 {
				delete(s.held, key)
				s.tell(c)
				s.told[key] = s.next
			}
			if at := s.told[key]; at > s.done && now.Before(s.until) {
				r.ask(s, at)
				s.askedBy[own] = max(s.askedBy[own], at)
			}
		}
	}
	return r
}

// awaitOldLeases makes a Tx that is sent again wait for the leases of the former leader, which may
// have committed it and ended before its invalidations were confirmed.
func (k *keepers) awaitOldLeases(r *recalled) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.missing) > 0 && k.now().Before(k.until) {
		r.k, r.grace, r.until = k, true, latest(r.until, k.until)
	}
}

// tell puts a change in line for a session.
func (s *keeper) tell(c fs.Change) {
	s.queue = append(s.queue, c)
	s.advance()
}

// advance moves to the next position and wakes the polls.
func (s *keeper) advance() {
	s.next++
	if s.news != nil {
		close(s.news)
		s.news = nil
	}
}

// ask adds that a session has to have forgotten all before a position.
func (r *recalled) ask(s *keeper, upTo uint64) {
	if r.until.Before(s.until) {
		r.until = s.until
	}
	for i := range r.asked {
		if r.asked[i].s == s {
			r.asked[i].upTo = max(r.asked[i].upTo, upTo)
			return
		}
	}
	r.asked = append(r.asked, asked{s, upTo})
}

// wait returns when all have forgotten it, or have had to.
func (r *recalled) wait(ctx context.Context) {
	if len(r.asked) == 0 && !r.grace {
		return
	}
	late := time.NewTimer(r.until.Sub(r.k.now()))
	defer late.Stop()
	for _, a := range r.asked {
		from := r.k.now()
		goOn := r.waitFor(ctx, a, late.C)
		r.k.mu.Lock()
		now := r.k.now()
		a.s.waits.add(now.Sub(from), now)
		r.k.mu.Unlock()
		if !goOn {
			return
		}
	}
	for r.grace {
		r.k.mu.Lock()
		r.grace = len(r.k.missing) > 0
		r.k.mu.Unlock()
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
func (r *recalled) waitFor(ctx context.Context, a asked, late <-chan time.Time) bool {
	for {
		r.k.mu.Lock()
		settled, done := a.s.settled, a.s.done >= a.upTo
		r.k.mu.Unlock()
		if done {
			return true
		}
		select {
		case <-settled:
		case <-a.s.over:
			r.k.mu.Lock()
			done := a.s.done >= a.upTo
			r.k.mu.Unlock()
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

// kept is read for a session that may keep the answer. keys are what the answer tells of.
func kept[T any](ctx context.Context, b *bound, f func(r kv.Reader) (T, error), keys func(*T) []uint64) (T, error) {
	k := &b.n.keepers
	if !b.s().keeps.Load() {
		return read(ctx, b, f)
	}
	id := b.s().id
	for range 2 {
		since := k.position()
		v, err := read(ctx, b, f)
		if k.note(id, since, keys(&v)) {
			return v, err
		}
	}
	defer k.reading(id)() // what it reads changes too fast
	v, err := read(ctx, b, f)
	k.hold(id, keys(&v))
	return v, err
}
