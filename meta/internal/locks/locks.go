package locks

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Table holds the locks of all sessions. Its methods may be called concurrently.
type Table struct {
	mu    sync.Mutex
	cause error // why requests are refused; nil while this node leads
	files map[lockKey]*fileLocks
	// blocked indexes the waiting requests by owner, so that deadlock detection need not visit
	// every file.
	blocked map[lockOwner][]*lockWaiter

	host        Host // of this term
	marks       map[fs.Ino]map[fs.SessionID]*mark
	suspended   map[fs.SessionID]bool
	unreclaimed map[fs.SessionID]bool // sessions that have inherited marks
	changed     chan struct{}         // closed when marks or sessions change; nil if no request waits

	recalls   map[fs.SessionID]*recalls
	contended map[fs.Ino]time.Time // when a request last met a conflicting lock
}

// lockKey separates an inode's flock locks from its POSIX locks. The two kinds never conflict.
type lockKey struct {
	ino   fs.Ino
	flock bool
}

type lockOwner struct {
	session fs.SessionID
	owner   uint64
}

// heldLock is a granted range, both ends inclusive.
type heldLock struct {
	lockOwner
	typ        fs.LockType
	start, end int64
	pid        uint32
}

// fileLocks holds the locks of one file, sorted by start, and its waiters in order of arrival.
type fileLocks struct {
	held    []heldLock
	waiters []*lockWaiter
	closing map[lockOwner]*closing // owners in held that have announced a close
}

type lockWaiter struct {
	key     lockKey
	want    heldLock
	granted chan error // buffered
}

// New returns a table that refuses requests until Open is called.
func New() *Table {
	return &Table{
		cause:       fs.E("lock", fs.KindUnavailable, "", nil),
		files:       map[lockKey]*fileLocks{},
		blocked:     map[lockOwner][]*lockWaiter{},
		marks:       map[fs.Ino]map[fs.SessionID]*mark{},
		suspended:   map[fs.SessionID]bool{},
		unreclaimed: map[fs.SessionID]bool{},
		recalls:     map[fs.SessionID]*recalls{},
		contended:   map[fs.Ino]time.Time{},
	}
}

// errStartOver says that a request has waited for something else than its lock. The table was
// unlocked meanwhile, so all checks must be repeated.
var errStartOver = errors.New("start over")

// Set implements fs.Meta.Lock: it acquires or releases a lock for a session.
func (t *Table) Set(ctx context.Context, session fs.SessionID, l fs.Lock) error {
	if l.Type == fs.LockClosing {
		t.announceClose(lockKey{l.Ino, l.Flock}, lockOwner{session, l.Owner})
		return nil
	}
	if l.Type == fs.LockAcknowledge {
		return t.repeat(func() error { return t.acknowledgeLocked(ctx, session, l.Ino) })
	}
	key, want, err := lockRequest("lock", session, l)
	if err != nil {
		return err
	}
	if !l.Wait && !l.Again {
		if err := t.awaitReleases(ctx, key, want); err != nil {
			return err
		}
	}
	return t.repeat(func() error {
		if err := t.admitLocked(ctx, key, want, &l); err != nil {
			return err
		}
		return t.setLocked(ctx, key, want, l.Wait)
	})
}

// awaitReleases gives mounts time to release the locks that would make a request fail although
// their programs are done with them.
func (t *Table) awaitReleases(ctx context.Context, key lockKey, want heldLock) error {
	if err := t.repeat(func() error { return t.awaitRecallsLocked(ctx, key, want, false) }); err != nil {
		return err
	}
	return t.awaitClosing(ctx, key, want)
}

// repeat calls attempt with the table locked, until it returns something else than errStartOver.
func (t *Table) repeat(attempt func() error) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	for t.cause == nil {
		if err := attempt(); err != errStartOver {
			return err
		}
	}
	return t.cause
}

// admitLocked returns nil once the locks in memory are enough to decide a request.
func (t *Table) admitLocked(ctx context.Context, key lockKey, want heldLock, l *fs.Lock) error {
	if t.suspended[want.session] { // its next request resumes it
		return fs.E("lock", fs.KindUnavailable, "", nil)
	}
	if m := t.marks[key.ino][want.session]; m != nil && m.lost {
		return t.refuseLocked(m)
	}
	if want.typ == fs.Unlock {
		return nil
	}
	if !l.Again {
		if t.awaitsReclaimLocked(key.ino, want) {
			return t.awaitChangeLocked(ctx)
		}
		if err := t.awaitRecallsLocked(ctx, key, want, l.Wait); err != nil {
			return err
		}
		if victim := t.victimLocked(key, want); victim != nil {
			return t.revokeLocked(ctx, victim, key, want)
		}
	}
	return t.markLocked(ctx, key.ino, want)
}

