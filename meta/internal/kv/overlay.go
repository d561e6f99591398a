package kv

import (
	"bytes"
	"errors"
)

// Overlay is a View that buffers changes on top of a base, which it never modifies. It is cheap to
// create, and cheaper to Reset and reuse.
type Overlay struct {
	base  Reader
	t     table
	arena arena
	limit int // of Size; 0 for none
}

// ErrFull is the error of reads from an Overlay that has outgrown its limit. It does not wrap
// ErrIO.
var ErrFull = errors.New("the changes exceed their limit")

// NewOverlay returns an empty Overlay on base.
func NewOverlay(base Reader) *Overlay { return &Overlay{base: base} }

// Base returns the reader beneath the changes.
func (o *Overlay) Base() Reader { return o.base }

// Len returns the number of changed keys.
func (o *Overlay) Len() int { return o.t.n }

// Size returns the approximate memory use of the changes, in bytes.
func (o *Overlay) Size() int { return o.arena.used + o.t.n*64 }

// SetLimit makes reads fail with ErrFull while Size exceeds limit, unless that is 0. Writes cannot
// fail, but a loop that writes much also reads, and so needs no check of its own.
func (o *Overlay) SetLimit(limit int) { o.limit = limit }

// Reserve lowers the limit, if there is one, for memory that the caller takes besides the changes.
// It returns ErrFull if no room is left.
func (o *Overlay) Reserve(bytes int) error {
	if !o.Fits(bytes + 1) {
		return ErrFull
	}
	if o.limit > 0 {
		o.limit -= bytes
	}
	return nil
}

// Fits reports whether some more bytes would be within the limit.
func (o *Overlay) Fits(bytes int) bool { return o.limit == 0 || o.Size()+bytes <= o.limit }

// Get implements Reader.
func (o *Overlay) Get(key []byte) ([]byte, bool, error) {
	if !o.Fits(0) {
		return nil, false, ErrFull
	}
	if o.t.n > 0 {
		if e := o.t.find(key); e != nil {
			return e.val, !e.dead, nil
		}
	}
	return o.base.Get(key)
}

// Set implements View.
func (o *Overlay) Set(key, val []byte) { o.put(key, val, false) }

// Delete implements View.
func (o *Overlay) Delete(key []byte) { o.put(key, nil, true) }

func (o *Overlay) put(key, val []byte, dead bool) {
	c, found := o.t.seek(key)
	if !found {
		o.t.insert(c, entry{key: o.arena.copy(key), val: o.arena.copy(val), dead: dead})
		return
	}

	e := o.t.at(c)
	if e.loose {
		o.arena.used -= len(e.val)
	}
	e.dead = dead
	e.loose = len(val) > 0 && o.arena.used >= arenaMax
	if e.loose {
		e.val = bytes.Clone(val)
		o.arena.used += len(val)
	} else {
		e.val = o.arena.copy(val)
	}
}

// Scan implements Reader by merging the changes with the base.
func (o *Overlay) Scan(lo, hi []byte, reverse bool, fn func(k, v []byte) bool) error {
	if !o.Fits(0) {
		return ErrFull
	}
	if o.t.n == 0 {
		return o.base.Scan(lo, hi, reverse, fn)
	}
	m := merge{t: &o.t, lo: lo, hi: hi, reverse: reverse, fn: fn}
	if reverse {
		m.at = o.t.last(hi)
	} else {
		m.at, _ = o.t.seek(lo)
	}
	if err := o.base.Scan(lo, hi, reverse, m.visit); err != nil {
		return err
	}
	for !m.stopped && m.emit() {
	}
	return nil
}

// merge iterates over a table's entries in step with the base's keys.
type merge struct {
	t       *table
	at      cursor // the next change to emit
	lo, hi  []byte
	reverse bool
	stopped bool
	fn      func(k, v []byte) bool
}

// peek returns the next change in the range, or nil.
func (m *merge) peek() *entry {
	e := m.t.at(m.at)
	if e == nil || m.reverse && bytes.Compare(e.key, m.lo) < 0 ||
		!m.reverse && m.hi != nil && bytes.Compare(e.key, m.hi) >= 0 {
		return nil
	}
	return e
}

