package statestore

import "github.com/wakefs/wakefs/meta/internal/kv"

// Mem is a Store in memory.
type Mem struct {
	*kv.Mem
	b *kv.Overlay
}

// NewMem returns an empty Mem.
func NewMem() *Mem {
	m := kv.NewMem()
	return &Mem{m, kv.NewOverlay(m)}
}

// Begin implements Store.
func (s *Mem) Begin() *kv.Overlay {
	s.b.Reset()
	return s.b
}

// Commit implements Store.
func (s *Mem) Commit() error {
	s.b.Flush(s.Mem)
	s.b.Reset()
	return nil
}

// ConcurrentReads implements Store.
func (s *Mem) ConcurrentReads() bool { return false }

// Freeze implements Store.
func (s *Mem) Freeze() Frozen {
	m := kv.NewMem()
	_ = s.Scan(nil, nil, false, func(k, v []byte) bool { // a scan of memory cannot fail
		m.Set(k, v)
		return true
	})
	return frozenMem{m}
}

// GrowCache implements Store.
func (s *Mem) GrowCache(int) (shrink func()) { return func() {} }

// Close implements Store.
func (s *Mem) Close() error { return nil }

type frozenMem struct{ *kv.Mem }

func (frozenMem) Close() error { return nil }
