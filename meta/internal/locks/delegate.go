package locks

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// A delegation lets a mount keep locks on a file that its programs have released. The table cannot
// tell those from the others. Table.mu guards the fields.
type delegation struct {
	id       fs.DelegationID
	seq      uint64    // of the last update
	until    time.Time // when the mount has stopped using it, unless it is renewed
	recalled time.Time // zero unless the mount must end it
}

const (
	// recallWithin is how long after a recall a request that must not block waits for the mount. The
	// kept locks then count as held.
	recallWithin = 1500 * time.Millisecond
	// contendedFor is how long after a conflict a file is not delegated, so that mounts that take
	// turns do not pay for a recall at each turn.
	contendedFor = 3 * time.Second
)

// keyedLock is a lock of either kind.
type keyedLock struct {
	key lockKey
	heldLock
}

// Delegate gives a session a delegation for a file on which it has just got a lock, or returns 0.
func (t *Table) Delegate(session fs.SessionID, ino fs.Ino) fs.DelegationID {
	t.mu.Lock()
	defer t.mu.Unlock()
	m := t.marks[ino][session]
	if m == nil {
		return 0
	}
	if m.delegation != nil { // the mount would not ask if it knew of that one
		t.recallLocked(m)
		return 0
	}
	if !t.mayKeepLocked(m) {
		return 0
	}
	m.delegation = &delegation{id: fs.DelegationID(rand.Uint64() | 1), until: time.Now().Add(fs.DelegationTTL)}
	return m.delegation.id
}

// mayKeepLocked reports whether a mark's session may get or renew a delegation.
func (t *Table) mayKeepLocked(m *mark) bool {
	if !m.reclaims || m.lost || m.inherited || t.suspended[m.session] {
		return false
	}
	for _, key := range m.keys() {
		if f := t.files[key]; f != nil && len(f.waiters) > 0 {
			return false
		}
	}
	return time.Since(t.contended[m.ino]) >= contendedFor
}

// Update applies one update of fs.Delegator.UpdateDelegations.
func (t *Table) Update(ctx context.Context, session fs.SessionID, u *fs.DelegationUpdate) (renewed bool, err error) {
	held, err := keyedLocks(session, u.Ino, u.Held)
	if err != nil {
		return false, err
	}
	wanted, err := keyedLocks(session, u.Ino, u.Wanted)
	if err != nil {
		return false, err
	}
	err = t.repeat(func() error {
		m := t.marks[u.Ino][session]
		switch {
		case m == nil || m.delegation == nil || m.delegation.id != u.ID:
			return nil
		case t.suspended[session] || u.Seq < m.delegation.seq:
			return fs.E("update delegation", fs.KindUnavailable, "", nil)
		case m.storing:
			return t.awaitChangeLocked(ctx)
		}
		m.delegation.seq = u.Seq
		switch {
		case u.Unused && m.lost:
			t.releaseMarkedLocked(m)
		case u.Unused:
			t.endDelegationLocked(m)
		case !t.mayRenewLocked(m, wanted):
			return t.takeBackLocked(m, held)
		default:
			if err := t.renewLocked(ctx, m, held, wanted); err != nil {
				return err
			}
			renewed = true
		}
		return nil
	})
	return renewed, err
}

func keyedLocks(session fs.SessionID, ino fs.Ino, list []fs.Lock) ([]keyedLock, error) {
	var all []keyedLock
	for _, l := range list {
		key, h, err := lockRequest("update delegation", session, l)
		if err != nil {
			return nil, err
		}
		if l.Ino != ino || l.Type == fs.Unlock {
			return nil, fs.Errorf("update delegation", fs.KindInvalid, "", "not a lock on inode %d: %+v", ino, l)
		}
		all = append(all, keyedLock{key, h})
	}
	return all, nil
}

