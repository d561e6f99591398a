package statestore

import (
	"io"
	"sync/atomic"

	"github.com/wakefs/wakefs/meta/internal/kv"
)

// counted adds the records that are read through it to a total, unless that is nil.
type counted struct {
	r     kv.Reader
	total *atomic.Uint64
}

// Get implements kv.Reader.
func (c counted) Get(key []byte) ([]byte, bool, error) {
	if c.total != nil {
		c.total.Add(1)
	}
	return c.r.Get(key)
}

// Scan implements kv.Reader.
func (c counted) Scan(lo, hi []byte, reverse bool, fn func(k, v []byte) bool) error {
	if c.total == nil {
		return c.r.Scan(lo, hi, reverse, fn)
	}
	return c.r.Scan(lo, hi, reverse, func(k, v []byte) bool {
		c.total.Add(1)
		return fn(k, v)
	})
}

// Get implements Store.
func (s *Pebble) Get(key []byte) ([]byte, bool, error) { return counted{s.Pebble, s.reads}.Get(key) }

// Scan implements Store.
func (s *Pebble) Scan(lo, hi []byte, reverse bool, fn func(k, v []byte) bool) error {
	return counted{s.Pebble, s.reads}.Scan(lo, hi, reverse, fn)
}

// Freeze implements Store.
func (s *Pebble) Freeze() Frozen {
	snapshot := s.Snapshot()
	return struct {
		kv.Reader
		io.Closer
	}{counted{snapshot, s.reads}, snapshot}
}
