package locks

import (
	"bytes"
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Host is the metadata node during one term as the leader. Only Store may block.
type Host interface {
	// Reclaims reports whether a session reclaims its locks at the next leader, as mounts do.
	Reclaims(fs.SessionID) bool
	// Alone reports whether a session is the only mount of a single node.
	Alone(fs.SessionID) bool
	// Store applies fs.PutNote operations as one Tx of this term. They are committed when it returns,
	// except that a sole voter waits only if fences is set. After an error they are not applied in
	// this term.
	Store(notes []fs.Op, fences bool) error
	// Revoked reports that a session has lost its locks on a file.
	Revoked(fs.SessionID, fs.Ino)
}

// MarkNotes is the prefix of the names of the notes that hold marks.
const MarkNotes = "lock/"

const markName = MarkNotes + "%d/%d" // the inode and the session

// A mark says that a session may hold locks on a file. Every lock and every waiting request has
// one, but only those of mounts that are not alone are stored. Table.mu guards its fields.
type mark struct {
	ino      fs.Ino
	session  fs.SessionID
	reclaims bool // see Host.Reclaims

	cover heldLock // the strongest type of the locks, and a range that encloses them
	lost  bool     // the locks were revoked, and the session has not acknowledged that

	delegation *delegation // nil unless the session may keep released locks

	stored    []byte // the value of its note, or nil
	storing   bool   // the note is being changed
	inherited bool   // it is from an earlier term, and its locks may not be in the table
	idle      int    // sweeps that have found it without a lock, since its last request
}

func (m *mark) encode() []byte {
	b := fs.AppendUint(nil, m.cover.typ)
	b = fs.AppendInt(b, m.cover.start)
	b = fs.AppendInt(b, m.cover.end)
	return fs.AppendBool(b, m.lost)
}

// decodeMark returns nil if the name is not that of a mark. A corrupt value covers all locks.
func decodeMark(name string, value []byte) *mark {
	m := &mark{reclaims: true, stored: value}
	if _, err := fmt.Sscanf(name, markName, &m.ino, &m.session); err != nil {
		return nil
	}
	d := fs.Decoder{B: value}
	m.cover = heldLock{typ: fs.LockType(d.Uint()), start: d.Int(), end: d.Int()}
	m.lost = d.Bool()
	if d.Err != nil {
		m.cover = heldLock{typ: fs.LockWrite, end: fs.MaxSize}
	}
	return m
}

// widen makes the mark cover a lock. A range that grows at least doubles, so that a program that
// locks one record after another causes few commits.
func (m *mark) widen(l heldLock) {
	c := &m.cover
	c.typ = max(c.typ, l.typ)
	length := c.end - c.start
	if l.start < c.start {
		c.start = min(l.start, c.start-min(length, c.start))
	}
	if l.end > c.end {
		c.end = max(l.end, c.end+min(length, fs.MaxSize-c.end))
	}
}

// Inheritance is what the log says when a term begins.
type Inheritance struct {
	Notes           map[string][]byte // those whose names begin with MarkNotes
	Live, Suspended []fs.SessionID
}

// Open makes a table that is new or has been reset accept requests.
func (t *Table) Open(host Host, in Inheritance) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.host = host
	t.cause = nil
	for _, id := range in.Suspended {
		t.suspended[id] = true
	}
	for name, value := range in.Notes {
		m := decodeMark(name, value)
		if m == nil {
			continue
		}
		exists := t.suspended[m.session] || slices.Contains(in.Live, m.session)
		m.inherited = exists && !m.lost
		m.lost = exists && m.lost
		if m.inherited {
			t.unreclaimed[m.session] = true
		}
		t.addMarkLocked(m)
	}
}

func (t *Table) addMarkLocked(m *mark) {
	if t.marks[m.ino] == nil {
		t.marks[m.ino] = map[fs.SessionID]*mark{}
	}
	t.marks[m.ino][m.session] = m
}

func (t *Table) removeMarkLocked(m *mark) {
	t.endDelegationLocked(m)
	delete(t.marks[m.ino], m.session)
	if len(t.marks[m.ino]) == 0 {
		delete(t.marks, m.ino)
	}
}

func (t *Table) marksOfLocked(session fs.SessionID) iter.Seq[*mark] {
	return func(yield func(*mark) bool) {
		for _, marks := range t.marks {
			if m := marks[session]; m != nil && !yield(m) {
				return
			}
		}
	}
}

// Reclaimed records that a session has reclaimed all of its locks in this term.
func (t *Table) Reclaimed(session fs.SessionID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.unreclaimed[session] {
		return
	}
	delete(t.unreclaimed, session)
	for m := range t.marksOfLocked(session) {
		m.inherited = m.inherited && m.lost // a revocation in progress must still be waited for
	}
	t.notifyLocked()
}

// awaitsReclaimLocked reports whether a live session may hold a lock that conflicts with want, and
// that is not in the table. That includes want's own session, whose programs exclude each other
// too.
func (t *Table) awaitsReclaimLocked(ino fs.Ino, want heldLock) bool {
	for _, m := range t.marks[ino] {
		if m.inherited && !t.suspended[m.session] && m.cover.clashes(&want) {
			return true
		}
	}
	return false
}

