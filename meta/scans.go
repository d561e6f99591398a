package meta

import (
	"context"
	"sync"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/kv"
)

// scans tracks long reads of a frozen store, which must end before the store is closed. They take
// none of the node's locks, so the node goes on serving meanwhile.
type scans struct {
	mu      sync.Mutex
	running map[*scan]struct{}
}

// scan reads the applied state of one moment until its context ends. It implements kv.Reader.
type scan struct {
	store  frozen
	ctx    context.Context
	cancel context.CancelFunc
	closed chan struct{}
}

// beginScan freezes the applied state. The caller ends the scan with endScan.
func (n *Node) beginScan(ctx context.Context) (*scan, error) {
	n.storeMu.RLock()
	defer n.storeMu.RUnlock()
	if err := n.Stopped(); err != nil {
		return nil, err
	}
	s := &scan{store: n.store.Freeze(), closed: make(chan struct{})}
	s.ctx, s.cancel = context.WithCancel(ctx)
	n.scans.mu.Lock()
	defer n.scans.mu.Unlock()
	if n.scans.running == nil {
		n.scans.running = map[*scan]struct{}{}
	}
	n.scans.running[s] = struct{}{}
	return s, nil
}

func (n *Node) endScan(s *scan) error {
	s.cancel()
	err := s.store.Close()
	close(s.closed)
	n.scans.mu.Lock()
	defer n.scans.mu.Unlock()
	delete(n.scans.running, s)
	return err
}

// Abort cancels all scans and waits for their end. Node.base is held for writing.
func (t *scans) Abort() {
	t.mu.Lock()
	running := t.running
	t.running = nil
	t.mu.Unlock()
	for s := range running {
		s.cancel()
		<-s.closed
	}
}

var _ kv.Reader = (*scan)(nil)

// Get implements kv.Reader.
func (s *scan) Get(key []byte) ([]byte, bool, error) {
	if err := s.Interrupted(); err != nil {
		return nil, false, err
	}
	return s.store.Get(key)
}

// Scan implements kv.Reader.
func (s *scan) Scan(lo, hi []byte, reverse bool, fn func(k, v []byte) bool) error {
	err := s.store.Scan(lo, hi, reverse, func(k, v []byte) bool { return s.ctx.Err() == nil && fn(k, v) })
	if err != nil {
		return err
	}
	return s.Interrupted()
}

func (s *scan) Interrupted() error {
	if s.ctx.Err() == nil {
		return nil
	}
	return fs.Errorf("scan metadata", fs.KindUnavailable, "", "interrupted; try again")
}
