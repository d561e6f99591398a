package state

import (
	"errors"
	"fmt"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// Inside the package, an error is a bare fs.Kind or an *fs.Error without Op. Exported functions add
// the operation with wrapErr.

// load decodes the record under key and reports whether it exists. Decoded byte slices alias the
// view.
func load(r kv.Reader, key []byte, decode func(*fs.Decoder)) (bool, error) {
	v, ok, err := r.Get(key)
	if err != nil {
		return false, storage(err)
	}
	if !ok {
		return false, nil
	}
	return true, parse(key, v, decode)
}

// parse decodes a stored record.
func parse(key, v []byte, decode func(*fs.Decoder)) error {
	d := fs.Decoder{B: v}
	decode(&d)
	return corrupt(key, d.Err)
}

func corrupt(key []byte, err error) error {
	if err == nil {
		return nil
	}
	return fs.E("", fs.KindCorrupt, fmt.Sprintf("record %q", key), corruptRecord{err})
}

// corruptRecord marks an error in decoding, as opposed to one of the storage.
type corruptRecord struct{ error }

func (e corruptRecord) Unwrap() error { return e.error }

// scan is like r.Scan, but fn can return an error.
func scan(r kv.Reader, lo, hi []byte, reverse bool, fn func(k, v []byte) (bool, error)) error {
	var ferr error
	err := r.Scan(lo, hi, reverse, func(k, v []byte) bool {
		more, err := fn(k, v)
		ferr = err
		return more && err == nil
	})
	if err != nil {
		return storage(err)
	}
	return ferr
}

// storage marks err as a storage failure.
func storage(err error) error {
	if errors.As(err, new(corruptRecord)) {
		return err // from a view of the past, which decodes records
	}
	if !errors.Is(err, kv.ErrIO) && !errors.Is(err, kv.ErrFull) {
		err = fmt.Errorf("%w: %w", kv.ErrIO, err)
	}
	return fs.E("", fs.KindOther, "", err)
}

// wrapErr adds an operation and a path to an error that lacks them.
func wrapErr(op, path string, err error) error {
	switch e := err.(type) {
	case nil:
		return nil
	case fs.Kind:
		return fs.E(op, e, path, nil)
	case *fs.Error:
		if e.Op == "" {
			e.Op = op
		}
		if e.Path == "" {
			e.Path = path
		}
		return e
	}
	return fs.E(op, fs.KindOther, path, err)
}

func invalid(format string, args ...any) error {
	return fs.Errorf("", fs.KindInvalid, "", format, args...)
}
