package kv

import (
	"bytes"
	"sync"
)

// walk notices that keys are read in their order, as inodes are by who lists a directory with attributes. The next key of a scan costs a tenth of a Get, so
// then the rest of the row is read at once: of the keys that differ in their last byte only.
type walk struct {
	mu    sync.Mutex
	last  []byte // that was not in the cache
	steps int    // keys before it, in order and of its row
}

// walkAfter is how many steps are no chance.
const walkAfter = 3

// missed takes note of a key that the cache does not have, and tells whether to read its row. It does so once for a row: the cache may not take what is read.
func (w *walk) missed(key []byte) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if n := len(key) - 1; len(w.last) == len(key) && bytes.Equal(w.last[:n], key[:n]) && w.last[n] < key[n] {
		w.steps++
	} else {
		w.steps = 0
	}
	w.last = append(w.last[:0], key...)
	return w.steps == walkAfter
}

// readRow brings what is behind a key in its row into the cache.
func (p *Pebble) readRow(key []byte) {
	lo, hi := append(bytes.Clone(key), 0), append(bytes.Clone(key[:len(key)-1]), 0xff, 0)
	fill := p.values.filler()
	_ = scanOnce(p.db, lo, hi, false, func(k, v []byte) bool { // who wants one of them will meet the error
		fill(k, v)
		return true
	})
}
