// Package sealed keeps a value as JSON in an encrypted note of the metadata, so that all nodes know
// it and no mount can read it.
//
// After a restore without the certificate authority, a note cannot be decrypted. It then counts as
// empty, and the next change replaces it.
package sealed

import (
	"bytes"
	"context"
	"encoding/json"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// CacheFor is how long a node may go on using a value without reading it again.
const CacheFor = time.Second

// metaTimeout bounds the wait for the metadata, as during an election.
const metaTimeout = 30 * time.Second

// A Sealer encrypts data so that only the nodes can read it; see trust.Authority.
type Sealer interface {
	Seal(what string, b []byte) ([]byte, error)
	Unseal(what string, sealed []byte) ([]byte, error)
}

// InClear is the Sealer of a note that has no secrets, and is not encrypted.
type InClear struct{}

// Seal implements Sealer.
func (InClear) Seal(_ string, b []byte) ([]byte, error) { return b, nil }

// Unseal implements Sealer.
func (InClear) Unseal(_ string, b []byte) ([]byte, error) { return b, nil }

// A Note holds a T. It is safe for concurrent use. Callers must not modify the values that it
// returns.
type Note[T any] struct {
	name    string
	meta    fs.Meta
	sealer  Sealer
	reading chan struct{} // held during a read, whose result the waiting callers share
	begun   atomic.Uint64 // the number of reads
	last    atomic.Pointer[version[T]]
}

// A version is the result of one read.
type version[T any] struct {
	number uint64
	asked  time.Time
	sealed []byte
	value  *T
}

// New returns the note with a name.
func New[T any](m fs.Meta, sealer Sealer, name string) *Note[T] {
	n := &Note[T]{name: name, meta: m, sealer: sealer, reading: make(chan struct{}, 1)}
	n.last.Store(&version[T]{value: new(T)})
	return n
}

// Last returns the value that was read last, however long ago, or an empty one.
func (n *Note[T]) Last() *T { return n.last.Load().value }

// Recent returns a value that is at most CacheFor old.
func (n *Note[T]) Recent(ctx context.Context) (*T, error) {
	if v := n.last.Load(); time.Since(v.asked) < CacheFor {
		return v.value, nil
	}
	return n.Current(ctx)
}

// Current returns a value that has all changes that were committed before the call.
func (n *Note[T]) Current(ctx context.Context) (*T, error) {
	v, err := n.read(ctx)
	if err != nil {
		return nil, err
	}
	return v.value, nil
}

func (n *Note[T]) read(ctx context.Context) (*version[T], error) {
	ctx, cancel := context.WithTimeout(ctx, metaTimeout)
	defer cancel()
	before := n.begun.Load()
	select {
	case n.reading <- struct{}{}:
		defer func() { <-n.reading }()
	case <-ctx.Done():
		return nil, fs.E("read", fs.KindOf(ctx.Err()), n.name, ctx.Err())
	}
	last := n.last.Load()
	if last.number > before {
		return last, nil
	}
	v := &version[T]{number: n.begun.Add(1), asked: time.Now(), value: last.value}
	var err error
	if v.sealed, err = n.meta.Note(ctx, n.name); err != nil {
		return nil, err
	}
	if !bytes.Equal(v.sealed, last.sealed) {
		if v.value, err = n.decode(v.sealed); err != nil {
			return nil, err
		}
	}
	n.last.Store(v)
	return v, nil
}

func (n *Note[T]) decode(sealed []byte) (*T, error) {
	value := new(T)
	if len(sealed) == 0 {
		return value, nil
	}
	b, err := n.sealer.Unseal(n.name, sealed)
	if fs.KindOf(err) == fs.KindCorrupt {
		return value, nil
	}
	if err != nil {
		return nil, err
	}
	return value, json.Unmarshal(b, value)
}

// Stage adds the operation to tx that stores what edit makes of a copy of the current value. The
// Tx conflicts if the note changes in the meantime.
func (n *Note[T]) Stage(ctx context.Context, tx *fs.Tx, edit func(*T) error) error {
	v, err := n.read(ctx)
	if err != nil {
		return err
	}
	value, err := n.decode(v.sealed)
	if err != nil {
		return err
	}
	if err := edit(value); err != nil {
		return err
	}
	b, err := json.Marshal(value)
	if err != nil {
		return err
	}
	if b, err = n.sealer.Seal(n.name, b); err != nil {
		return err
	}
	tx.Ops = append(tx.Ops, &fs.PutNote{Name: n.name, Value: b, Old: v.sealed})
	return nil
}

// Update stores what edit makes of a copy of the value, together with the operations that it adds
// to the Tx. After a conflict, edit is called again.
func (n *Note[T]) Update(ctx context.Context, edit func(*T, *fs.Tx) error) error {
	for {
		tx := new(fs.Tx)
		if err := n.Stage(ctx, tx, func(value *T) error { return edit(value, tx) }); err != nil {
			return err
		}
		if _, err := n.meta.Propose(ctx, tx, fs.Committed); fs.KindOf(err) != fs.KindConflict {
			return err
		}
	}
}
