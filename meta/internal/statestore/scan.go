package statestore

import (
	"context"
	"sync"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// Scans tracks long reads of a frozen store, which must end before the store is closed. They hold
// none of the node's locks, so the node keeps serving meanwhile. The zero value is ready to use.
type Scans struct {
	mu      sync.Mutex
	running map[*Scan]struct{}
}

// Scan reads a frozen state until its context ends. It implements kv.Reader.
type Scan struct {
	owner  *Scans
	store  Frozen
	ctx    context.Context
	cancel context.CancelFunc
	closed chan struct{}
}

// Begin freezes the state of a store and returns a reader for it, which the caller must close.
// Begin must not run concurrently with Abort.
func (t *Scans) Begin(ctx context.Context, store Store) *Scan {
	s := &Scan{owner: t, store: store.Freeze(), closed: make(chan struct{})}
	s.ctx, s.cancel = context.WithCancel(ctx)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.running == nil {
		t.running = map[*Scan]struct{}{}
	}
	t.running[s] = struct{}{}
	return s
}

// Cancel makes the scan's reads fail. It may be called by any goroutine.
func (s *Scan) Cancel() { s.cancel() }

// Close releases the frozen state.
func (s *Scan) Close() error {
	s.cancel()
	err := s.store.Close()
	close(s.closed)
	s.owner.mu.Lock()
	defer s.owner.mu.Unlock()
	delete(s.owner.running, s)
	return err
}

// Abort cancels all scans, and waits until they are closed.
func (t *Scans) Abort() {
	t.mu.Lock()
	running := t.running
	t.running = nil
	t.mu.Unlock()
	for s := range running {
		s.cancel()
		<-s.closed
	}
}

var _ kv.Reader = (*Scan)(nil)

// Get implements kv.Reader.
func (s *Scan) Get(key []byte) ([]byte, bool, error) {
	if err := s.Interrupted(); err != nil {
		return nil, false, err
	}
	return s.store.Get(key)
}

// Scan implements kv.Reader.
func (s *Scan) Scan(lo, hi []byte, reverse bool, fn func(k, v []byte) bool) error {
	err := s.store.Scan(lo, hi, reverse, func(k, v []byte) bool { return s.ctx.Err() == nil && fn(k, v) })
	if err != nil {
		return err
	}
	return s.Interrupted()
}

// Interrupted returns KindUnavailable if the scan has been cancelled.
func (s *Scan) Interrupted() error {
	if s.ctx.Err() == nil {
		return nil
	}
	return fs.Errorf("scan metadata", fs.KindUnavailable, "", "interrupted; try again")
}
