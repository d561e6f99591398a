package kv

import (
	"bytes"
	"slices"
)

// entry is a key and its value. dead marks a tombstone, which only an Overlay has.
type entry struct {
	key, val []byte
	dead     bool
	// loose says that an Overlay has allocated val by itself. A large Tx writes some keys again for
	// each file, and the arena would keep all of their values.
	loose bool
}

// maxRun limits the number of entries that an insertion shifts.
const maxRun = 64

// firstRun is the initial capacity, enough for the keys of most Txs.
const firstRun = 5

// table is a two-level ordered map: a sorted list of non-empty runs of up to maxRun entries. A
// lookup takes two binary searches. Most overlays have few keys and need only one small slice; with
// a million keys, an insertion still takes well under a microsecond.
type table struct {
	runs  [][]entry
	n     int
	spare []entry // an empty run that reset kept
}

// cursor is the position of the entry runs[run][i].
type cursor struct{ run, i int }

// seek returns the position of the first entry ≥ key and reports whether it equals key.
func (t *table) seek(key []byte) (c cursor, found bool) {
	// Find the last run whose first key is ≤ key.
	lo, hi := 0, len(t.runs)
	for lo < hi {
		mid := int(uint(lo+hi) / 2)
		if bytes.Compare(t.runs[mid][0].key, key) <= 0 {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	if lo == 0 {
		return cursor{}, false
	}
	r := lo - 1
	run := t.runs[r]
	i, j := 0, len(run)
	for i < j {
		mid := int(uint(i+j) / 2)
		switch bytes.Compare(run[mid].key, key) {
		case 0:
			return cursor{r, mid}, true
		case -1:
			i = mid + 1
		default:
			j = mid
		}
	}
	if i == len(run) {
		return cursor{r + 1, 0}, false
	}
	return cursor{r, i}, false
}

// at returns the entry at c, or nil beyond either end.
func (t *table) at(c cursor) *entry {
	if c.run < 0 || c.run >= len(t.runs) {
		return nil
	}
	return &t.runs[c.run][c.i]
}

func (t *table) next(c cursor) cursor {
	if c.i+1 < len(t.runs[c.run]) {
		return cursor{c.run, c.i + 1}
	}
	return cursor{c.run + 1, 0}
}

// prev returns the position before c. c may be the end.
func (t *table) prev(c cursor) cursor {
	if c.i > 0 {
		return cursor{c.run, c.i - 1}
	}
	if c.run == 0 {
		return cursor{-1, 0}
	}
	return cursor{c.run - 1, len(t.runs[c.run-1]) - 1}
}

// find returns the entry for key, or nil. The pointer is valid until the next insertion or removal.
func (t *table) find(key []byte) *entry {
	if c, ok := t.seek(key); ok {
		return t.at(c)
	}
	return nil
}

// insert adds an entry with a new key at the position that seek has returned. It retains e.key.
func (t *table) insert(c cursor, e entry) {
	t.n++
	if len(t.runs) == 0 {
		if t.spare == nil {
			t.spare = make([]entry, 0, firstRun)
		}
		t.runs = append(t.runs, append(t.spare, e))
		t.spare = nil
		return
	}

	if c.i == 0 && c.run > 0 { // append to the previous run instead of prepending to this one
		c.run--
		c.i = len(t.runs[c.run])
	}
	run := t.runs[c.run]
	switch {
	case len(run) == maxRun:
		t.split(c, e)
		return
	case len(run) == cap(run):
		run = append(make([]entry, 0, min(2*len(run), maxRun)), run...)
	}
	t.runs[c.run] = slices.Insert(run, c.i, e)
}

// split inserts an entry into a full run, and makes two runs of it. Most keys are inserted in
// ascending streams, so the run that gets no more entries takes no more memory than it needs.
func (t *table) split(c cursor, e entry) {
	run := t.runs[c.run]
	var first, second []entry
	switch half := maxRun / 2; {
	case c.i == maxRun:
		first = run
		second = append(make([]entry, 0, maxRun), e)
	case c.i > half:
		first = slices.Clone(run[:half])
		second = slices.Insert(slices.Delete(run, 0, half), c.i-half, e)
	default:
		second = slices.Clone(run[half:])
		first = slices.Insert(slices.Delete(run, half, maxRun), c.i, e)
	}
	t.runs[c.run] = first
	t.runs = slices.Insert(t.runs, c.run+1, second)
}

// remove deletes the entry at c.
func (t *table) remove(c cursor) {
	t.n--
	run := t.runs[c.run]
	copy(run[c.i:], run[c.i+1:])
	run[len(run)-1] = entry{}
	run = run[:len(run)-1]
	t.runs[c.run] = run
	if len(run) == 0 {
		t.runs = append(t.runs[:c.run], t.runs[c.run+1:]...)
	}
}

// reset empties the table. It keeps the memory of one run for reuse.
func (t *table) reset() {
	t.n = 0
	if len(t.runs) == 0 {
		return
	}
	t.spare = t.runs[0][:0]
	clear(t.runs[0])
	clear(t.runs)
	t.runs = t.runs[:0]
}