// setLocked grants, refuses or queues a request. It unlocks mu while it waits.
func (t *Table) setLocked(ctx context.Context, key lockKey, want heldLock, wait bool) error {
	f := t.files[key]
	if f == nil {
		f = &fileLocks{}
		t.files[key] = f
	}
	if _, blocked := f.conflict(want, nil); !blocked {
		f.put(want)
		t.grantLocked(key, f) // an unlock or a downgrade may unblock waiters
		return nil
	}
	if !wait {
		return fs.E("lock", fs.KindWouldBlock, "", nil)
	}
	if !key.flock && t.deadlockLocked(key, want) {
		return fs.E("lock", fs.KindDeadlock, "", nil)
	}
	if key.flock { // flock(2) releases the old lock when a conversion has to wait
		f.put(heldLock{lockOwner: want.lockOwner, typ: fs.Unlock, start: want.start, end: want.end})
		t.grantLocked(key, f)
	}
	w := &lockWaiter{key: key, want: want, granted: make(chan error, 1)}
	f.waiters = append(f.waiters, w)
	t.blocked[want.lockOwner] = append(t.blocked[want.lockOwner], w)
	return t.awaitGrantLocked(ctx, w)
}

func (t *Table) awaitGrantLocked(ctx context.Context, w *lockWaiter) error {
	t.mu.Unlock()
	select {
	case err := <-w.granted:
		t.mu.Lock()
		return err
	case <-ctx.Done():
	}
	t.mu.Lock()
	select {
	case err := <-w.granted: // granted in the meantime
		return err
	default:
	}
	t.cancelWaiterLocked(w)
	return fs.E("lock", fs.KindInterrupted, "", ctx.Err())
}

// Test returns a lock that would block l, or one with type Unlock. The locks of suspended sessions
// would not block it.
func (t *Table) Test(ctx context.Context, session fs.SessionID, l fs.Lock) (fs.Lock, error) {
	key, want, err := lockRequest("test lock", session, l)
	if err != nil {
		return fs.Lock{}, err
	}
	if err := t.awaitReleases(ctx, key, want); err != nil {
		return fs.Lock{}, err
	}
	l.Type = fs.Unlock
	err = t.repeat(func() error {
		if t.awaitsReclaimLocked(key.ino, want) {
			return t.awaitChangeLocked(ctx)
		}
		if err := t.awaitRecallsLocked(ctx, key, want, false); err != nil {
			return err
		}
		if h, blocked := t.files[key].conflict(want, t.suspended); blocked {
			l = fs.Lock{Ino: l.Ino, Flock: l.Flock, Owner: h.owner, Type: h.typ, Start: h.start, End: h.end, PID: h.pid}
		}
		return nil
	})
	return l, err
}

// ReleaseSession releases the locks of a session that has ended, and fails its waiting requests.
func (t *Table) ReleaseSession(session fs.SessionID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.suspended, session)
	delete(t.unreclaimed, session)
	for m := range t.marksOfLocked(session) { // Sweep drops them
		m.inherited = false
		m.lost = false
		t.endDelegationLocked(m)
	}
	t.dropRecallsLocked(session)
	for key := range t.files {
		t.releaseLocked(key, session, fs.E("lock", fs.KindStale, "", nil))
	}
	t.notifyLocked()
}

// releaseLocked releases a session's locks on a file, and fails its waiting requests with cause.
func (t *Table) releaseLocked(key lockKey, session fs.SessionID, cause error) {
	f := t.files[key]
	if f == nil {
		return
	}
	t.failWaitersLocked(f, session, cause)
	f.held = slices.DeleteFunc(f.held, func(h heldLock) bool { return h.session == session })
	t.grantLocked(key, f)
}

func (t *Table) failWaitersLocked(f *fileLocks, session fs.SessionID, cause error) {
	for _, w := range slices.Clone(f.waiters) {
		if w.want.session == session {
			t.dropWaiterLocked(f, w)
			w.granted <- cause
		}
	}
}

// Reset releases all locks, and fails waiting and future requests with cause. It is called when the
// leadership changes.
func (t *Table) Reset(cause error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.cause = cause
	clear(t.suspended)
	for _, f := range t.files {
		for _, w := range f.waiters {
			w.granted <- cause
		}
	}
	clear(t.files)
	clear(t.blocked)
	clear(t.marks)
	clear(t.unreclaimed)
	clear(t.contended)
	for session := range t.recalls {
		t.dropRecallsLocked(session)
	}
	t.notifyLocked()
}

func lockRequest(op string, session fs.SessionID, l fs.Lock) (lockKey, heldLock, error) {
	h := heldLock{lockOwner: lockOwner{session, l.Owner}, typ: l.Type, start: l.Start, end: l.End, pid: l.PID}
	if l.Flock {
		h.start, h.end = 0, fs.MaxSize
	}
	if l.Type > fs.LockWrite || h.start < 0 || h.end < h.start {
		return lockKey{}, h, fs.Errorf(op, fs.KindInvalid, "", "invalid lock: type %d, bytes %d to %d",
			l.Type, l.Start, l.End)
	}
	return lockKey{l.Ino, l.Flock}, h, nil
}