// emit passes the next change to fn, unless it is a deletion. It reports whether there was a
// change.
func (m *merge) emit() bool {
	e := m.peek()
	if e == nil {
		return false
	}
	if m.reverse {
		m.at = m.t.prev(m.at)
	} else {
		m.at = m.t.next(m.at)
	}
	if !e.dead && !m.fn(e.key, e.val) {
		m.stopped = true
	}
	return true
}

// visit handles the base's next key. It emits the changes that precede the key, then the key's own
// change or, if it has none, its base value.
func (m *merge) visit(k, v []byte) bool {
	for {
		e := m.peek()
		if e == nil {
			break
		}
		c := bytes.Compare(e.key, k)
		if m.reverse {
			c = -c
		}
		if c > 0 {
			break
		}
		m.emit()
		if m.stopped {
			return false
		}
		if c == 0 {
			return true
		}
	}
	if !m.fn(k, v) {
		m.stopped = true
	}
	return !m.stopped
}

// Changed reports whether a key was set or deleted in the overlay itself.
func (o *Overlay) Changed(key []byte) bool { return o.t.find(key) != nil }

// Change returns what the overlay itself has done to a key. A deleted key has a nil value.
func (o *Overlay) Change(key []byte) (val []byte, deleted, changed bool) {
	if e := o.t.find(key); e != nil {
		return e.val, e.dead, true
	}
	return nil, false, false
}

// ChangesIn is like Changes for the keys in [lo, hi). A nil bound is unbounded.
func (o *Overlay) ChangesIn(lo, hi []byte, fn func(k, v []byte, deleted bool) (more bool)) {
	for c, _ := o.t.seek(lo); ; c = o.t.next(c) {
		e := o.t.at(c)
		if e == nil || hi != nil && bytes.Compare(e.key, hi) >= 0 || !fn(e.key, e.val, e.dead) {
			return
		}
	}
}

// Changes calls fn for each changed key in order, until fn returns false. A deleted key has a nil
// value. k and v are valid until Reset, and fn must not write to the overlay.
func (o *Overlay) Changes(fn func(k, v []byte, deleted bool) (more bool)) {
	for _, run := range o.t.runs {
		for i := range run {
			if !fn(run[i].key, run[i].val, run[i].dead) {
				return
			}
		}
	}
}

// Adopt applies the changes in from to o without copying them. from must not change until o is
// reset.
func (o *Overlay) Adopt(from *Overlay) {
	from.Changes(func(k, v []byte, deleted bool) bool {
		e := entry{key: k, val: v, dead: deleted}
		if c, found := o.t.seek(k); found {
			*o.t.at(c) = e
		} else {
			o.t.insert(c, e)
		}
		o.arena.used += len(k) + len(v)
		return true
	})
}

// Flush writes the changes to a view in key order. They also remain in the overlay.
func (o *Overlay) Flush(into View) {
	for _, run := range o.t.runs {
		for i := range run {
			if run[i].dead {
				into.Delete(run[i].key)
			} else {
				into.Set(run[i].key, run[i].val)
			}
		}
	}
}

// Reset discards the changes and invalidates the values that Get returned.
func (o *Overlay) Reset() {
	o.t.reset()
	o.arena.reset()
}

// arena holds copies of keys and values, to avoid an allocation for each change.
type arena struct {
	buf  []byte // copies are appended here
	used int    // total bytes, including earlier buffers
}

const (
	arenaFirst = 1 << 10
	arenaMax   = 256 << 10
)

func (a *arena) copy(b []byte) []byte {
	if len(b) == 0 {
		return nil
	}
	a.used += len(b)
	if len(b) > max(cap(a.buf), arenaFirst)/4 { // large values get their own allocation
		return append([]byte(nil), b...)
	}
	if cap(a.buf)-len(a.buf) < len(b) {
		size := min(max(2*cap(a.buf), arenaFirst), arenaMax)
		a.buf = make([]byte, 0, max(size, len(b)))
	}
	n := len(a.buf)
	a.buf = append(a.buf, b...)
	return a.buf[n:len(a.buf):len(a.buf)]
}

// reset keeps the newest buffer for reuse.
func (a *arena) reset() { a.buf, a.used = a.buf[:0], 0 }