// mayRenewLocked reports whether all wanted locks can be granted without regard to any other owner.
func (t *Table) mayRenewLocked(m *mark, wanted []keyedLock) bool {
	if len(wanted) == 0 || !m.delegation.recalled.IsZero() || !t.mayKeepLocked(m) {
		return false
	}
	for _, w := range wanted {
		if _, blocked := t.files[w.key].conflict(w.heldLock, nil); blocked {
			return false
		}
		for _, other := range t.marks[m.ino] {
			if other.inherited && other.cover.clashes(&w.heldLock) {
				return false
			}
		}
	}
	return true
}

func (t *Table) renewLocked(ctx context.Context, m *mark, held, wanted []keyedLock) error {
	for _, w := range wanted {
		if err := t.markLocked(ctx, m.ino, w.heldLock); err != nil {
			return err
		}
	}
	t.replaceLocked(m, held, wanted)
	m.delegation.until = time.Now().Add(fs.DelegationTTL)
	return nil
}

// takeBackLocked ends a delegation, and releases all of its session's locks but those that programs
// hold. A fence is lifted if the session has lost none of those.
func (t *Table) takeBackLocked(m *mark, held []keyedLock) error {
	fenced := m.lost
	missing := func(l keyedLock) bool { return !t.files[l.key].has(l.heldLock) }
	if fenced && slices.ContainsFunc(held, missing) {
		t.releaseMarkedLocked(m)
		return nil
	}
	m.lost = false
	m.idle = max(m.idle, 1) // the mark has outlasted the last request of a program already
	t.endDelegationLocked(m)
	t.replaceLocked(m, held, nil)
	if fenced {
		return t.storeLocked([]*mark{m}, nil)
	}
	return nil
}

// has reports whether l's owner holds all of l, with that type or a stronger one. f may be nil.
func (f *fileLocks) has(l heldLock) bool {
	if f == nil {
		return false
	}
	for _, h := range f.held {
		if h.lockOwner != l.lockOwner || h.typ < l.typ || h.start > l.start || h.end < l.start {
			continue
		}
		if h.end >= l.end {
			return true
		}
		l.start = h.end + 1
	}
	return false
}

// replaceLocked reduces a session's locks on a file to what held says, and adds wanted.
func (t *Table) replaceLocked(m *mark, held, wanted []keyedLock) {
	for _, key := range m.keys() {
		f := t.files[key]
		if f == nil {
			f = &fileLocks{}
			t.files[key] = f
		}
		var parts []heldLock
		for _, l := range held {
			if l.key == key {
				parts = append(parts, f.partsOf(l.heldLock)...)
			}
		}
		for _, l := range wanted {
			if l.key == key {
				parts = append(parts, l.heldLock)
			}
		}
		f.replace(m.session, parts)
		t.grantLocked(key, f)
	}
}

// partsOf returns as much of l as its owner holds.
func (f *fileLocks) partsOf(l heldLock) (parts []heldLock) {
	for _, h := range f.held {
		if h.lockOwner == l.lockOwner && h.start <= l.end && l.start <= h.end {
			parts = append(parts, l.common(h, min(h.typ, l.typ)))
		}
	}
	return parts
}

// common returns a lock like h, of the given type, on the range that h has in common with other.
func (h heldLock) common(other heldLock, typ fs.LockType) heldLock {
	h.typ = typ
	h.start = max(h.start, other.start)
	h.end = min(h.end, other.end)
	return h
}

// replace sets all locks of a session. Where the parts overlap, the stronger counts.
func (f *fileLocks) replace(session fs.SessionID, parts []heldLock) {
	slices.SortStableFunc(parts, func(a, b heldLock) int { return cmp.Compare(a.typ, b.typ) })
	var own fileLocks
	for _, l := range parts {
		own.put(l)
	}
	f.held = slices.DeleteFunc(f.held, func(h heldLock) bool { return h.session == session })
	f.held = append(f.held, own.held...)
	slices.SortStableFunc(f.held, func(a, b heldLock) int { return cmp.Compare(a.start, b.start) })
	for o := range f.closing {
		if !slices.ContainsFunc(f.held, func(h heldLock) bool { return h.lockOwner == o }) {
			f.endClosing(o)
		}
	}
}