// markLocked makes sure that a mark covers a request.
func (t *Table) markLocked(ctx context.Context, ino fs.Ino, want heldLock) error {
	m := t.marks[ino][want.session]
	if m == nil {
		m = &mark{ino: ino, session: want.session, reclaims: t.host.Reclaims(want.session), cover: want}
		t.addMarkLocked(m)
	}
	if m.storing {
		return t.awaitChangeLocked(ctx)
	}
	m.idle = 0
	m.widen(want)
	if !t.needsStoringLocked(m) {
		return nil
	}
	if err := t.storeLocked([]*mark{m}, nil); err != nil {
		return err
	}
	return errStartOver
}

func (t *Table) needsStoringLocked(m *mark) bool {
	if m.stored != nil {
		return !bytes.Equal(m.stored, m.encode())
	}
	return m.reclaims && !t.host.Alone(m.session)
}

// storeLocked writes some marks to the log, and drops others from the log and the table. It unlocks
// mu meanwhile, and fails if the term has ended by then.
func (t *Table) storeLocked(write, drop []*mark) error {
	all := slices.Concat(write, drop)
	values := make([][]byte, len(all))
	for i, m := range write {
		values[i] = m.encode()
	}
	var notes []fs.Op
	for i, m := range all {
		m.storing = true
		notes = append(notes, &fs.PutNote{Name: fmt.Sprintf(markName, m.ino, m.session), Old: m.stored, Value: values[i]})
	}
	fences := slices.ContainsFunc(all, func(m *mark) bool { return m.lost })
	host := t.host
	t.mu.Unlock()
	err := host.Store(notes, fences)
	t.mu.Lock()
	for _, m := range all {
		m.storing = false
	}
	t.notifyLocked()
	if err != nil {
		return err
	}
	if m := all[0]; t.marks[m.ino][m.session] != m {
		return fs.Errorf("lock", fs.KindUnavailable, "", "the leader has changed")
	}
	for i, m := range write {
		m.stored = values[i]
	}
	for _, m := range drop {
		t.removeMarkLocked(m)
	}
	return nil
}

const (
	idleSweeps = 3    // a mark is dropped when so many sweeps have found it unused
	sweepBatch = 4096 // marks in one Tx
)

// Sweep drops the marks that have been unused for a while, and stores those of a mount that is no
// longer alone. The leader calls it every few seconds.
func (t *Table) Sweep() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.contended, func(_ fs.Ino, at time.Time) bool { return time.Since(at) >= contendedFor })
	var all []*mark
	for _, marks := range t.marks {
		for _, m := range marks {
			all = append(all, m)
		}
	}
	for batch := range slices.Chunk(all, sweepBatch) {
		if err := t.sweepLocked(batch); err != nil {
			return err
		}
	}
	return nil
}

func (t *Table) sweepLocked(batch []*mark) error {
	var write, drop []*mark
	for _, m := range batch {
		removed := t.marks[m.ino][m.session] != m
		if removed || m.storing || m.inherited || m.lost {
			continue
		}
		if t.hasLocksLocked(m) {
			if t.needsStoringLocked(m) {
				write = append(write, m)
			}
			continue
		}
		m.idle++
		if m.stored == nil {
			t.removeMarkLocked(m)
		} else if m.idle >= idleSweeps {
			drop = append(drop, m)
		}
	}
	if len(write)+len(drop) == 0 {
		return nil
	}
	return t.storeLocked(write, drop)
}

// keys returns the keys of both kinds of lock on the mark's file.
func (m *mark) keys() [2]lockKey { return [2]lockKey{{m.ino, false}, {m.ino, true}} }

// hasLocksLocked reports whether the table has a lock or a waiting request that needs the mark.
func (t *Table) hasLocksLocked(m *mark) bool {
	holds := func(h heldLock) bool { return h.session == m.session }
	waits := func(w *lockWaiter) bool { return holds(w.want) }
	for _, key := range m.keys() {
		f := t.files[key]
		if f != nil && (slices.ContainsFunc(f.held, holds) || slices.ContainsFunc(f.waiters, waits)) {
			return true
		}
	}
	return false
}

// awaitChangeLocked unlocks mu until a mark or a session has changed, and returns errStartOver.
func (t *Table) awaitChangeLocked(ctx context.Context) error {
	if t.changed == nil {
		t.changed = make(chan struct{})
	}
	changed := t.changed
	t.mu.Unlock()
	defer t.mu.Lock()
	select {
	case <-changed:
		return errStartOver
	case <-ctx.Done():
		return fs.E("lock", fs.KindInterrupted, "", ctx.Err())
	}
}

// awaitChangeWithinLocked is like awaitChangeLocked, but waits no longer than limit.
func (t *Table) awaitChangeWithinLocked(ctx context.Context, limit time.Duration) error {
	bounded, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if err := t.awaitChangeLocked(bounded); ctx.Err() != nil {
		return err
	}
	return errStartOver
}

func (t *Table) notifyLocked() {
	if t.changed != nil {
		close(t.changed)
		t.changed = nil
	}
}