// conflict finds another owner's lock that conflicts with want, except among the ignored sessions.
// f may be nil.
func (f *fileLocks) conflict(want heldLock, ignored map[fs.SessionID]bool) (heldLock, bool) {
	if f == nil || want.typ == fs.Unlock {
		return heldLock{}, false
	}
	for _, h := range f.held {
		if h.start > want.end {
			break
		}
		if h.excludes(&want) && !ignored[h.session] {
			return h, true
		}
	}
	return heldLock{}, false
}

func (h *heldLock) excludes(w *heldLock) bool {
	return h.lockOwner != w.lockOwner && h.clashes(w)
}

// clashes reports whether two locks would exclude each other if they had different owners.
func (h *heldLock) clashes(w *heldLock) bool {
	overlap := h.start <= w.end && w.start <= h.end
	return overlap && (h.typ == fs.LockWrite || w.typ == fs.LockWrite)
}

// put sets the owner's lock type for a range. The owner's existing locks there are trimmed or
// split, and adjacent locks of the same type are merged.
func (f *fileLocks) put(n heldLock) {
	f.endClosing(n.lockOwner)
	out := make([]heldLock, 0, len(f.held)+2)
	for _, h := range f.held {
		if h.lockOwner != n.lockOwner {
			out = append(out, h)
			continue
		}
		same := h.typ == n.typ
		overlaps := h.end >= n.start && h.start <= n.end
		adjacent := h.end < n.start && h.end+1 == n.start || h.start > n.end && n.end+1 == h.start
		mergeable := same && adjacent
		if !overlaps && !mergeable {
			out = append(out, h)
			continue
		}
		if same {
			n.start, n.end = min(n.start, h.start), max(n.end, h.end)
			continue
		}
		if h.start < n.start {
			left := h
			left.end = n.start - 1
			out = append(out, left)
		}
		if h.end > n.end {
			right := h
			right.start = n.end + 1
			out = append(out, right)
		}
	}
	if n.typ != fs.Unlock {
		out = append(out, n)
	}
	slices.SortStableFunc(out, func(a, b heldLock) int {
		switch {
		case a.start < b.start:
			return -1
		case a.start > b.start:
			return 1
		}
		return 0
	})
	f.held = out
}

// grantLocked grants the waiting requests that no longer conflict, oldest first, and removes a file
// that has no locks left.
func (t *Table) grantLocked(key lockKey, f *fileLocks) {
	for again := true; again; {
		again = false
		for _, w := range f.waiters {
			if _, blocked := f.conflict(w.want, t.suspended); blocked {
				continue
			}
			t.dropWaiterLocked(f, w)
			if t.victimLocked(key, w.want) != nil || t.awaitsReclaimLocked(key.ino, w.want) {
				w.granted <- errStartOver
			} else {
				f.put(w.want)
				w.granted <- nil
			}
			again = true
			break
		}
	}
	if len(f.held) == 0 && len(f.waiters) == 0 {
		delete(t.files, key)
	}
}

func (t *Table) dropWaiterLocked(f *fileLocks, w *lockWaiter) {
	f.waiters = slices.DeleteFunc(f.waiters, func(x *lockWaiter) bool { return x == w })
	o := w.want.lockOwner
	t.blocked[o] = slices.DeleteFunc(t.blocked[o], func(x *lockWaiter) bool { return x == w })
	if len(t.blocked[o]) == 0 {
		delete(t.blocked, o)
	}
}

func (t *Table) cancelWaiterLocked(w *lockWaiter) {
	if f := t.files[w.key]; f != nil {
		t.dropWaiterLocked(f, w)
		t.grantLocked(w.key, f)
	}
}

// deadlockLocked reports whether waiting for want would close a cycle, because an owner that blocks
// it is waiting, directly or indirectly, for want's owner.
func (t *Table) deadlockLocked(key lockKey, want heldLock) bool {
	seen := map[lockOwner]bool{}
	var reaches func(key lockKey, w heldLock) bool
	reaches = func(key lockKey, w heldLock) bool {
		f := t.files[key]
		if f == nil {
			return false
		}
		for i := range f.held {
			h := &f.held[i]
			if !h.excludes(&w) {
				continue
			}
			if h.lockOwner == want.lockOwner {
				return true
			}
			if seen[h.lockOwner] {
				continue
			}
			seen[h.lockOwner] = true
			for _, next := range t.blocked[h.lockOwner] {
				if !next.key.flock && reaches(next.key, next.want) {
					return true
				}
			}
		}
		return false
	}
	return reaches(key, want)
}
