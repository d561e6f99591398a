package kv

import (
	"bytes"
	"sync"
)

// seqDetector detects sequential reads, such as those of the inodes in a directory that is listed
// with attributes. A step of a scan costs a tenth of a Get, so such reads trigger read-ahead of the
// rest of the row: the keys that differ only in their last byte.
type seqDetector struct {
	mu    sync.Mutex
	last  []byte // the last key that missed the cache
	steps int    // number of ascending misses before it in the same row
}

// readAheadAfter is the number of ascending misses that starts read-ahead.
const readAheadAfter = 3

// missed records a cache miss and reports whether to read ahead in the key's row. It does so only
// once per row, because the cache may reject what is read.
func (w *seqDetector) missed(key []byte) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if n := len(key) - 1; len(w.last) == len(key) && bytes.Equal(w.last[:n], key[:n]) && w.last[n] < key[n] {
		w.steps++
	} else {
		w.steps = 0
	}
	w.last = append(w.last[:0], key...)
	return w.steps == readAheadAfter
}

// readAhead loads the keys that follow key in its row into the cache.
func (p *Pebble) readAhead(key []byte) {
	lo, hi := append(bytes.Clone(key), 0), append(bytes.Clone(key[:len(key)-1]), 0xff, 0)
	fill := p.values.filler()
	// a later Get of these keys reports the error
	_ = scanOnce(p.db, lo, hi, false, func(k, v []byte) bool {
		fill(k, v)
		return true
	})
}
