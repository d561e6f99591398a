// Package kv provides the ordered key–value store that the metadata state machine runs on.
//
// Start with Reader and View. There are three views: Mem (in memory), Overlay (changes on top of
// any Reader, to be flushed or discarded) and Batch (an Overlay on a Pebble database, to be
// committed). A test checks all three against one model.
//
// Keys are ordered bytewise. Set copies keys and values, so the caller may reuse its buffers. A nil
// value and an empty one are the same.
//
// Pebble and Snapshot are safe for concurrent use. Mem, Overlay and Batch are not, except that a
// Mem may have concurrent readers while it has no writer.
package kv

import (
	"errors"
	"fmt"
)

// ErrIO is wrapped by every storage error. After such an error the stored state is unknown, and the
// caller must stop using the view.
var ErrIO = errors.New("metadata storage failed")

func ioError(doing string, err error) error {
	return fmt.Errorf("%w: %s: %w", ErrIO, doing, err)
}

// Reader is read access to a store. All its errors but ErrFull wrap ErrIO.
type Reader interface {
	// Get returns the value of key and reports whether it exists. The caller must not modify the
	// value. It is valid until the next write through this view; values from a Pebble or Snapshot
	// stay valid.
	Get(key []byte) (val []byte, ok bool, err error)

	// Scan calls fn for the keys in [lo, hi), in ascending or reverse order, until fn returns
	// false. A nil bound is unbounded. k and v are valid only during the call, and fn must not
	// write to the view.
	Scan(lo, hi []byte, reverse bool, fn func(k, v []byte) (more bool)) error
}

// View is read and write access to a store. Reads see the view's own writes.
type View interface {
	Reader
	Set(key, val []byte)
	// Delete removes a key if it exists.
	Delete(key []byte)
}

// PrefixEnd returns the first key after all keys with the given prefix, for use as the upper bound
// of a Scan. It returns nil if there is no such key. It allocates.
func PrefixEnd(prefix []byte) []byte {
	for i := len(prefix) - 1; i >= 0; i-- {
		if prefix[i] != 0xff {
			end := append([]byte(nil), prefix[:i+1]...)
			end[i]++
			return end
		}
	}
	return nil
}
