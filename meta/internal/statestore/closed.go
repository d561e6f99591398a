package statestore

import (
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// Closed takes the place of a Store that was closed, until another is open. Every read and write
// fails with KindUnavailable, where a closed Pebble would panic.
type Closed struct{}

var errClosed = fs.Errorf("metadata store", fs.KindUnavailable, "", "the store is closed")

// Get implements Store.
func (Closed) Get([]byte) ([]byte, bool, error) { return nil, false, errClosed }

// Scan implements Store.
func (Closed) Scan(_, _ []byte, _ bool, _ func(k, v []byte) bool) error { return errClosed }

// Begin implements Store.
func (c Closed) Begin() *kv.Overlay { return kv.NewOverlay(c) }

// ConcurrentReads implements Store.
func (Closed) ConcurrentReads() bool { return true }

// Commit implements Store.
func (Closed) Commit() error { return errClosed }

// Freeze implements Store.
func (c Closed) Freeze() Frozen { return c }

// GrowCache implements Store.
func (Closed) GrowCache(int) (shrink func()) { return func() {} }

// Close implements Store.
func (Closed) Close() error { return nil }