// takeConflictsLocked takes from a fenced session only what blocks want, since its programs may
// hold none of that.
func (t *Table) takeConflictsLocked(m *mark, key lockKey, want heldLock) {
	f := t.files[key]
	if f == nil {
		return
	}
	left := fs.Unlock
	if want.typ == fs.LockRead {
		left = fs.LockRead
	}
	for _, h := range slices.Clone(f.held) {
		if h.session == m.session && h.excludes(&want) {
			f.put(h.common(want, left))
		}
	}
	t.grantLocked(key, f)
}

// awaitRecallsLocked recalls the delegations under which a lock that conflicts with want may be
// kept, and waits until one has ended. It returns nil if the table can decide the request.
func (t *Table) awaitRecallsLocked(ctx context.Context, key lockKey, want heldLock, blocks bool) error {
	f := t.files[key]
	if f == nil || want.typ == fs.Unlock {
		return nil
	}
	var wait time.Duration
	for i := range f.held {
		h := &f.held[i]
		if !h.excludes(&want) {
			continue
		}
		t.contended[key.ino] = time.Now()
		m := t.marks[key.ino][h.session]
		if m == nil || m.delegation == nil || t.suspended[m.session] {
			continue
		}
		t.recallLocked(m)
		wait = max(wait, recallWithin-time.Since(m.delegation.recalled))
		if blocks { // in the queue, it could be taken for part of a deadlock
			wait = recallWithin
		}
	}
	if wait <= 0 {
		return nil
	}
	return t.awaitChangeWithinLocked(ctx, wait)
}

// recalls holds what one session must give back. Table.mu guards it.
type recalls struct {
	marks map[fs.Ino]*mark
	news  chan struct{} // closed when the session's polls must return
}

func (t *Table) recallsLocked(session fs.SessionID) *recalls {
	if t.recalls[session] == nil {
		t.recalls[session] = &recalls{marks: map[fs.Ino]*mark{}, news: make(chan struct{})}
	}
	return t.recalls[session]
}

// dropRecallsLocked ends the polls of a session that has ended, or whose leader has.
func (t *Table) dropRecallsLocked(session fs.SessionID) {
	if r := t.recalls[session]; r != nil {
		close(r.news)
		delete(t.recalls, session)
	}
}

func (t *Table) recallLocked(m *mark) {
	if !m.delegation.recalled.IsZero() {
		return
	}
	m.delegation.recalled = time.Now()
	r := t.recallsLocked(m.session)
	r.marks[m.ino] = m
	close(r.news)
	r.news = make(chan struct{})
}

// endDelegationLocked ends a mark's delegation, if it has one.
func (t *Table) endDelegationLocked(m *mark) {
	if m.delegation != nil && !m.delegation.recalled.IsZero() {
		delete(t.recalls[m.session].marks, m.ino)
		t.notifyLocked()
	}
	m.delegation = nil
}

// Recalled implements fs.Delegator.RecalledDelegations.
func (t *Table) Recalled(ctx context.Context, session fs.SessionID, all bool) (list []fs.Delegation, err error) {
	waited := false
	err = t.repeat(func() error {
		if all {
			for m := range t.marksOfLocked(session) {
				if m.delegation != nil {
					t.recallLocked(m)
				}
			}
		}
		if r := t.recalls[session]; r != nil {
			for ino, m := range r.marks {
				list = append(list, fs.Delegation{Ino: ino, ID: m.delegation.id})
			}
		}
		if all || waited || len(list) > 0 {
			return nil
		}
		waited = true
		news := t.recallsLocked(session).news
		t.mu.Unlock()
		defer t.mu.Lock()
		select {
		case <-news:
			return errStartOver
		case <-ctx.Done():
			return fs.E("await recalls", fs.KindOf(ctx.Err()), "", ctx.Err())
		}
	})
	return list, err
}
